//! Gives the inputs of a run to raft-core, and finds the first step at which the solution does something else.
//!
//! This only explains a run that does damage. Many deviations are harmless by themselves.

mod rule;
mod shadow;

use std::fmt;

use itertools::Itertools as _;
use raft_core::{Entry, Index, Message, Node, NodeId, Payload, Role, TermAt};
use serde::Serialize;

use crate::damage::Damage;
use crate::record::{self, RunRecord, StepRecord};
use crate::script::{ScriptStep, StepKind};
use rule::Rule;
use shadow::natural;

/// The most steps of a healing that are compared.
const MOST_HEALING: usize = 40;

/// A step at which a solution does not do what Figure 2 says.
#[derive(Debug, Serialize)]
pub(crate) struct Deviation {
    /// The step, from 1 on.
    pub(crate) step: usize,
    rule: Rule,
    /// What the server does, and what it should do.
    text: String,
    /// The function that takes the step, if it is known.
    place: String,
}

impl fmt::Display for Deviation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Deviation { step, text, place, .. }, (part, rule)) = (self, self.rule.text());
        write!(
            out,
            "Step {step} is the first that differs from Figure 2: {text}.\nFigure 2, {part}: {rule}."
        )?;
        if place.is_empty() { Ok(()) } else { write!(out, "\nLook at {place}.") }
    }
}

/// Returns the first deviation; none if there is none as far as the solution's names can be understood.
pub(crate) fn first_deviation(played: &RunRecord, damage: Damage) -> Option<Deviation> {
    let servers = played.start.len();
    let boot = |(server, record)| shadow::boot(server, servers, record);
    let mut nodes: Vec<Node> = played.start.iter().enumerate().map(boot).collect::<Option<_>>()?;
    let mut history: Vec<Comparison<'_>> = Vec::new();
    for (number, (step, record)) in (1..=played.folded().count() + MOST_HEALING).zip(&played.steps)
    {
        // A server that is blocked does not say its term.
        let is_blocked = damage == Damage::Deadlock && number == played.steps.len();
        let Some(record) = record.as_ref().filter(|_| !is_blocked) else { continue };
        let (node, accepts) = shadow::after(&nodes[step.server], &nodes[step.peer], step, record)?;
        let before = std::mem::replace(&mut nodes[step.server], node.clone());
        let now = Comparison { number, step, record, before, node, accepts, damage };
        if let Some(deviation) = now.lost(&history).or_else(|| now.deviation()) {
            return Some(deviation);
        }
        history.push(now);
    }
    None
}

/// A step of a solution's server, and of its shadow.
struct Comparison<'c> {
    number: usize,
    step: &'c ScriptStep,
    record: &'c StepRecord,
    before: Node,
    node: Node,
    /// Whether the shadow grants or accepts the request.
    accepts: Option<bool>,
    damage: Damage,
}

/// A rule, and what the server does against it.
type Difference = Option<(Rule, String)>;

