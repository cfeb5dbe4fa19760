//! Bounded model checking with growing bounds. Unlike random runs, it can prove that no violation exists within them. Its
//! counterexamples are confirmed by the same oracles as any other run.

use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_core::{Index, Membership};
use raft_driver::parts::{check_suspecting, counts_when_applied};
use raft_driver::{
    ANY, Action, Bounds, Control, DriverError, Incomplete, Input, Members, Obstacle, Property,
    PropertySet, Recovery, Report, StopReason, Verdict,
};
use raft_support::watchdog::watched;
use raft_view::history::History;
use raft_view::obligations::whole_log::{last, up_to};
use raft_view::{Role, View};

use crate::cluster::{Capabilities, Feature};
use crate::fuzzer::connection_pool::ConnectionPool;
use crate::fuzzer::shared_state::SharedState;
use crate::fuzzer::worker::Worker;
use crate::report::{End, Search};
use crate::safety_oracle::ghost_state::agreement;
use crate::safety_oracle::members::{changes, violation};
use crate::script::Script;

/// A search stops once this process uses this many bytes. Of a 2 GB budget, that leaves the rest to the drivers.
const MAX_MEMORY: usize = 1_200_000_000;

fn plan(capabilities: &Capabilities) -> Vec<Bounds> {
    let has = |feature| u8::from(capabilities.has(feature));
    let small = |servers, terms, commands| Bounds {
        servers,
        terms,
        commands,
        recovery: Recovery::Sample,
        check_quorum: capabilities.has(Feature::CheckQuorum)
            || capabilities.has(Feature::LeaderSilent),
        ..Bounds::default()
    };
    let with_features = |bounds: Bounds| Bounds {
        snapshots: has(Feature::Snapshots) * ANY,
        // A search fires timers early, which invalidates leases.
        reads: has(Feature::Reads) * (1 - has(Feature::Leases)),
        transfers: has(Feature::Transfers) * u8::from(bounds.terms > 1),
        changes: has(Feature::Members),
        members: Vec::from_iter(
            capabilities
                .has(Feature::Members)
                .then(|| Members { voters: (1..bounds.servers).collect(), learners: Vec::new() }),
        ),
        ..bounds
    };
    let everywhere = |bounds| Bounds { recovery: Recovery::All, ..bounds };
    let all = [
        everywhere(small(2, 1, 1)),
        // With two servers, many commands or terms cost little. Some bugs of replication need three entries in flight.
        small(2, 1, 3),
        small(2, 3, 0),
        small(3, 1, 1),
        everywhere(with_features(small(2, 1, 1))),
        small(3, 2, 0),
        small(4, 1, 0),
        small(3, 1, 2),
        small(3, 2, 1),
        small(3, 1, 3),
        with_features(small(3, 1, 1)),
        small(3, 3, 0),
        with_features(small(2, 2, 1)),
        everywhere(small(3, 2, 1)),
        small(3, 2, 2),
        with_features(small(3, 2, 1)),
        small(3, 3, 1),
        small(5, 2, 0),
    ];
    all.into_iter().unique().filter(|it| capabilities.sizes.contains(&it.servers)).collect()
}

/// Runs the planned searches in order, until time runs out.
pub(crate) fn run(worker: &mut Worker<'_>, searches: &mut Vec<Search>) -> Result<(), DriverError> {
    let (driver, capabilities, shared) = (worker.target.driver, worker.capabilities, worker.shared);
    let threads = shared.options.threads.div_ceil(3);
    let mut options = raft_driver::Options { threads, ..raft_driver::Options::default() };
    let mut suspicion = Some(breaks_an_obligation as raft_driver::parts::Suspicion);
    let mut plan = shared.options.shard.take(plan(capabilities)).peekable();
    while let Some(bounds) = plan.peek().filter(|_| shared.is_running()).cloned() {
        let (control, began) = (Control::default(), Instant::now());
        let look = || stop_at_limit(&control, shared, began.elapsed());
        let pool = ConnectionPool::new(driver, shared, worker.target.exchange([]));
        let search = || check_suspecting(&pool, &bounds, &options, &control, suspicion);
        let result = watched(Duration::from_millis(50), look, search);
        worker.target.exchange(pool.end());
        let Ok((report, suspect)) = result else { break };
        worker.target.requests += report.requests;
        let except = options.except.iter().collect();
        let was_suspect = suspect.is_some();
        let run = suspect.or_else(|| {
            Some(report.run.as_ref()?.steps.iter().map(|it| it.action.clone()).collect())
        });
        let end = match run {
            Some(actions) => examine(worker, &report, actions)?,
            None => end(&report, shared.is_running()),
        };
        // Once `breaks_an_obligation` has stopped a search, disable it, or it would stop every later search too.
        suspicion = suspicion.filter(|_| !was_suspect);
        if was_suspect && end != End::Finding {
            continue;
        }
        plan.next();
        options
            .except
            .extend(report.run.iter().flat_map(raft_driver::Run::broken).collect::<PropertySet>());
        searches.push(Search { claim: report.claim(), bounds, end, except });
        // An obstacle, such as a driver error, would block the larger searches too.
        if report.obstacle.is_some() {
            break;
        }
    }
    Ok(())
}

