//! Generates the runs of the key/value lab: every run of a bounded family, and random runs.
//!
//! Each run of the family disrupts one call. The run is defined by the call's operation, its [`Fate`], and a sequence
//! of [`Incident`]s that happen during the disruption. At the end, each server in turn becomes leader and serves a
//! read.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use super::script::Action::{
    Begin, Break, Call, Crash, Cut, Deafen, DelayReply, DelayRequest, Elect, Finish, Grow, Heal,
    LoseReply, Lossy, Pause, Rejoin, Release, Send, Snapshot,
};
use super::script::Op::{self, Append, Get, GetMissing, Put, PutMissing, StalePut};
use super::script::Role::{All, Apart, Follower, Leader};
use super::script::{MAX_RAFT_STATE, NO_SNAPSHOTS, Script, Step};

/// The three clerks: `TROUBLED` makes the disrupted call, `OTHER` makes calls that succeed meanwhile, and `SECOND` is
/// disrupted together with `TROUBLED`.
const TROUBLED: u8 = 0;
const OTHER: u8 = 1;
const SECOND: u8 = 2;

/// A pause, in milliseconds, that exceeds the timeouts of most servers and clerks.
const LONG: u32 = 2500;

/// A pause, in milliseconds, that is long enough for a few heartbeats.
const SHORT: u32 = 400;

/// The number of calls after which a log without snapshots is far longer than the course's tester allows.
pub(super) const MANY_CALLS: u32 = 400;

/// The optional features that a solution implements.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Features {
    /// Whether the service has the versioned Put of the labs since 2025.
    pub(super) versions: bool,
    pub(super) restarts: bool,
    pub(super) snapshots: bool,
}

/// What happens to the first request of a call.
#[derive(Clone, Copy, PartialEq)]
enum Fate {
    ReplyLost,
    /// The request is retried at once, so it is in the log twice before it is committed.
    RetriedAtOnce,
    /// The request reaches a partitioned leader that has missed a write.
    AtOldLeader,
    /// The request reaches a partitioned leader just before a new leader's entries overwrite that leader's log.
    Overwritten,
    /// The reply is lost, and a follower learns of the command only later, perhaps from a snapshot.
    FollowerMissesIt,
    /// The followers receive the request's entry, and the next leader commits it.
    CommittedByNextLeader,
    /// Like `CommittedByNextLeader`, but the deposed leader first rejects the request. A clerk that waits for that
    /// rejection loses no message.
    RefusedAndCommitted,
    /// The request's entry exists only on a partitioned leader.
    Stranded,
    /// The request's entry is removed, and the same server later assigns its index to another call.
    IndexUsedAgain,
    /// The request reaches a new leader that has applied nothing yet.
    AtNewLeader,
    ReplyLate,
    Answered,
}

#[derive(Clone, Copy)]
enum Incident {
    SnapshotAndRestart,
    Snapshot,
    OtherCalls,
    AllRestart,
    LeaderChanges,
    LeaderRestarts,
    TimePasses,
}

impl Features {
    fn ops(self) -> [Op; 3] {
        if self.versions { [Put, Get, StalePut] } else { [Append, Get, Put] }
    }

    /// Returns the most revealing kind of write. That is Append where it exists, because earlier values stay visible.
    fn write(self, clerk: u8) -> Step {
        Call.by(clerk, self.ops()[0])
    }

    fn fates(self) -> Vec<Fate> {
        let all = [
            Fate::ReplyLost,
            Fate::RetriedAtOnce,
            Fate::AtOldLeader,
            Fate::Overwritten,
            Fate::FollowerMissesIt,
            Fate::CommittedByNextLeader,
            Fate::RefusedAndCommitted,
            Fate::Stranded,
            Fate::IndexUsedAgain,
            Fate::AtNewLeader,
            Fate::ReplyLate,
            Fate::Answered,
        ];
        all.into_iter().filter(|it| self.restarts || *it != Fate::AtNewLeader).collect()
    }

    fn incidents(self) -> Vec<Incident> {
        let all = [
            (Incident::SnapshotAndRestart, self.snapshots && self.restarts),
            (Incident::Snapshot, self.snapshots),
            (Incident::OtherCalls, true),
            (Incident::AllRestart, self.restarts),
            (Incident::LeaderChanges, true),
            (Incident::LeaderRestarts, self.restarts),
            (Incident::TimePasses, true),
        ];
        all.into_iter().filter(|it| it.1).map(|it| it.0).collect()
    }

