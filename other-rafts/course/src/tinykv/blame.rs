//! Finds the step and the function that have made the wrong change.

use itertools::Itertools as _;
use raft_driver::{Input, Role, RunStep};
use raft_hunt::{Check, Finding, Harm};
use raft_view::obligations::Obligation as O;
use raft_view::properties::Property as P;

use super::record::{Change, Frame, MOST_HEALING, Record, Story};

/// The most callers that are named.
const MOST_CALLERS: usize = 3;

/// The most statements of a helper: a method of `Raft`, or of another type.
const HELPER_LINES: [usize; 2] = [3, 8];

const WRONG_READY: &str = "The run does not single out a function. The mistake may be in nextEnts, unstableEntries or \
    Advance. Or handleSnapshot or handleAppendEntries may have left entries, stabled and applied at odds.";

/// Where to begin.
pub(super) struct Blame {
    /// The place of the first wrong step, if the run has one.
    pub(super) step: Option<usize>,
    /// What is wrong there, if that is not the obligation of the finding.
    pub(super) wrong: Option<String>,
    /// The sentences that name places.
    pub(super) look: String,
}

/// `files` are those of the solution.
pub(super) fn blame(finding: &Finding, story: &Story<'_>, files: &[(String, String)]) -> Blame {
    let blamer = Blamer { story, files };
    let check = &finding.cause.check;
    let last = story.length.checked_sub(1);
    let cause = finding.cause.step.checked_sub(1).min(last);
    let earlier = cause.and_then(|cause| {
        let forgotten =
            || blamer.forgotten_vote(cause).filter(|_| *check == O::OneVotePerTerm.into());
        let misled =
            || blamer.overstated_log(cause).filter(|_| *check == O::VoteNeedsUpToDateLog.into());
        blamer.unsaved(cause).or_else(forgotten).or_else(misled)
    });
    earlier.unwrap_or_else(|| match (check.harm(), cause, story.panic()) {
        (Harm::Halt, _, Some(panic)) => blamer.panic(panic, last),
        (Harm::Stall, ..) | (_, None, _) => blamer.stall(),
        (_, Some(cause), _) => {
            Blame { step: Some(cause), wrong: None, look: blamer.obligation(check, cause) }
        }
    })
}

/// Returns the field of TinyKV's Raft that a check is about. `role` is that of the server after the step.
fn field_of(check: &Check, role: Role) -> &'static str {
    match check {
        Check::Obligation(O::TermNeverFalls) => "Term",
        Check::Obligation(O::OneVotePerTerm | O::VoteNeedsUpToDateLog) if role != Role::Leader => {
            "Vote"
        }
        Check::Obligation(O::OneVotePerTerm | O::VoteNeedsUpToDateLog | O::MajorityElects)
        | Check::Property(P::ElectionSafety | P::LeaderCompleteness) => "State",
        Check::Obligation(O::AcknowledgementIsTrue) => "Match",
        Check::Obligation(
            O::MajorityCommits
            | O::CommitInOwnTerm
            | O::FollowerLearnsCommit
            | O::SnapshotIsCommitted
            | O::AppliesWhatIsCommitted,
        ) => "committed",
        Check::SnapshotHasItsMembers => "Prs",
        _ => "entries",
    }
}

struct Blamer<'b> {
    story: &'b Story<'b>,
    files: &'b [(String, String)],
}