/// Stops a search when the hunt ends, when it has taken a sixth of the hunt's time, or when memory exceeds `MAX_MEMORY`.
fn stop_at_limit(control: &Control, shared: &SharedState<'_>, taken: Duration) {
    if !shared.is_running() || taken > shared.options.time / 6 {
        control.stop(StopReason::TimeLimit);
    } else if memory_stats::memory_stats().is_some_and(|it| it.physical_mem > MAX_MEMORY) {
        control.stop(StopReason::MemoryLimit);
    }
}

/// `is_in_time` is false after the end of the hunt, which also ends the driver.
fn end(report: &Report, is_in_time: bool) -> End {
    let reason = match (&report.obstacle, report.summary.verdict) {
        (None, Verdict::Holds) => return End::Complete,
        (None, Verdict::Vacuous) => {
            "vacuous, because something that the bounds allow never happens"
        }
        (Some(Obstacle::Driver(error)), _) => {
            let problem = error.problem.lines().next().unwrap_or_default();
            // A server with real threads may differ from itself. That is no failure, and random runs allow for it.
            if is_in_time && error.differing_fields.is_empty() {
                return End::Failed(problem.to_owned());
            }
            problem
        }
        _ => &report
            .summary
            .incomplete_because
            .as_ref()
            .unwrap_or(&Incomplete::Unfinished)
            .to_string(),
    };
    End::Incomplete(reason.to_owned())
}

/// Replays a counterexample under the oracles. If they find nothing, also restarts all servers to expose unpersisted state.
fn examine(
    worker: &mut Worker<'_>,
    report: &Report,
    mut actions: Vec<Action>,
) -> Result<End, DriverError> {
    let servers = report.bounds.servers;
    let mut is_finding = worker.examine(&Script::of_actions(servers, &actions))?;
    if !is_finding {
        actions.extend(
            (1..=servers).map(|server| Action { server, input: Input::Restart { writes: None } }),
        );
        is_finding = worker.examine(&Script::of_actions(servers, &actions))?;
    }
    worker.escalate_eagerly()?;
    let broken = report.summary.property.map_or("an obligation", Property::name);
    let reason =
        format!("stopped at a suspected violation of {broken}, which the hunt did not confirm");
    Ok(if is_finding { End::Finding } else { End::Incomplete(reason) })
}

/// Returns whether a single state suggests a violated obligation; the model checker already checks those that concern
/// transitions. This is only a filter: the safety oracle then decides, based on the whole run.
fn breaks_an_obligation(servers: &[View<'_>], history: &History) -> bool {
    let initial = Membership::of_voters(servers.iter().map(|it| it.id).collect());
    let is_up = |server: &&View<'_>| server.role != Role::Stopped;
    let pairs = itertools::iproduct!(servers.iter().filter(is_up), servers.iter().filter(is_up));
    let mut pairs = pairs.filter(|(one, other)| one.term == other.term && one.id != other.id);
    let has_leader = |term| history.terms_won.contains(&term);
    pairs.any(|(one, other)| {
        believes_wrongly(one, other) || (!has_leader(one.term) && votes_for_older_log(one, other))
    }) || servers.iter().any(|leader| changes_too_early(leader, &initial))
}

fn believes_wrongly(leader: &View<'_>, follower: &View<'_>) -> bool {
    let has = agreement(&leader.log.entries, &follower.log.entries).max(leader.commit);
    !leader.log.entries.is_empty()
        && leader.progress(follower.id).is_some_and(|it| it.match_index > has)
}

fn votes_for_older_log(voter: &View<'_>, candidate: &View<'_>) -> bool {
    let end = |server: &View<'_>| (server.log.last().term, server.log.last().index);
    voter.voted_for == Some(candidate.id)
        && candidate.role == Role::Candidate
        && end(candidate) < end(voter)
}

fn changes_too_early(leader: &View<'_>, initial: &Membership) -> bool {
    let (entries, Some(term)) = (&*leader.log.entries, leader.leads()) else { return false };
    let has_own_commit = last(up_to(entries, leader.commit)).term == term;
    let mut former = Index::ZERO;
    changes(initial, entries).iter().any(|change| {
        let is_committed = std::mem::replace(&mut former, change.index) <= leader.commit;
        let is_own = last(up_to(entries, change.index)).term == term;
        is_own
            && violation(change, is_committed, has_own_commit || counts_when_applied(change.to))
                .is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_searches_are_large_in_each_direction() {
        let capabilities = Capabilities { sizes: vec![1, 2, 3, 4, 5], ..Capabilities::default() };
        let first = &plan(&capabilities)[..6];
        assert!(first.iter().any(|it| it.commands == 3));
        assert!(first.iter().any(|it| it.terms == 3));
        assert!(first.iter().any(|it| it.servers == 4));
    }
}