    fn incident(self, incident: Incident) -> Vec<Step> {
        match incident {
            Incident::SnapshotAndRestart => vec![Snapshot.step(), Crash.at(All)],
            Incident::Snapshot => vec![Snapshot.step()],
            Incident::OtherCalls => {
                vec![Call.by(OTHER, Get), self.write(OTHER), Call.by(OTHER, Get)]
            }
            Incident::AllRestart => vec![Crash.at(All)],
            Incident::LeaderChanges => vec![Elect.at(Follower)],
            Incident::LeaderRestarts => vec![Crash.at(Leader)],
            Incident::TimePasses => vec![Pause.of(LONG)],
        }
    }

    /// Returns the steps that disrupt a call, with the incidents in the middle.
    fn trouble(self, fate: Fate, op: Op, incidents: &[Incident]) -> Vec<Step> {
        let (write, cut) = (self.write(OTHER), Cut.at(Leader));
        let (lose, send) = (LoseReply.by(TROUBLED, op).at(Leader), Send.by(TROUBLED, op).at(Apart));
        // Two requests are delayed, because a new leader's no-op entry may take the first one's index.
        let [first, second] = [TROUBLED, SECOND].map(|it| DelayRequest.by(it, op).at(Apart));
        let (before, after) = match fate {
            Fate::ReplyLost => (vec![lose], vec![]),
            Fate::RetriedAtOnce => {
                let broken = Break.by(TROUBLED, op).at(Apart);
                (vec![Deafen.at(Leader), broken, Pause.of(SHORT), Heal.step()], vec![])
            }
            Fate::AtOldLeader => (vec![cut, write], vec![send, Pause.of(LONG)]),
            Fate::Overwritten => (
                vec![cut, write, write, write],
                vec![first, second, Rejoin.at(Leader), Pause.of(SHORT)],
            ),
            Fate::FollowerMissesIt => {
                (vec![Cut.at(Follower), lose], vec![Heal.step(), Pause.of(SHORT)])
            }
            Fate::CommittedByNextLeader => (
                vec![Deafen.at(Leader), send, Pause.of(SHORT / 2), Cut.at(Apart)],
                vec![Call.by(OTHER, Get)],
            ),
            Fate::RefusedAndCommitted => {
                let waits = [Deafen.at(Leader), DelayReply.by(TROUBLED, op).at(Apart)];
                let deposed = [Cut.at(Apart), Pause.of(LONG), Heal.step(), Pause.of(SHORT)];
                ([&waits[..], &deposed, &[Call.by(OTHER, Get)]].concat(), vec![])
            }
            Fate::Stranded => (vec![cut, send, write], vec![]),
            Fate::IndexUsedAgain => {
                (vec![cut, write], vec![first, second, Rejoin.at(Leader), Elect.at(Apart), write])
            }
            Fate::AtNewLeader => (vec![write], vec![Crash.at(All), cut, send, Pause.of(SHORT)]),
            Fate::ReplyLate => (vec![DelayReply.by(TROUBLED, op).at(Leader)], vec![]),
            Fate::Answered => (vec![Call.by(TROUBLED, op)], vec![]),
        };
        let incidents = incidents.iter().flat_map(|it| self.incident(*it));
        before.into_iter().chain(incidents).chain(after).collect()
    }

    /// Returns a complete run around the steps in `middle`. It begins with calls from which the clerks learn the
    /// leader, and ends with a read at each server.
    fn around(self, middle: &[Step], servers: usize) -> Vec<Step> {
        let read = Call.by(OTHER, Get);
        let mut steps = vec![self.write(TROUBLED), Call.by(SECOND, Get)];
        steps.extend(middle);
        steps.extend([Finish.step(), read, self.write(TROUBLED)]);
        steps.extend([Elect.at(Follower), read].repeat(servers - 1));
        steps
    }

    /// Returns the numbers of operations, fates and incidents.
    pub(super) fn choices(self) -> [usize; 3] {
        [self.ops().len(), self.fates().len(), self.incidents().len()]
    }

    /// Returns the number of runs in the family with the given number of incidents.
    pub(super) fn family_size(self, incidents: u32) -> usize {
        let [ops, fates, kinds] = self.choices();
        ops * fates * kinds.pow(incidents)
    }

    /// Returns the run `number` of the family with the given number of incidents. `number` is read as a mixed-radix
    /// number whose digits select the fate, the operation and each incident.
    pub(super) fn of_family(self, incidents: u32, number: usize) -> Script {
        let mut rest = number;
        let mut digit = |base: usize| {
            let digit = rest % base;
            rest /= base;
            digit
        };
        let (fate, op) = (pick(&self.fates(), &mut digit), pick(&self.ops(), &mut digit));
        let incidents: Vec<_> =
            (0..incidents).map(|_| pick(&self.incidents(), &mut digit)).collect();
        Script::new(number as u64, self.around(&self.trouble(fate, op, &incidents), 3))
    }