impl Blamer<'_> {
    /// Returns "Look at" for a function of the skeleton.
    fn function(&self, name: &str) -> String {
        let head = format!(" {name}(");
        let place = self.files.iter().find_map(|(file, text)| {
            let line = text.lines().position(|it| it.starts_with("func ") && it.contains(&head))?;
            Some(format!(" ({file}:{})", line + 1))
        });
        format!("Look at {name}{}", place.unwrap_or_default())
    }

    /// Returns the innermost function that decides something. A short helper does what its caller says.
    fn culprit(&self, stack: &[Frame]) -> String {
        let helps = |frame: &&Frame| {
            let file = self.files.iter().find(|it| it.0 == frame.file).map_or("", |it| &it.1);
            let lines = file.lines().collect_vec();
            let head = lines.iter().take(frame.line).rposition(|it| it.starts_with("func "));
            let body =
                lines.iter().skip(head.unwrap_or(0) + 1).take_while(|it| !it.starts_with('}'));
            let code = body.map(|it| it.trim()).filter(|it| it.len() > 1 && !it.starts_with("//"));
            let name = frame.function.to_lowercase();
            let is_short = code.count() <= HELPER_LINES[usize::from(frame.receiver != "Raft")];
            ["send", "sendmsg", "sendmessage"].contains(&&*name)
                || is_short && !name.contains("handle")
        };
        let decides = stack.iter().find(|it| !helps(it)).filter(|it| it.receiver != "RawNode");
        decides.or(stack.first()).map(Frame::to_string).unwrap_or_default()
    }

    fn look_at(&self, Change { field, statement, stack, .. }: &Change) -> String {
        if stack.is_empty() {
            return format!("Look at what sets {field}.");
        }
        // Whoever calls becomeLeader has counted the votes.
        let wins = stack.iter().position(|it| field == "State" && it.function == "becomeLeader");
        match wins.map(|place| &stack[place + 1..]).filter(|it| !it.is_empty()) {
            Some(callers) => format!(
                "Look at {}. becomeLeader is called{}.",
                self.culprit(callers),
                self.way(callers).replace(", called", ",")
            ),
            None => format!(
                "Look at {}. {field} is set by `{statement}`{}.",
                self.culprit(stack),
                self.way(stack)
            ),
        }
    }

    /// Returns the end of a sentence about a place, without naming its culprit again.
    fn way(&self, stack: &[Frame]) -> String {
        match stack {
            [first, callers @ ..] if first.to_string() == self.culprit(stack) => callers
                .first()
                .map_or(" there".to_owned(), |_| format!(" there, called from {}", chain(callers))),
            _ => format!(" in {}", chain(stack)),
        }
    }

    fn restart(&self) -> String {
        format!("{}, and at newLog. They read the storage.", self.function("newRaft"))
    }

    /// Finds a change that was not saved, and that a crash has then undone.
    fn unsaved(&self, cause: usize) -> Option<Blame> {
        let steps = &self.story.steps[..=cause];
        let (crash, server, field) = steps.iter().enumerate().find_map(|(place, (step, _))| {
            let field = self.story.before(place, step.action.server).unsaved.as_ref()?;
            let crashes = matches!(step.action.input, Input::Restart { .. });
            crashes.then_some((place, step.action.server, field))
        })?;
        let own = steps[..crash].iter().enumerate().filter(|it| it.1.0.action.server == server);
        let (first, (_, record)) = own.rev().take_while(|it| it.1.1.unsaved.is_some()).last()?;
        let change = record.change(field);
        let look = match (field.as_str(), change) {
            ("entries", Some(change)) => {
                format!("{} Ready has only the entries after stabled.", self.look_at(change))
            }
            _ => format!("{}, and at HasReady.", self.function("Ready")),
        };
        let wrong = format!(
            "n{server} changes {field}, but no Ready has the change. The crash at step {} undoes it.",
            crash + 1
        );
        Some(Blame { step: Some(first), wrong: Some(wrong), look })
    }

    /// Finds the step after which a server that votes twice does not know of its first vote.
    fn forgotten_vote(&self, cause: usize) -> Option<Blame> {
        let (second, steps) = (self.story.steps[cause].0, self.story.steps[..=cause].iter());
        let (server, term) = (second.action.server, second.after.term);
        let mut own = steps
            .enumerate()
            .filter(|(_, (step, _))| (step.action.server, step.after.term) == (server, term));
        own.find_map(|(place, (step, after))| {
            let before = self.story.before(place, server);
            let (vote, now) = (before.field("Vote")?, after.field("Vote")?);
            let (wrong, look) = if before.field("Term") == after.field("Term") {
                let forgets = vote != "0" && now != vote;
                let change = forgets.then(|| after.changes.iter().find(|it| it.field == "Vote"))?;
                let look = change.map_or_else(|| self.restart(), |it| self.look_at(it));
                (format!("n{server} forgets that it has voted for n{vote} in term {term}."), look)
            } else {
                let omits = step.after.role == Role::Candidate && now != server.to_string();
                let state = after.change("State").or(after.change("Term")).filter(|_| omits)?;
                (format!("n{server} campaigns, but its Vote is {now}."), self.look_at(state))
            };
            Some(Blame { step: Some(place), wrong: Some(wrong), look })
        })
    }

    /// A voter has to believe a request. Finds the step of a candidate that has named more than its log has.
    fn overstated_log(&self, vote: usize) -> Option<Blame> {
        let (place, (sent, _)) = (self.story.origin(vote)?, self.origin(vote)?);
        let RunStep { action, after, .. } = self.story.steps[place].0;
        let number = |name| {
            let mut fields = sent.value.split([' ', '{', '}']);
            fields.find_map(|it| it.strip_prefix(name)?.parse::<u64>().ok())
        };
        let (term, index) = (number("LogTerm:")?, number("Index:")?);
        let last_term = after.log.last().map_or(after.snapshot.term, |it| it.term);
        let last = after.snapshot.index + after.log.len() as u64;
        ((term, index) > (last_term, last)).then(|| Blame {
            step: Some(place),
            wrong: Some(format!(
                "n{} asks for votes with {index}@{term}, but its log ends at {last}@{last_term}.",
                action.server
            )),
            look: format!("Look at {}.", self.culprit(&sent.stack)),
        })
    }

    fn panic(&self, panic: &Change, step: Option<usize>) -> Blame {
        let record = step.map(|it| &self.story.steps[it].1);
        let look = match (panic.field.as_str(), &panic.stack[..]) {
            // Ready only shows what some earlier step has left in the log.
            ("applied-in-order" | "log-has-no-gap", _) => {
                return Blame { step: None, wrong: None, look: WRONG_READY.to_owned() };
            }
            ("snapshot-only-advances", _) => format!("{}.", self.function("handleSnapshot")),
            (_, []) => match record.and_then(|it| it.change("entries")) {
                Some(change) => self.look_at(change),
                None => format!("{}.", self.function("Ready")),
            },
            (_, stack) => {
                // A panic in Ready, or at a retry after a refusal, is the effect of an earlier change.
                let message = step.and_then(|it| self.story.steps[it].0.message.as_ref());
                let fields: &[&str] = if stack.iter().any(|it| it.function.contains("Ready")) {
                    &["committed", "entries"]
                } else if message.is_some_and(|it| it.text.contains("Reject")) {
                    &["Next"]
                } else {
                    &[]
                };
                match fields.iter().find_map(|it| record?.change(it)) {
                    Some(change) => {
                        format!("{} The panic is in {}.", self.look_at(change), chain(stack))
                    }
                    None => {
                        format!("Look at {}. The panic is{}.", self.culprit(stack), self.way(stack))
                    }
                }
            }
        };
        let origin = step.and_then(|it| self.origin(it)).map(|(_, text)| text);
        Blame { step, wrong: None, look: look + &origin.unwrap_or_default() }
    }

    /// Returns the change that has sent the message of a step, and a sentence about it.
    fn origin(&self, arrival: usize) -> Option<(&Change, String)> {
        let (place, message) =
            (self.story.origin(arrival)?, self.story.steps[arrival].0.message.as_ref()?);
        let mut changes = self.story.steps[place].1.changes.iter();
        let change = changes.find(|it| it.value == message.text && !it.stack.is_empty())?;

        Some((change, format!(" The message is from {}.", self.culprit(&change.stack))))
    }

    fn obligation(&self, check: &Check, cause: usize) -> String {
        let (step, record) = &self.story.steps[cause];
        let field = field_of(check, step.after.role);
        let origin = self.origin(cause);
        let text = step.message.as_ref().map_or("", |it| &it.text);
        let change = record.change(field).or(record.change("committed"));
        // A leader has to believe what a follower acknowledges in its term.
        let is_told = |change: &Change| {
            let has = |name, value: &str| {
                text.split([' ', '{', '}']).any(|it| it == format!("{name}:{value}"))
            };
            let is_fresh = has("Term", &step.after.term.to_string()) && !text.contains("Reject");
            change.field.ends_with("Match") && is_fresh && has("Index", &change.value)
        };
        match (change, origin) {
            (Some(change), Some((sent, _))) if is_told(change) => format!(
                "Look at {}, which answers with that Index. The leader believes it in {}.",
                self.culprit(&sent.stack),
                chain(&change.stack)
            ),
            (Some(change), Some((sent, _)))
                if text.starts_with("MsgHeartbeat ") && change.field == "committed" =>
            {
                format!(
                    "Look at {}, and at {}, which takes its Commit. A heartbeat does not show that the logs agree.",
                    self.culprit(&sent.stack),
                    self.culprit(&change.stack)
                )
            }
            (Some(change), origin) => {
                self.look_at(change) + &origin.map(|it| it.1).unwrap_or_default()
            }
            _ if matches!(step.action.input, Input::Restart { .. }) => self.restart(),
            _ => self.handler(record),
        }
    }

    fn handler(&self, record: &Record) -> String {
        let change = record.changes.first().map(|it| &it.stack[..]).filter(|it| !it.is_empty());
        match change.unwrap_or(&record.handler) {
            [] => format!("{}.", self.function("tick")),
            stack => format!("Look at {}.", self.culprit(stack)),
        }
    }

    /// Blames the functions of the exchange that repeats.
    fn stall(&self) -> Blame {
        if self.story.starts[0].field("Prs") == Some("[]") {
            let look = format!(
                "{}: raftstore gives the members only in the ConfState of InitialState.",
                self.function("newRaft")
            );
            return Blame {
                step: None,
                wrong: Some("Prs is empty at the start.".to_owned()),
                look,
            };
        }
        let steps = &self.story.steps;
        let leader = steps.iter().rfind(|it| it.0.action.input == Input::Heartbeat);
        let waits = leader.filter(|it| it.1.field("leadTransferee").is_some_and(|it| it != "0"));
        if let Some((step, _)) = waits {
            return Blame {
                step: None,
                wrong: Some(format!(
                    "n{} sets leadTransferee, and keeps it for ever if no new leader comes.",
                    step.action.server
                )),
                look: format!(
                    "{}: a leader gives a transfer up after an election timeout (thesis, 3.10).",
                    self.function("tick")
                ),
            };
        }
        let round = last_round(self.story);
        let places = round.iter().rev().filter_map(|place| {
            let record = &steps[*place].1;
            record.handler.first().or_else(|| record.changes.first()?.stack.first())
        });
        let places = places.unique_by(|it| &it.function).take(MOST_CALLERS + 1).collect_vec();
        let look = match &places[..] {
            [] => format!("{}.", self.function("tick")),
            [only] => format!("Look at {only}, where the exchange ends."),
            [last, rest @ ..] => format!(
                "Look at {last}, where the exchange ends. Before it come {}.",
                rest.iter().join(", ")
            ),
        };
        Blame { step: None, wrong: None, look }
    }
}

