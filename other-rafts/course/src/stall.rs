//! Explains a cluster that does not recover: the state that is stuck, and the exchange that repeats.

use itertools::Itertools as _;

use crate::change::{Change, one_of, unsure};
use crate::observer::natural;
use crate::record::{Message, Recorded, RunRecord, StepRecord};
use crate::script::{ScriptStep, StepKind};

/// The last steps of a healing, in which an exchange is looked for.
const LAST_STEPS: usize = 200;

/// The end of a healing that has failed.
struct Stall<'r> {
    all: Vec<Recorded<'r>>,
    last: Vec<Recorded<'r>>,
    /// The last step of each server that is not cut off.
    up: Vec<Recorded<'r>>,
    leader: Option<Recorded<'r>>,
    behind: Option<Recorded<'r>>,
    /// A run without faults. It shows the statements that the stall does not reach.
    usual: &'r RunRecord,
}

/// Returns what a healing ends with, and the places that take part in it.
pub(crate) fn stall(played: &RunRecord, usual: &RunRecord) -> (String, Vec<Change>) {
    let recorded = |from: usize| {
        played.steps[from..]
            .iter()
            .filter_map(|(step, record)| Some((step, record.as_ref()?)))
            .collect_vec()
    };
    let (all, mut last) = (recorded(0), recorded(played.folded().count()));
    last.drain(..(last.len() / 2).max(last.len().saturating_sub(LAST_STEPS)));
    let cut_off = played
        .folded()
        .last()
        .filter(|it| matches!(it.what, StepKind::ElectWithout | StepKind::AgreeWithout));
    let up =
        all.iter().rev().filter(|it| cut_off.as_ref().is_none_or(|of| of.server != it.0.server));
    let up = up.unique_by(|it| it.0.server).sorted_by_key(|it| it.0.server).copied().collect_vec();
    let leader = up.iter().filter(|it| it.1.leads).max_by_key(|it| it.1.term).copied();
    let progress = |it: &&Recorded<'_>| {
        (it.1.leads, it.1.term, it.1.commands.len(), it.1.log.as_ref().map(Vec::len))
    };
    let behind = up.iter().min_by_key(progress).copied();
    let stall = Stall { all, last, up, leader, behind, usual };
    let ((silence, mut role), (exchange, ends)) =
        (stall.silence().unwrap_or_default(), stall.exchange());
    let states = format!("The servers stay like this:{}", stall.states());
    if let Some((step, record)) = stall.hasty_candidate() {
        let text = format!(
            "{states}\nS{} begins its next election at a reply, without a timeout.",
            step.server
        );
        return (text, record.places(step, &["term"]));
    }
    // A candidate that gets its votes should win, whoever else is silent.
    let mut replies = stall.last.iter().filter(|it| it.0.what == StepKind::Reply);
    if leader.is_none() && !exchange.is_empty() && !replies.any(|it| it.1.is_refused()) {
        role.clear();
    }
    (
        format!("{states}{silence}{exchange}"),
        if role.is_empty() { ends } else { [role, unsure(ends)].concat() },
    )
}