    /// Returns a run with calls to a key that does not exist.
    pub(super) fn missing_key(self) -> Script {
        let ops: &[Op] =
            if self.versions { &[GetMissing, PutMissing, GetMissing] } else { &[GetMissing] };
        Script::new(1, ops.iter().map(|op| Call.by(TROUBLED, *op)).collect())
    }

    /// Returns a run in which the log would grow beyond its limit while a follower is cut off.
    pub(super) fn long_absence(self) -> Script {
        Script::new(1, self.around(&[Cut.at(Follower), Grow.of(MANY_CALLS)], 3))
    }

    /// Returns a random run, which may have several disrupted calls, concurrent calls, and a lossy network.
    pub(super) fn random_run(self, seed: usize) -> Script {
        let (hasher, mut drawn) = (BuildHasherDefault::<DefaultHasher>::default(), 0);
        let mut below = |bound: usize| {
            drawn += 1;
            usize::from(hasher.hash_one((seed, drawn)).to_le_bytes()[0]) % bound
        };
        let servers = pick(&[3, 3, 3, 5], &mut below);
        let moves = 3 + below(14);
        let middle: Vec<_> = (0..moves).flat_map(|_| self.random_move(&mut below)).collect();
        let script = Script::new(seed as u64, self.around(&middle, servers));
        let trims = self.snapshots && (script.maxraftstate != NO_SNAPSHOTS || below(2) == 0);
        Script {
            servers,
            maxraftstate: if trims { MAX_RAFT_STATE } else { NO_SNAPSHOTS },
            ..script
        }
    }

    fn random_move(self, below: &mut impl FnMut(usize) -> usize) -> Vec<Step> {
        let (clerk, op) = (pick(&[TROUBLED, OTHER, SECOND], below), pick(&self.ops(), below));
        let (role, incident) =
            (pick(&[Leader, Leader, Follower, Apart], below), pick(&self.incidents(), below));
        let pause = Pause.of(pick(&[1, 2, 10, 50, SHORT], below));
        match below(12) {
            0 | 1 => {
                let trouble = self.trouble(pick(&self.fates(), below), op, &[incident][..below(2)]);
                [trouble, vec![Heal.step(), Release.step()]].concat()
            }
            2 | 3 => self.incident(incident),
            4..=6 => {
                let calls =
                    [TROUBLED, OTHER, SECOND].map(|it| Begin.by(it, pick(&self.ops(), below)));
                [&calls[..], &[pause]].concat()
            }
            7 => vec![
                pick(&[Send, Break, LoseReply, DelayReply, DelayRequest], below)
                    .by(clerk, op)
                    .at(role),
            ],
            8 => vec![Heal.step(), pick(&[Cut, Cut, Deafen], below).at(role), pause],
            9 if self.restarts => vec![Crash.at(role)],
            10 => vec![pick(&[Lossy, Lossy, Heal, Release], below).step()],
            _ => vec![Call.by(clerk, op)],
        }
    }
}

/// Returns the run that shows whether the service is implemented.
pub(super) fn first_run() -> Script {
    Script::new(1, vec![Call.by(TROUBLED, Put), Call.by(OTHER, Get)])
}

/// Returns the run that shows whether the service takes snapshots. No server has to restore a snapshot in it.
pub(super) fn long_run() -> Script {
    Script::new(1, vec![Grow.of(MANY_CALLS)])
}

fn pick<T: Copy>(all: &[T], below: &mut impl FnMut(usize) -> usize) -> T {
    all[below(all.len())]
}

#[cfg(test)]
mod tests {
    use itertools::Itertools as _;

    use super::{Crash, Features, NO_SNAPSHOTS};

    #[test]
    fn the_numbers_of_the_family_give_different_runs() {
        let all = Features { versions: false, restarts: true, snapshots: true };
        let runs =
            (0..all.family_size(1)).map(|number| format!("{:?}", all.of_family(1, number).steps));
        assert_eq!(runs.unique().count(), 3 * 12 * 7);
    }

    #[test]
    fn no_run_needs_what_a_solution_does_not_have() {
        let none = Features::default();
        let family = (0..none.family_size(2)).map(|number| none.of_family(2, number));
        for script in family.chain((0..500).map(|seed| none.random_run(seed))) {
            assert_eq!(script.maxraftstate, NO_SNAPSHOTS);
            assert!(script.steps.iter().all(|it| it.action != Crash), "{script:?}");
        }
    }
}