/// Returns the places of the last whole round of an attempt to recover: a timer, and the messages that follow from it.
/// Under a leader, it has only the messages to and from the server that lags most.
pub(super) fn last_round(story: &Story<'_>) -> Vec<usize> {
    let input = |place: usize| &story.steps[place].0.action.input;
    let all = story.length..story.steps.len();
    let timers =
        all.clone().filter(|it| matches!(input(*it), Input::Heartbeat | Input::ElectionTimeout));
    let timers = timers.collect_vec();
    let (first, end) = match timers[..] {
        [.., first, end] if all.len() == MOST_HEALING => (first, end),
        [.., first] => (first, all.end),
        [] => return Vec::new(),
    };
    let server = |place: usize| story.steps[place].0.action.server;
    let round = (first + 1..end).filter(|it| matches!(input(*it), Input::Receive { .. }));
    let others = round.clone().filter(|it| server(*it) != server(first));
    let laggard = others.min_by_key(|it| story.steps[*it].0.after.applied).map(server);
    let concerns = |place: &usize| {
        let is_from =
            matches!(input(*place), Input::Receive { from, .. } if Some(*from) == laggard);
        *input(first) != Input::Heartbeat || is_from || Some(server(*place)) == laggard
    };
    let round = round.filter(concerns).unique_by(|it| story.steps[*it].0.text());
    std::iter::once(first).chain(round).collect()
}

/// Returns a function with its callers, without those that only pass a message on.
fn chain(stack: &[Frame]) -> String {
    let is_shown = |(place, it): &(usize, &Frame)| {
        *place == 0 || !(it.receiver == "RawNode" && ["Step", "Tick"].contains(&&*it.function))
    };
    stack.iter().enumerate().filter(is_shown).map(|it| it.1).take(MOST_CALLERS).join(", from ")
}
