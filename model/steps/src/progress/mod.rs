//! Judges a step by the [progress obligations](ProgressObligation).
//!
//! Rafts differ in how eagerly they work, so each obligation asks for no more than the retries of a cluster need:
//!
//! - A server may do what it owes *soon*: when its disk and its state machine have caught up, and its heartbeat timer
//!   has fired once.
//! - While it waits for its disk or its state machine, it may ignore what a peer or a timer will repeat.
//! - It owes nothing for a message that it rejects as impossible; the clusters check that none is.
//!
//! As in the safety obligations, no function of raft-core decides anything here.

mod clients;
mod elections;
mod probing;
mod replication;
mod step;

use raft_view::protocol::Protocol;

use self::step::{Kept, Step};
use crate::judge::{Fault, Taken};
use crate::lone_server::{LoneServer, Stimulus};
use crate::progress_obligation::ProgressObligation;

/// Judges a step that keeps the safety obligations.
pub(crate) fn judge(
    protocol: &dyn Protocol,
    server: &LoneServer,
    stimulus: &Stimulus,
    taken: &Taken,
) -> Result<(), Fault> {
    let Stimulus::Input(input, offered) = stimulus else { return Ok(()) };
    let step = Step::new(protocol, server, (input, offered), taken);
    let owed = if step.is_rejected() {
        &[ProgressObligation::TimerRunsOut]
    } else {
        ProgressObligation::ALL
    };
    owed.iter().try_for_each(|it| keeps(&step, *it).map_err(|wrong| Fault::Stalls(*it, wrong)))
}

fn keeps(step: &Step<'_>, obligation: ProgressObligation) -> Kept {
    use ProgressObligation as O;
    match obligation {
        O::TimerRunsOut => elections::timer_runs_out(step),
        O::TimerIsReset => elections::timer_is_reset(step),
        O::LaterTermIsAdopted => elections::later_term_is_adopted(step),
        O::TimeoutStartsElection => elections::timeout_starts_election(step),
        O::VoteIsGranted => elections::vote_is_granted(step),
        O::MajorityWins => elections::majority_wins(step),
        O::LeaderStaysWithQuorum => elections::leader_stays_with_quorum(step),
        O::FollowerAnswers => replication::follower_answers(step),
        O::HeartbeatReachesAll => replication::heartbeat_reaches_all(step),
        O::ReplyMovesNextIndex => replication::reply_moves_next_index(step),
        O::HeartbeatFindsGap => probing::heartbeat_finds_gap(step),
        O::NothingIsLeftWaiting => replication::nothing_is_left_waiting(step),
        O::RequestGetsReply => clients::request_gets_reply(step),
        O::IdleLeaderAccepts => clients::idle_leader_accepts(step),
    }
}
