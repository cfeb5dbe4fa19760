//! Describes a cluster that does not recover: its stuck state, and the RPC exchange that keeps repeating.

use itertools::Itertools as _;

use crate::run::record::{Message, Recorded, RunRecord};
use crate::run::script::{ScriptStep, StepKind};

/// The number of final steps that are searched for a repeating exchange.
const LAST_STEPS: usize = 200;

/// The end of a failed recovery.
struct Stall<'r> {
    last: Vec<Recorded<'r>>,
    /// The last step of each server that is not cut off.
    up: Vec<Recorded<'r>>,
    leader: Option<Recorded<'r>>,
    behind: Option<Recorded<'r>>,
}

/// Describes the state in which a failed recovery ends.
pub(crate) fn stall(played: &RunRecord) -> String {
    let healing = played.steps[played.folded().count()..].iter();
    let mut last = healing.filter_map(|(step, it)| Some((step, it.as_ref()?))).collect_vec();
    last.drain(..(last.len() / 2).max(last.len().saturating_sub(LAST_STEPS)));
    let is_without =
        |it: &ScriptStep| matches!(it.what, StepKind::ElectWithout | StepKind::AgreeWithout);
    let cut_off = played.folded().last().filter(is_without).map(|it| it.server);
    let up = played.recorded().rev().filter(|it| Some(it.0.server) != cut_off);
    let up = up.unique_by(|it| it.0.server).sorted_by_key(|it| it.0.server).collect_vec();
    let leader = up.iter().filter(|it| it.1.leads).max_by_key(|it| it.1.term).copied();
    let progress = |(_, it): &&Recorded<'_>| {
        (it.leads, it.term, it.commands.len(), it.log.as_ref().map(Vec::len))
    };
    let behind = up.iter().min_by_key(progress).copied();
    let stall = Stall { last, up, leader, behind };
    [Some(stall.states()), stall.silence(), stall.exchange()].into_iter().flatten().join("\n")
}

impl Stall<'_> {
    fn states(&self) -> String {
        let matters = |it: &&Recorded<'_>| {
            self.leader.is_none()
                || [self.leader, self.behind].iter().flatten().any(|of| of.0.server == it.0.server)
        };
        let state = |(step, record): &Recorded<'_>| {
            let mut fields = record.fields.iter().map(|(name, value)| format!("{name}={value}"));
            format!("\n  S{}: {}", step.server, fields.join(" "))
        };
        let states = self.up.iter().filter(matters).map(state).join("");
        format!("The servers are stuck in this state:{states}")
    }

    /// Reports a server that sends no RPC although it should: the leader, or any server if there is no leader.
    fn silence(&self) -> Option<String> {
        let calls =
            |server| self.last.iter().any(|it| it.0.server == server && !it.1.sent.is_empty());
        let mut due = self.up.iter().filter(|it| it.1.leads || self.leader.is_none());
        Some(format!("S{} sends no RPC.", due.rfind(|it| !calls(it.0.server))?.0.server))
    }

    /// Reports the exchange that repeats without effect. It prefers an exchange with the lagging server, and then a
    /// rejected request.
    fn exchange(&self) -> Option<String> {
        let is_to_behind = |(step, record): &Recorded<'_>| {
            self.leader.is_some()
                && !record.request.as_ref().is_some_and(Message::is_vote)
                && self.behind.is_some_and(|it| it.0.server == step.peer)
        };
        let replies = self.last.iter().filter(|it| it.0.what == StepKind::Reply);
        let (ScriptStep { server, peer, method, .. }, record) =
            replies.clone().max_by_key(|it| (is_to_behind(it), it.1.is_refused()))?;
        let times = replies
            .filter(|it| (it.0.server, it.0.peer, &it.0.method) == (*server, *peer, method))
            .filter(|it| it.1.is_refused() == record.is_refused())
            .count();
        let [request, reply] =
            [&record.request, &record.reply].map(|it| it.as_ref().map_or("", |it| &it.text));
        let is_handler =
            |it: &&Recorded<'_>| it.0.what == StepKind::Request && it.0.method == *method;
        let handler = self.last.iter().rfind(is_handler).map_or("", |it| &it.1.place);
        let ends = [("The RPC is sent in", &*record.place), ("Its handler is", handler)];
        let ends = ends.iter().filter(|it| !it.1.is_empty());
        Some(format!(
            "This exchange repeats {times} times in the last {} steps:\n  S{server} -> S{peer} {method} {request}\n  \
             S{server} <- S{peer} {reply}{}",
            self.last.len(),
            ends.map(|(words, place)| format!("\n{words} {place}.")).join("")
        ))
    }
}
