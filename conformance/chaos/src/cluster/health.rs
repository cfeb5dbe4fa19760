//! The return to a healthy cluster, and the checks of one.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use raft_kv::api::AlarmKind;
use raft_linearizability::{Answer, Operation};
use raft_node_core::threads::lock::Locked as _;

use super::Cluster;
use crate::feature::{Feature, Target};
use crate::protocol::{CANARY_KEY, DIVERGED_VALUE, Member, Reply, Request, Status};
use crate::server::{Role, Server};
use crate::violation::{Checked, Property, require};
use crate::workload::text;

/// The alarms that no passing fault explains.
const SERIOUS_ALARMS: [AlarmKind; 8] = [
    AlarmKind::Differs,
    AlarmKind::Disputed,
    AlarmKind::OrderDiffers,
    AlarmKind::WentBack,
    AlarmKind::DiskDamaged,
    AlarmKind::SnapshotDamaged,
    AlarmKind::SplitBrain,
    AlarmKind::Fenced,
];

const LARGE_KEY: &str = "large";

/// Returns a value of several snapshot chunks. For raftd, it is the largest that there can be.
fn large_value(target: Target) -> String {
    let bytes = if target.is_service() { 300 << 10 } else { raft_kv::command::MAX_VALUE };
    let mut value = "0123456789".repeat(bytes.div_ceil(10));
    value.truncate(bytes);
    value
}