impl Comparison<'_> {
    /// Returns the step whose change a crash has undone.
    fn lost(&self, history: &[Comparison<'_>]) -> Option<Deviation> {
        let (rule, text, changes): (_, _, fn(&Node, &Node) -> bool) =
            if self.step.what != StepKind::Crash {
                return None;
            } else if let Some((_, text)) = self.term() {
                (Rule::PersistTerm, text, |a, b| a.current_term != b.current_term)
            } else if let Some((_, text)) = self.vote() {
                (Rule::PersistVote, text, |a, b| {
                    (a.current_term, a.voted_for) != (b.current_term, b.voted_for)
                })
            } else {
                (Rule::PersistLog, self.log()?.1, |a, b| a.log != b.log)
            };
        let cause = history
            .iter()
            .rfind(|it| it.step.server == self.step.server && changes(&it.before, &it.node))?;
        let text = format!(
            "makes a change that is not saved, or not read back. After the crash at step {}, it {text}",
            self.number
        );
        Some(cause.at(rule, &text))
    }

    fn deviation(&self) -> Option<Deviation> {
        let checks = [
            Self::term,
            Self::answer,
            Self::role,
            Self::vote,
            Self::log,
            Self::progress,
            Self::commit,
        ];
        // Logs have no part in two leaders of one term.
        let checks = if self.damage == Damage::TwoLeaders { &checks[..4] } else { &checks[..] };
        let own =
            checks.iter().find_map(|check| check(self)).map(|(rule, text)| self.at(rule, &text));
        own.or_else(|| {
            self.record.sent.iter().find_map(|sent| {
                let (rule, text) = self.request(sent)?;
                Some(Deviation { place: sent.place.clone(), ..self.at(rule, &text) })
            })
        })
    }

    fn at(&self, rule: Rule, text: &str) -> Deviation {
        let place = match (self.step.what, self.record.sent.first()) {
            (StepKind::Start, _) => "Start".to_owned(),
            (StepKind::Crash, _) => "Make".to_owned(),
            (StepKind::Reply, _) => format!("what follows the call in {}", self.record.place),
            (StepKind::Timeout, Some(sent)) => {
                format!("what comes before the call in {}", sent.place)
            }
            _ => self.record.place.clone(),
        };
        Deviation { step: self.number, rule, text: format!("S{} {text}", self.step.server), place }
    }

    /// Doing less than the figure is safe. It explains only why a cluster does not get on.
    fn is_stuck(&self) -> bool {
        self.damage == Damage::NoRecovery
    }

    fn is_stale(&self) -> bool {
        let term = Some(self.before.current_term.0);
        self.record.request.as_ref().is_some_and(|it| natural(it.term) < term)
    }

    fn term(&self) -> Difference {
        let (has, wanted) = (self.record.term, self.node.current_term.0);
        let rule = match self.step.what {
            StepKind::Timeout => Rule::StartElection,
            _ if self.node.current_term > self.before.current_term => Rule::HigherTerm,
            _ => Rule::TermOnlyRises,
        };
        (natural(Some(has)) != Some(wanted))
            .then(|| (rule, format!("is in term {has}, and should be in term {wanted}")))
    }

    fn answer(&self) -> Difference {
        let (request, says) =
            (self.record.request.as_ref()?, self.record.reply.as_ref()?.success? == 1);
        if says == self.accepts? || shadow::is_snapshot(request) || !(says || self.is_stuck()) {
            return None;
        }
        let (term, log) = (self.before.current_term.0, show(self.before.log.entries()));
        let other = self.node.voted_for.filter(|it| *it != shadow::id(self.step.peer));
        Some(match (shadow::is_vote(request), says, other) {
            (true, false, _) => {
                (Rule::GrantVote, format!("refuses a vote that it should grant; its log is {log}"))
            }
            (true, ..) if self.is_stale() => {
                (Rule::StaleCandidate, format!("grants a vote for an older term in term {term}"))
            }
            (true, _, Some(other)) => (
                Rule::OneVote,
                format!("grants its vote, but has voted for {} in this term", server(other)),
            ),
            (true, ..) => (
                Rule::UpToDate,
                format!("grants its vote, but its own log {log} is more up-to-date"),
            ),
            (false, false, _) => {
                (Rule::PrevLog, format!("refuses a request that fits its log {log}"))
            }
            _ if self.is_stale() => {
                (Rule::StaleLeader, format!("accepts a request of an older term in term {term}"))
            }
            _ => (Rule::PrevLog, format!("accepts a request that does not fit its log {log}")),
        })
    }

    fn role(&self) -> Difference {
        let term = self.node.current_term.0;

        let (rule, text) = match (self.record.leads, &self.node.role) {
            (false, _) if self.record.started.is_some() => {
                (Rule::OnlyLeaders, "accepts a command, but does not lead")
            }
            (true, Role::Leader(_)) => return None,
            (true, _) if self.step.what == StepKind::Crash => {
                (Rule::VolatileState, "leads directly after its start")
            }
            (true, _) if self.before.is_leader() => (Rule::HigherTerm, "stays leader"),
            (true, _) if self.is_stale() => (
                Rule::Majority,
                "counts the reply to a request of an older term, and becomes leader",
            ),
            (true, Role::Candidate { .. }) => {
                (Rule::Majority, "becomes leader without the votes of a majority")
            }
            (true, _) => (Rule::Majority, "becomes leader, but is no candidate"),

            (_, Role::Leader(_)) if self.is_stuck() && !self.before.is_leader() => {
                (Rule::Majority, "has the votes of a majority, but does not become leader")
            }
            _ => return None,
        };
        Some((rule, format!("{text} in term {term}")))
    }

    fn vote(&self) -> Difference {
        let (has, wanted) = (self.record.voted_for?, self.node.voted_for?);
        let rule =
            if self.step.what == StepKind::Timeout { Rule::StartElection } else { Rule::KeepVote };
        let text = format!(
            "has the vote {has}, but has voted for {} in term {}",
            server(wanted),
            self.node.current_term.0
        );
        // A vote that is forgotten does no other damage.
        (self.damage == Damage::TwoLeaders && natural(Some(has + 1)) != Some(wanted.0))
            .then_some((rule, text))
    }

    fn log(&self) -> Difference {
        let (has, wanted) = (shadow::entries(self.record.log.as_ref()?), self.node.log.entries());
        let old = self.before.log.entries();
        let rule = match self.step.what {
            StepKind::Request if self.is_stale() => Rule::StaleLeader,
            StepKind::Request if has.starts_with(old) && wanted.starts_with(old) => Rule::Append,
            StepKind::Request | StepKind::Crash => Rule::Conflict,
            _ => return None,
        };
        (has != wanted).then(|| {
            (rule, format!("has the log {}, and should have {}", show(&has), show(wanted)))
        })
    }

    fn progress(&self) -> Difference {
        let Role::Leader(leadership) = &self.node.role else { return None };
        let rule = if self.before.is_leader() { Rule::MatchIndex } else { Rule::ResetMatchIndex };
        self.record.match_index.iter().enumerate().filter(|_| self.record.leads).find_map(
            |(peer, has)| {
                let known = leadership.followers.get(&shadow::id(peer))?.match_index;
                let text = format!(
                    "has matchIndex {has} for S{peer}, but the replies of this term show only {}",
                    known.0
                );
                (natural(Some(*has))? > known.max(self.node.commit_index).0).then_some((rule, text))
            },
        )
    }

    fn commit(&self) -> Difference {
        let (applied, wanted) = (self.record.commands.len() as u64, self.node.commit_index.0);
        let has = natural(self.record.commit).unwrap_or(applied);
        let is_old = matches!(self.node.log.term_at(Index(has)), TermAt::Present(term) if term < self.node.current_term);
        let rule = match self.step.what {
            _ if has <= wanted => {
                return (applied > wanted).then(|| {
                    (Rule::Apply, format!("applies index {applied}, which is not committed"))
                });
            }
            StepKind::Crash => Rule::VolatileState,
            _ if !self.record.leads => Rule::FollowerCommit,
            _ if is_old => Rule::CommitOwnTerm,
            _ => Rule::CommitMajority,
        };
        let (term, log) = (self.node.current_term.0, show(self.node.log.entries()));
        let text = format!(
            "commits index {has} of {log} in term {term}, but its commitIndex should be {wanted}"
        );
        Some((rule, text))
    }

    fn request(&self, sent: &record::Message) -> Difference {
        let (node, log) = (&self.node, &self.node.log);
        let request = shadow::request(sent, node).filter(|it| it.term() == node.current_term)?;
        let (rule, but) = match request {
            Message::RequestVote(it)
                if matches!(node.role, Role::Candidate { .. }) && it.last_log != log.last() =>
            {
                (Rule::LastLog, None)
            }
            Message::AppendEntries(_) if !node.is_leader() => {
                (Rule::OnlyLeaders, Some("it does not lead that term".to_owned()))
            }
            Message::AppendEntries(it)
                if log.term_at(it.prev_log.index) != TermAt::Present(it.prev_log.term)
                    || log.entries_from(it.prev_log.index.next(), it.entries.len())
                        != it.entries =>
            {
                (Rule::SendFromLog, None)
            }
            _ => return None,
        };
        let but = but.unwrap_or_else(|| format!("its log is {}", show(log.entries())));
        Some((rule, format!("sends {} {}, but {but}", sent.method, sent.text)))
    }
}

fn server(id: NodeId) -> String {
    format!("S{}", id.0 - 1)
}

fn show(entries: &[Entry]) -> String {
    let entry = |it: &Entry| match &it.payload {
        Payload::Command(command) => {
            format!("{}@{}", String::from_utf8_lossy(command.as_slice()), it.term.0)
        }
        _ => format!("-@{}", it.term.0),
    };
    format!("[{}]", entries.iter().map(entry).join(" "))
}
