//! Explains a cluster that does not recover: the state that is stuck, and the exchange that repeats.

use itertools::Itertools as _;

use crate::record::{Change, Message, RunRecord, StepRecord};
use crate::script::{ScriptStep, StepKind};

/// The last steps of a healing, in which an exchange is looked for.
const LAST_STEPS: usize = 200;

type Recorded<'r> = (&'r ScriptStep, &'r StepRecord);

/// Returns what a healing ends with, and the places that take part in it.
pub(crate) fn stall(played: &RunRecord) -> (String, Vec<Change>) {
    let all = played
        .steps
        .iter()
        .filter_map(|(step, record)| Some((step, record.as_ref()?)))
        .collect_vec();
    let healing =
        played.steps[played.folded().count()..].iter().filter(|it| it.1.is_some()).count();
    let last = &all[all.len() - healing.div_ceil(2).min(LAST_STEPS)..];
    let end = played
        .folded()
        .last()
        .filter(|it| matches!(it.what, StepKind::ElectWithout | StepKind::AgreeWithout));
    let up = all.iter().rev().filter(|it| end.as_ref().is_none_or(|end| end.server != it.0.server));
    let up = up.unique_by(|it| it.0.server).sorted_by_key(|it| it.0.server).collect_vec();
    let state = |(step, record): &&Recorded<'_>| {
        let fields = record.fields.iter().map(|(name, value)| format!("{name}={value}")).join(" ");
        format!("\n  S{}: {fields}", step.server)
    };
    let leader = up.iter().filter(|it| it.1.leads).max_by_key(|it| it.1.term);
    let behind = up.iter().min_by_key(|it| {
        (it.1.leads, it.1.term, it.1.commands.len(), it.1.log.as_ref().map(Vec::len))
    });
    // An exchange without effect is one with the server that is behind, or else one that is refused.
    let weight = |(step, record): &&Recorded<'_>| {
        let is_refused = record.reply.as_ref().is_some_and(|it| it.success == Some(0));
        (
            leader.is_some()
                && !record.request.as_ref().is_some_and(Message::is_vote)
                && behind.is_some_and(|it| it.0.server == step.peer),
            is_refused,
        )
    };
    let matters = |it: &&&Recorded<'_>| {
        leader.is_none() || [leader, behind].iter().flatten().any(|of| of.0.server == it.0.server)
    };
    let mut text =
        format!("The servers stay like this:{}", up.iter().filter(matters).map(state).join(""));
    // A timer that has run out in one role may not be started again for the next.
    let calls =
        |server: usize| last.iter().any(|it| it.0.server == server && !it.1.sent.is_empty());
    let silent = up.iter().rfind(|it| (it.1.leads || leader.is_none()) && !calls(it.0.server));
    let of_silent =
        all.iter().rev().filter(|it| silent.is_some_and(|of| of.0.server == it.0.server));
    let mut role =
        of_silent.filter_map(|it| it.1.changes.get("role").or(it.1.changes.get("leads"))?.last());
    let role = Vec::from_iter(role.next().cloned());
    text.extend(silent.map(|it| format!("\nS{} makes no call.", it.0.server)));
    let replies = last.iter().filter(|it| it.0.what == StepKind::Reply);
    let Some((step, record)) = replies.clone().max_by_key(weight) else {
        let call =
            all.iter().flat_map(|it| &it.1.sent).max_by_key(|it| leader.is_some() != it.is_vote());
        return (text, [role, Change::at(call.map_or("", |it| &it.place))].concat());
    };
    let is_alike = |it: &&Recorded<'_>| {
        (it.0.server, it.0.peer, &it.0.method) == (step.server, step.peer, &step.method)
    };
    let [request, reply] =
        [&record.request, &record.reply].map(|it| it.as_ref().map_or("", |it| &it.text));
    let (ScriptStep { server, peer, method, .. }, times) = (step, replies.filter(is_alike).count());
    text += &format!(
        "\nThis exchange repeats, {times} times in the last {} steps:\n  S{server} -> S{peer} {method} {request}\n  S{server} <- S{peer} {reply}",
        last.len()
    );
    let is_handler = |it: &&Recorded<'_>| {
        (it.0.what, it.0.server, &it.0.method) == (StepKind::Request, *peer, method)
    };
    let handler =
        all.iter().rfind(is_handler).map(|it| Change::at(&it.1.place)).unwrap_or_default();
    let places = match (leader, behind) {
        // It does not take the term of a request.
        (Some(leader), Some(behind))
            if behind.1.term < leader.1.term && behind.0.server == *peer =>
        {
            handler
        }
        // It knows what is committed, and does not apply it.
        (_, Some((at, it))) if it.commit > Some(it.commands.len() as i64) => {
            let applies = all
                .iter()
                .rev()
                .sorted_by_key(|it| it.0.server != at.server)
                .find_map(|it| it.1.changes.get("applyCh"));
            applies.and_then(|it| it.last()).cloned().into_iter().collect()
        }
        (None, _) if !weight(&&(*step, *record)).1 => record.places(step, &[]),
        _ => handler.into_iter().chain(record.places(step, &[])).collect(),
    };
    (text, [role, places].concat())
}