impl Cluster<'_> {
    /// Waits for the end of the faults, and for a healthy cluster that takes writes.
    pub(crate) fn settle(&mut self) -> Checked {
        if !self.scheduled.is_empty() || !self.active.is_empty() {
            self.converge()?;
            self.calm()?;
        }
        self.await_writes(5)?;
        let statuses = self.converge()?;
        if self.has(Feature::Snapshots) && statuses.iter().any(|it| it.compacted > self.first_index)
        {
            self.count(Feature::Snapshots);
        }
        if self.servers.iter().any(|it| it.role == Role::Learner) {
            self.count(Feature::Learner);
        }
        if self.has(Feature::Nat) {
            self.count(Feature::Nat);
        }
        self.network.effects().for_each(|it| self.count(it));
        Ok(())
    }

    /// Changes the membership until it has exactly the operator's servers, and waits until they have caught up.
    pub(crate) fn converge(&mut self) -> Checked<Vec<Status>> {
        let due = self.shared.ledger.locked().acknowledged();
        self.wait_for("a healthy cluster", |it| {
            let statuses: Option<Vec<_>> = it.servers.iter_mut().map(Server::status).collect();
            let Some(statuses) = statuses else { return Ok(None) };
            statuses.iter().try_for_each(|status| it.check_alarms(status))?;
            let leaders = statuses.iter().enumerate().filter(|it| it.1.is_leader());
            let Some((at, leader)) = leaders.max_by_key(|it| it.1.term) else { return Ok(None) };
            it.check_leader_task(leader)?;
            let is_current = |it: &Status| {
                it.leader == leader.leader
                    && it.applied >= due
                    && it.hears_all
                    && it.members.keys().eq(leader.members.keys())
            };
            let mut is_done = it.remove_former_members(at, leader);
            for server in 0..it.servers.len() {
                is_done &= it.admit(server, at, leader)?;
            }
            Ok((is_done && statuses.iter().all(is_current)).then_some(statuses))
        })
    }

    /// Runs a procedure that gives cause for some alarms, and waits until they have ended.
    pub(crate) fn expecting<T>(
        &mut self,
        alarms: &[AlarmKind],
        procedure: impl FnOnce(&mut Self) -> Checked<T>,
    ) -> Checked<T> {
        self.expected_alarms.extend(alarms);
        let result = procedure(self)?;
        self.settle()?;
        let is_quiet = |it: Status| it.alarms.iter().all(|it| !alarms.contains(&it.1));
        self.wait_until(&format!("the end of {alarms:?}"), |it| {
            it.servers.iter_mut().all(|it| it.status().is_some_and(is_quiet))
        })?;
        self.expected_alarms.retain(|it| !alarms.contains(it));
        Ok(result)
    }

    /// Notes an acknowledged removal. It is never repeated, so it has to be true.
    pub(crate) fn note_removal(&mut self, id: u64) {
        self.removed.insert(id);
    }

    fn check_alarms(&self, status: &Status) -> Checked {
        for (about, alarm) in status.alarms.iter().filter(|it| SERIOUS_ALARMS.contains(&it.1)) {
            require!(
                NoFalseAlarm,
                self.expected_alarms.contains(alarm),
                "n{} raises {alarm:?} about n{about}",
                status.id
            );
        }
        Ok(())
    }

    /// Returns whether there is none.
    fn remove_former_members(&mut self, leader: usize, status: &Status) -> bool {
        let is_wanted = |id: u64| self.servers.iter().any(|it| it.settings.id == id);
        let Some((&id, member)) = status.members.iter().find(|it| !is_wanted(*it.0)) else {
            return true;
        };
        let successor = self.servers.iter().find(|it| Some(it.settings.host) == member.host);
        let is_left_to_join =
            self.target.uses_discovery() && successor.is_some_and(|it| it.role == Role::Joining);
        if !is_left_to_join
            && !self.removed.contains(&id)
            && self.servers[leader].ask(&Request::Remove { id }).is_ok()
        {
            self.note_removal(id);
        }
        false
    }

    /// Takes the next step to give a server its role and address. Returns whether it had them.
    fn admit(&mut self, at: usize, leader: usize, status: &Status) -> Checked<bool> {
        let server = &self.servers[at];
        let (id, host, role) = (server.settings.id, server.settings.host, server.role);
        let wanted = Member { host: Some(host), is_voter: role != Role::Learner };
        let member = status.members.get(&id);
        let is_admitted = member == Some(&wanted);
        if !is_admitted && role != Role::Joining {
            let is_added = member.is_some_and(|it| it.host == wanted.host);
            let step = if is_added {
                Request::Promote { id, host, replaces: None }
            } else {
                Request::AddLearner { id, host }
            };
            let _ = self.servers[leader].ask(&step);
        } else if !server.has_joined {
            self.servers[at].has_joined =
                !self.target.is_service() || role == Role::Learner || self.join(at)?;
        }
        Ok(is_admitted && self.servers[at].has_joined)
    }

    fn join(&mut self, at: usize) -> Checked<bool> {
        let due = self.shared.ledger.locked().acknowledged();
        let Ok(Reply::Status(status)) = self.servers[at].ask(&Request::Join) else {
            return Ok(false);
        };
        let is_ready =
            status.applied >= due && status.members.get(&status.id).is_some_and(|it| it.is_voter);
        require!(
            Recovers,
            is_ready,
            "`join` has returned before its server was a voter with index {due}: {status:?}"
        );
        Ok(true)
    }

    /// Requests consistency checks, and polls with the leader's status until there is a result.
    ///
    /// A request abandons the running check, and a lagging member never completes one. So each check gets twice as long as the
    /// one before, and the clients request none meanwhile.
    pub(crate) fn wait_for_consistency_check<T>(
        &mut self,
        what: &str,
        mut poll: impl FnMut(&mut Self, &Status) -> Checked<Option<T>>,
    ) -> Checked<T> {
        let mut polls = 0_u32;
        self.shared.operator_awaits_consistency_check.store(true, Relaxed);
        let result = self.wait_for(what, |it| {
            let Some((leader, status)) = it.find_leader() else { return Ok(None) };
            if polls.is_multiple_of(16) && (polls / 16 + 1).is_power_of_two() {
                let _ = it.servers[leader].ask(&Request::CompareStates);
            }
            polls += 1;
            poll(it, &status)
        });
        self.shared.operator_awaits_consistency_check.store(false, Relaxed);
        result
    }

    /// Waits for a consistency check that finds all members equal.
    pub(crate) fn await_equal_states(&mut self) -> Checked {
        let due = self.shared.ledger.locked().acknowledged();
        self.wait_for_consistency_check("a consistency check with equal states", |it, status| {
            it.check_alarms(status)?;
            Ok(status.equal_at.filter(|it| *it >= due).map(drop))
        })?;
        if self.has(Feature::ConsistencyChecks) {
            self.count(Feature::ConsistencyChecks);
        }
        Ok(())
    }

    /// Waits until a server has stored a new snapshot.
    pub(crate) fn await_snapshot(&mut self, at: usize) -> Checked {
        let before = self.status(at)?.compacted;
        self.wait_until("a snapshot", |it| {
            let server = &mut it.servers[at];
            // raftd answers before it has stored the snapshot.
            server.status().is_some_and(|it| it.compacted > before)
                || server.ask(&Request::Snapshot).is_ok() && it.target.is_service()
        })
    }

    /// Checks that a leader's task began with all that an earlier leader was seen to have applied.
    fn check_leader_task(&mut self, leader: &Status) -> Checked {
        let (term, due) = std::mem::replace(&mut self.latest_leader, (leader.term, leader.applied));
        if let Some((_, applied)) = leader.leader_task.filter(|it| it.0 > term) {
            require!(
                Linearizable,
                applied >= due,
                "the task of a leader began at index {applied}, but an earlier leader had applied {due}"
            );
        }
        Ok(())
    }

    /// Writes the keys that are not the workload's, and returns the index of that write.
    pub(crate) fn write_fixed_keys(&mut self) -> Checked<u64> {
        self.call(0, CANARY_KEY, Operation::Put { value: "right".into() })?;
        let value =
            if self.has(Feature::LargeState) { large_value(self.target) } else { String::new() };
        match self.call(0, LARGE_KEY, Operation::Put { value: value.as_str().into() })? {
            Answer::Written { version, .. } => Ok(version),
            other => Err(Property::Linearizable.violated(format!("a put got `{other}`"))),
        }
    }

    pub(crate) fn call(&mut self, at: usize, key: &str, operation: Operation) -> Checked<Answer> {
        let Reply::Answer(answer) = self.insist(at, &Request::call(key, operation))? else {
            unreachable!("a call has an answer")
        };
        Ok(answer)
    }

    /// Reads and checks the state at a server. It has to have all that was acknowledged up to index `through`.
    pub(crate) fn read_state(
        &mut self,
        at: usize,
        through: u64,
        promise: Property,
    ) -> Checked<BTreeMap<String, String>> {
        let (name, mut state) = (self.servers[at].name.clone(), BTreeMap::new());
        let is_clean = text(&self.call(at, CANARY_KEY, Operation::Get)?) != DIVERGED_VALUE;
        require!(DivergenceContained, is_clean, "{name} serves a state that was found to differ");
        let keys = self.shared.ledger.locked().keys();
        for key in keys {
            let value = text(&self.call(at, &key, Operation::Get)?);
            self.shared.ledger.locked().check_list(&key, &value, through, promise)?;
            state.insert(key, value);
        }
        if self.has(Feature::LargeState) && through >= self.first_index {
            let value = text(&self.call(at, LARGE_KEY, Operation::Get)?);
            require!(
                NothingLost,
                value == large_value(self.target),
                "the large value has changed at {name}"
            );
            self.count(Feature::LargeState);
            state.insert(LARGE_KEY.to_owned(), value);
        }
        Ok(state)
    }
}
