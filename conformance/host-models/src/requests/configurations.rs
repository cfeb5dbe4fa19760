//! The bounds of the searches, and what each has to reach.

use raft_node_core::{CallError, MemberChangeError};

use super::action::{Kind, NEWCOMER, Request};
use super::model::{Configuration, State, Witness};
use crate::harness::Search;

/// The configurations that would take minutes and many gigabytes with a larger bound.
const AT_THEIR_LIMIT: [&str; 2] = ["evicted-key", "non-member"];

/// Returns the searches of the merge tier. The `larger` ones allow one more action of their last bound.
pub fn searches(larger: bool) -> Vec<Search> {
    let search = |mut it: Configuration| {
        if let Some((count, _)) = it.bounds.last_mut() {
            *count += u8::from(larger && !AT_THEIR_LIMIT.contains(&it.name));
        }
        Search::new(it.name, it.to_string(), it)
    };
    configurations().into_iter().map(search).collect()
}

#[rustfmt::skip]
fn configurations() -> Vec<Configuration> {
    use Kind::{Age, Compact, Delay, Duplicate, Elect, Fail, GiveUp, Install, Lag, Overload, Restart, Tick, Timeout};
    use Request::{Add, Command, Join, Keyed, Named, Promote, Read, Snapshot};
    const FAULTS: &[Kind] = &[Tick, Timeout, GiveUp, Overload, Restart, Install, Elect, Duplicate, Delay];
    const NETWORK: &[Kind] = &[Tick, Duplicate, Delay];
    const A1: Request = Keyed('a', 1);
    const A2: Request = Keyed('a', 2);
    const B1: Request = Keyed('b', 1);

    let new = |name, capacity, calls, bounds: &[(u8, &'static [Kind])], witnesses| {
        Configuration { name, calls, capacity, bounds: bounds.to_vec(), witnesses }
    };
    vec![
        new("one-command", 1, &[(2, Command)], &[(3, FAULTS)], &[COPY, UNAVAILABLE, UNKNOWN, ANSWER_LOST]),
        new("two-commands", 2, &[(2, Command), (2, Command)], &[(1, FAULTS), (1, NETWORK)], &[COPY]),
        new("overload", 2, &[(1, Command)],
            &[(1, &[Overload]), (1, &[Timeout]), (3, &[Tick, GiveUp, Elect, Duplicate])], &[UNAVAILABLE, UNKNOWN]),
        new("same-key", 1, &[(2, A1), (1, A1)], &[(1, FAULTS), (1, NETWORK)], &[SHARED_ANSWER, ANSWER_LOST]),
        new("sequence", 1, &[(2, A1), (1, A2)], &[(2, &[Tick, Timeout, GiveUp, Elect, Delay])], &[OVERTAKEN, UNKNOWN]),
        new("sequence-duplicated", 1, &[(2, A1), (2, A2)], &[(2, NETWORK)], &[OVERTAKEN_COPY]),
        new("evicted-key", 1, &[(2, A1), (1, B1), (1, A1)], &[(3, &[Age]), (1, &[Restart, Elect, Duplicate])], &[BEYOND_LIFETIME, SHARED_ANSWER]),
        new("full-of-keys", 1, &[(1, Named('x')), (1, Named('y')), (2, Named('z')), (1, Named('x'))], &[(3, &[Age]), (1, &[Duplicate])], &[NO_ROOM]),
        new("known-client", 1, &[(1, A1), (1, B1), (1, Keyed('c', 1)), (2, A2)], &[(3, &[Age]), (1, &[Duplicate])], &[NO_ROOM, RENEWED]),
        new("pair-beside-strings", 1, &[(1, A1), (1, Named('x')), (1, Named('y')), (1, A1)], &[(3, &[Age]), (0, &[Restart])], &[SHARED_ANSWER]),
        new("evicted-server", 1, &[(2, Command), (1, Command), (2, Command)], &[(1, &[Tick, Elect, Duplicate, Delay])], &[COPY, UNKNOWN]),
        new("kept-key", 1, &[(2, A1), (1, Command), (2, A1)], &[(1, NETWORK)], &[SHARED_ANSWER]),
        new("snapshots", 1, &[(1, A1), (1, Snapshot), (2, A1)], &[(1, &[Restart, Compact, Install, Elect])], &[SHARED_ANSWER, COVERS]),
        new("reads", 1, &[(2, Read), (1, Command), (2, Read)], &[(1, &[Tick, Lag, Restart, Elect, Duplicate, Delay])], &[COVERS]),
        new("deposed-reads", 1, &[(2, Command), (1, Read)], &[(1, &[Elect]), (2, &[Tick, Timeout, Lag, Install, Delay])], &[COVERS]),
        new("promotion", 1, &[(2, Promote), (1, Add)], &[(2, FAULTS)], &[NOT_MEMBER, UNKNOWN]),
        new("promotion-retried", 1, &[(2, Promote), (1, Add)], &[(1, &[Timeout]), (2, NETWORK)], &[UNAVAILABLE, UNKNOWN]),
        new("non-member", 1, &[(3, Promote), (1, Add)], &[(1, &[Duplicate]), (1, &[Tick, Timeout, Restart])], &[UNKNOWN]),
        new("join", 1, &[(3, Join)], &[(1, &[Fail, Elect, Timeout]), (1, NETWORK)], &[]),
    ]
}

/// Returns whether a call has returned this error, and has or has not taken effect.
fn has_error(State { world, .. }: &State, error: CallError, took_effect: bool) -> bool {
    let result = Some(Err(error));
    world.records().any(|(call, it)| it.result == result && world.took_effect(call) == took_effect)
}

const COPY: Witness = ("a command is committed twice", |_, it| it.world.has_committed_a_copy());

const UNAVAILABLE: Witness =
    ("a call fails without effect", |_, it| has_error(it, CallError::Unavailable, false));

const UNKNOWN: Witness = ("a call with an unknown outcome takes effect", |_, it| {
    has_error(it, CallError::Unknown, true)
});

const ANSWER_LOST: Witness =
    ("a crash loses an answer", |_, it| has_error(it, CallError::AnswerLost, true));

const OVERTAKEN: Witness =
    ("a command is overtaken", |_, it| has_error(it, CallError::Overtaken, false));

/// Shows that `refused-has-no-effect` still needs its exception.
const OVERTAKEN_COPY: Witness = ("the duplicate of an applied command is overtaken", |_, it| {
    has_error(it, CallError::Overtaken, true)
});

const NOT_MEMBER: Witness = ("a promotion is refused", |_, it| {
    has_error(it, CallError::Members(MemberChangeError::NotMember(NEWCOMER)), false)
});

const NO_ROOM: Witness =
    ("a new key finds no room", |_, it| has_error(it, CallError::Overloaded, false));

const RENEWED: Witness =
    ("a command that was late for a refusal is applied", |_, State { world, .. }| {
        world.records().any(|(call, _)| world.took_effect(call) && world.envelopes(call) > 1)
    });

const BEYOND_LIFETIME: Witness = ("an expired key is applied again", |_, State { world, .. }| {
    world.records().any(|(call, _)| world.applications(call).count() > 1)
});

const SHARED_ANSWER: Witness = ("a call gets the answer of another", |_, State { world, .. }| {
    let is_shared = |it| matches!(it, &Some(Err(CallError::KeyReused { answer: Some(_), .. })));
    world.calls.iter().any(|it| is_shared(&it.result))
});

const COVERS: Witness = ("a reply has to cover an earlier command", |_, State { world, .. }| {
    let mut replies = world.calls.iter().filter(|it| matches!(it.result, Some(Ok(_))));
    replies.any(|it| world.journal().iter().any(|(index, _)| u64::from(*index) <= it.required.0))
});
