//! Compares the monitor with the definitions, on runs of servers that follow no protocol.

use std::collections::BTreeMap;

use quickcheck::Gen;
use raft_core::{Entry, Index, LogPosition, NodeId, Payload, Term};
use raft_view::checks::{broken_by, check_cluster, check_step};
use raft_view::history::{Fact, History};
use raft_view::monitor::{Broken, Monitor};
use raft_view::properties::{Property, PropertySet, log_matching};
use raft_view::{LogView, Role, View};

/// Three servers with whole logs, and what each of the two forms remembers.
#[derive(Default)]
struct Run {
    servers: Vec<View<'static>>,
    /// The last index of each server's snapshot. Only the monitor sees the logs compacted.
    bases: [Index; 3],
    /// Every state that a server has had. The monitor compares entries that no two logs have at the same time.
    past: Vec<View<'static>>,
    history: History,
    monitor: Monitor,
}

fn below(random: &mut Gen, end: u64) -> u64 {
    *random.choose(&(0..end).collect::<Vec<_>>()).unwrap()
}

impl Run {
    /// Returns a server after a random change, and the first index that it has written.
    fn change(&mut self, place: usize, random: &mut Gen) -> (View<'static>, Option<Index>) {
        let mut server = self.servers[place].clone();
        let other = random.choose(&self.servers).unwrap();
        let last = server.log.last().index;
        let uncommitted = server.commit.0 + below(random, last.since(server.commit) + 1);
        let is_rare = below(random, 8) == 0;
        match below(random, 7) {
            0 => (server.role, server.term) = (Role::Leader, server.term.max(other.term).next()),
            1 | 2 if server.role == Role::Leader => {
                let kept = if is_rare { uncommitted } else { last.0 };
                let payload = Payload::Command((*random.choose(&["a", "b"]).unwrap()).into());
                server.log.entries.to_mut().truncate(kept.try_into().unwrap());
                server.log.entries.to_mut().push(Entry { term: server.term, payload });
            }
            3 if server.role == Role::Leader => {
                server.commit = if is_rare { Index(uncommitted) } else { last }
            }
            3 if other.term <= server.term => {
                server.commit = other.commit.min(last).max(server.commit);
            }
            4 | 5 if other.term >= server.term && other.id != server.id => {
                (server.role, server.term) = (Role::Follower, other.term);
                // A follower that takes only the last entry can break Log Matching.
                let kept =
                    if is_rare { other.log.last().index.prev().min(last) } else { Index::ZERO };
                let kept = kept.max(server.commit);
                server.log.entries.to_mut().truncate(kept.0.try_into().unwrap());
                server.log.entries.to_mut().extend_from_slice(other.log.after(kept));
            }
            _ => self.bases[place] = server.commit,
        }
        let before = &self.servers[place].log;
        let written =
            server.log.indexed().find(|(index, entry)| before.entry(*index) != Some(entry));
        let written = written.map(|(index, _)| index);
        (server, written)
    }

    fn by_definitions(&mut self, before: &View<'_>, after: &View<'static>) -> PropertySet {
        let mut broken = check_step(before, after).0;
        let entries = after
            .log
            .indexed()
            .filter(|(index, _)| before.commit < *index && *index <= after.commit);
        let mut facts: Vec<Fact> =
            entries.map(|(index, entry)| Fact::Applied(index, entry.clone())).collect();
        facts.extend(after.leads().filter(|_| !after.still_leads(before)).map(Fact::Won));
        if after.commits_as_leader(before) {
            let entries =
                after.log.after(before.commit).iter().take(facts.len()).cloned().collect();
            facts.push(Fact::Committed { term: after.term, first: before.commit.next(), entries });
        }
        for fact in &facts {
            broken.extend(broken_by(self.history.record(fact)));
        }
        broken.extend(check_cluster(&self.servers, &self.servers, &self.history).0);
        broken.insert_if(
            Property::LogMatching,
            self.past.iter().any(|it| log_matching::broken(it, after)),
        );
        self.past.push(after.clone());
        broken.without([Property::CommittedOnMajority].into_iter().collect())
    }

    fn by_monitor(
        &mut self,
        before: &View<'_>,
        place: usize,
        written: Option<Index>,
    ) -> Result<(), Broken> {
        let compact = |(server, index): (&View<'static>, Index)| {
            let term = server.log.entry(index).map_or(Term::ZERO, |entry| entry.term);
            let log = LogView::new(LogPosition { term, index }, server.log.after(index).to_vec());
            let mut compacted = server.clone();
            compacted.log = log;
            compacted
        };
        let servers: Vec<View<'_>> = self.servers.iter().zip(self.bases).map(compact).collect();
        self.monitor.check_step(&before.outline(), &servers[place], written)?;
        servers.iter().try_for_each(|server| self.monitor.check_leader(server))
    }
}

#[test]
fn the_monitor_and_the_definitions_find_the_same_violations_at_the_same_steps() {
    let mut found: BTreeMap<Option<Property>, u32> = BTreeMap::new();
    for seed in 0..4000 {
        let random = &mut Gen::from_size_and_seed(1, seed);
        let server = |id| View::new(NodeId(id), Role::Follower, Term::ZERO, LogView::default());
        let mut run = Run { servers: (1..=3).map(server).collect(), ..Run::default() };
        let violation = (0..30).find_map(|step| {
            let place = *random.choose(&[0, 1, 2]).unwrap();
            let (after, written) = run.change(place, random);
            let before = std::mem::replace(&mut run.servers[place], after.clone());
            let defined = run.by_definitions(&before, &after);
            let monitored = run.by_monitor(&before, place, written).err().map(|it| it.property);
            let agree = monitored.map_or(defined.is_empty(), |property| defined.contains(property));
            assert!(
                agree,
                "seed {seed}, step {step}: {monitored:?}, but {:?}",
                defined.iter().collect::<Vec<_>>()
            );
            monitored
        });
        *found.entry(violation).or_default() += 1;
    }
    for outcome in Property::ALL[..5].iter().copied().map(Some).chain([None]) {
        assert!(found.contains_key(&outcome), "no run ends with {outcome:?}: {found:?}");
    }
}