impl Stall<'_> {
    fn states(&self) -> String {
        let matters = |it: &&Recorded<'_>| {
            self.leader.is_none()
                || [self.leader, self.behind].iter().flatten().any(|of| of.0.server == it.0.server)
        };
        let state = |(step, record): &Recorded<'_>| {
            let fields =
                record.fields.iter().map(|(name, value)| format!("{name}={value}")).join(" ");
            format!("\n  S{}: {fields}", step.server)
        };
        self.up.iter().filter(matters).map(state).join("")
    }

    /// Returns the last statement of a server that has changed one of some things.
    fn last_change(&self, server: usize, things: &[&str]) -> Vec<Change> {
        let mut own = self.all.iter().rev().filter(|it| it.0.server == server);
        Vec::from_iter(own.find_map(|it| {
            things.iter().find_map(|thing| it.1.changes.get(*thing))?.last().cloned()
        }))
    }

    /// A candidate that never waits may depose every leader. Returns its step.
    fn hasty_candidate(&self) -> Option<Recorded<'_>> {
        let hurries = |(step, record): &Recorded<'_>| {
            let mut heard = [&record.request, &record.reply].into_iter().flatten();
            (step.what == StepKind::Reply
                && record.is_refused()
                && record.changes.contains_key("term"))
                && record.sent.iter().any(|it| it.is_vote() && it.term == Some(record.term))
                && heard.all(|it| it.is_vote() && it.term.is_some_and(|it| it < record.term))
        };
        self.last.iter().copied().rfind(hurries)
    }

    /// A timer that has run out in one role may not be started again for the next.
    fn silence(&self) -> Option<(String, Vec<Change>)> {
        let calls =
            |server| self.last.iter().any(|it| it.0.server == server && !it.1.sent.is_empty());
        let silent = self
            .up
            .iter()
            .rfind(|it| (it.1.leads || self.leader.is_none()) && !calls(it.0.server))?
            .0
            .server;
        Some((format!("\nS{silent} makes no call."), self.last_change(silent, &["role", "leads"])))
    }

    /// An exchange without effect is one with the server that is behind, or else one that is refused.
    fn exchange(&self) -> (String, Vec<Change>) {
        let is_to_behind = |(step, record): &Recorded<'_>| {
            self.leader.is_some()
                && !record.request.as_ref().is_some_and(Message::is_vote)
                && self.behind.is_some_and(|it| it.0.server == step.peer)
        };
        let replies = self.last.iter().filter(|it| it.0.what == StepKind::Reply);
        let Some((step, record)) =
            replies.clone().max_by_key(|it| (is_to_behind(it), it.1.is_refused()))
        else {
            let due = self
                .all
                .iter()
                .flat_map(|it| &it.1.sent)
                .max_by_key(|it| self.leader.is_some() != it.is_vote());
            return (String::new(), Change::at(due.map_or("", |it| &it.place)));
        };
        let ScriptStep { server, peer, method, .. } = step;
        let times = replies
            .filter(|it| (it.0.server, it.0.peer, &it.0.method) == (*server, *peer, method))
            .filter(|it| it.1.is_refused() == record.is_refused())
            .count();
        let [request, reply] =
            [&record.request, &record.reply].map(|it| it.as_ref().map_or("", |it| &it.text));
        let text = format!(
            "\nThis exchange repeats, {times} times in the last {} steps:\n  S{server} -> S{peer} {method} {request}\n  \
             S{server} <- S{peer} {reply}",
            self.last.len()
        );
        (text, self.ends(step, record))
    }

    /// Returns the statement by which a leader commits, if a majority has acknowledged the entry of its term in vain.
    fn missed_commit(&self) -> Option<&Change> {
        let (ScriptStep { server, .. }, leader) = self.leader?;
        let (log, last) = (leader.log.as_ref()?, leader.last_index()?);
        // Where its matchIndex is not found, the replies tell.
        let acknowledges = |(step, record): &&Recorded<'_>| {
            (step.what, step.server) == (StepKind::Reply, *server)
                && record.acknowledged() == Some(last)
        };
        let have = match &leader.match_index[..] {
            [] => self.last.iter().filter(acknowledges).unique_by(|it| it.0.peer).count(),
            all => all.iter().enumerate().filter(|it| it.0 != *server && *it.1 == last).count(),
        };
        let is_due = have >= (self.usual.start.len() / 2).max(1)
            && log.last()?.term.cast_signed() == leader.term
            && natural(leader.commit) < last;
        let leading = self.usual.steps.iter().flat_map(|it| &it.1).filter(|it| it.leads && is_due);
        leading.filter_map(|it| it.changes.get("commit")?.last()).next_back()
    }

    /// Returns whether a leader has gone back to its snapshot in vain, for a server whose log ends below that.
    fn needs_snapshot(&self, leader: &StepRecord) -> bool {
        let (start, asked) = (leader.snapshot.index, leader.request.as_ref());
        leader.is_refused()
            && asked.is_some_and(|it| it.entries.is_some() && natural(it.index) == start)
            && self.behind.and_then(|it| it.1.last_index()).is_some_and(|last| last < start)
    }

    /// Returns the ends of an exchange that may be at fault, from the step that takes its reply.
    fn ends(&self, step: &ScriptStep, record: &StepRecord) -> Vec<Change> {
        let ScriptStep { server, peer, method, .. } = step;
        let is_handler = |it: &&Recorded<'_>| {
            (it.0.what, it.0.server, &it.0.method) == (StepKind::Request, *peer, method)
        };
        // Several requests may take turns, of which only one is refused wrongly.
        let refuser = self.last.iter().rfind(|it| match self.leader {
            Some(_) => is_handler(it) && it.1.refuses_what_it_has(),
            None => it.0.what == StepKind::Request && it.1.refuses_a_due_vote(),
        });
        let handler = refuser.or_else(|| self.all.iter().rfind(is_handler));
        let follower = handler.map(|it| it.1);
        let handler = |things| handler.map_or_else(Vec::new, |it| it.1.places(it.0, things));
        let (asked, answer) = (record.request.clone().unwrap_or_default(), &record.reply);
        let last = record.last_index();
        let hint = answer.as_ref().and_then(|it| it.hint).filter(|it| *it > 0);
        let skips_its_snapshot = |it: &StepRecord| {
            let end = it.snapshot.index;
            it.is_refused() && natural(asked.index) < end && natural(hint) == end + 1
        };
        let missed_commit = Vec::from_iter(self.missed_commit().cloned());
        // The goroutine of a call may hand its reply to another one.
        let refusals = self.all.iter().filter(|it| it.0.server == *server && it.1.is_refused());
        let retreat = refusals.filter(|it| it.0.what == StepKind::Reply && it.1.leads);
        let retreat = retreat.filter_map(|it| it.1.changes.get("set next")?.last()).next_back();
        let retreat = retreat.filter(|_| record.is_refused() && !asked.is_vote());
        let caller = retreat.map_or_else(|| record.places(step, &[]), |it| vec![it.clone()]);
        match (self.leader, self.behind) {
            // It does not take the term of a reply.
            _ if answer.as_ref().is_some_and(|it| it.term > Some(record.term)) => {
                record.places(step, &[])
            }
            // It does not take the term of a request.
            (Some(leader), Some((at, it))) if it.term < leader.1.term && at.server == *peer => {
                handler(&[])
            }
            // It knows what is committed, and does not apply it.
            (_, Some((at, it))) if natural(it.commit) > it.commands.len() as u64 => {
                let senders = [at.server, *server].map(|it| self.last_change(it, &["applyCh"]));
                let is_unused = self.all.iter().all(|it| it.1.commands.is_empty());
                let start = Change::at(if is_unused { "what Make does with applyCh" } else { "" });
                senders.into_iter().flatten().chain(start).take(1).collect()
            }
            (Some(_), _) if !missed_commit.is_empty() => missed_commit,
            (None, _) if !record.is_refused() => record.places(step, &[]),
            // It understates its log.
            (None, _)
                if asked.is_vote()
                    && asked.index.is_some()
                    && last > Some(natural(asked.index)) =>
            {
                Change::at(&format!("what comes before the call in {}", asked.place))
            }
            // The others are right to refuse their votes while they wait for the silent one.
            (None, _) if self.silence().is_some_and(|it| !it.1.is_empty()) => Vec::new(),
            // No leader can go back further.
            _ if record.is_refused()
                && asked.index == Some(0)
                && hint <= Some(1)
                && !asked.is_vote() =>
            {
                handler(&["decision"])
            }
            _ if refuser.is_some() => [handler(&["decision"]), unsure(caller)].concat(),
            // It does not send its snapshot, which alone can help.
            _ if self.needs_snapshot(record) => caller,
            // Its hint asks for the request that it has just refused.
            _ if record.is_refused() && hint.is_some_and(|it| Some(it - 1) == asked.index) => {
                [handler(&[]), unsure(caller)].concat()
            }
            // It does not follow a hint.
            _ if record.is_refused() && hint.is_some() && hint <= asked.index => caller,
            _ if follower.is_some_and(skips_its_snapshot) => caller,
            _ if follower.is_some_and(StepRecord::answers_rightly) => caller,
            _ => one_of([handler(&["decision"]), caller].concat()),
        }
    }
}
