//! Scripts: runs as text, written by hand or saved by a hunt.
//!
//! Invariants: a printed script parses to the same steps, and scripts of earlier releases still parse.

mod text;

use std::fmt;
use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::parts::describe;
use raft_driver::{HostInput, Input, Trace};
use raft_support::printable::printable_line;
use raft_support::text_width::cut;

use crate::fuzz_target::{MAX_SERVERS, Topology};
use crate::script::text::{Paragraph, Statement, paragraphs, without_comment};

const MAX_STEPS: usize = 2000;

/// The inputs of a run. [`Display`](fmt::Display) prints them in the format that [`parse`](Script::parse) reads.
///
/// ```
/// let script = raft_hunt::Script::parse("
///     servers 3
///     n1 election timeout
///     ## The beginning of a message is enough.
///     n2 <- n1 vote?
///     n2 CRASH and restart
/// ")?;
/// assert_eq!(script.steps(), 3);
/// # Ok::<(), raft_hunt::ScriptError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    pub(crate) topology: Topology,
    pub(crate) events: Vec<Event>,
}

/// An input to a server, with an optional fault in the middle of handling it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) server: u64,
    pub(crate) trigger: Trigger,
    pub(crate) fault: Option<StepFault>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum StepFault {
    /// The server crashes after this many writes, and restarts.
    Crash(u64),
    /// The step's first I/O operation with this name fails.
    Error(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// An input other than a message, such as a timeout or a client's request.
    Local(Arc<Input>),
    Arrival(MessageRef),
    /// The RPC that sent this request fails.
    Failure(MessageRef),
    Host(HostInput),
}

impl Event {
    /// If this event is a wait, returns its duration in ms.
    pub(crate) fn wait(&self) -> Option<u64> {
        if let Trigger::Host(HostInput::Wait { ms }) = self.trigger { Some(ms) } else { None }
    }

    /// If this is an `ERROR in its next step` line, returns the operation that will fail.
    fn announced_error(&self) -> Option<&String> {
        let Trigger::Host(HostInput::Error { operation }) = &self.trigger else { return None };
        Some(operation)
    }

    /// If this event is a read, returns its id.
    pub(crate) fn read(&self) -> Option<u64> {
        let Trigger::Local(input) = &self.trigger else { return None };
        if let Input::Read { id } = **input { Some(id) } else { None }
    }
}

/// How a script refers to a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MessageRef {
    /// The server at the other end.
    pub(crate) peer: u64,
    /// The message's text, or a prefix of it.
    pub(crate) words: Arc<str>,
    /// Distinguishes different messages with the same text between these servers. Counted from 1.
    pub(crate) number: Option<usize>,
    /// The exact message. `None` if the script was parsed from text.
    pub(crate) exactly: Option<Arc<Input>>,
}

/// An error in parsing a script.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
#[non_exhaustive]
pub struct ScriptError {
    /// The line, counted from 1.
    pub line: usize,
    /// The reason why the line was rejected.
    pub reason: String,
}

/// The inputs without arguments.
const PLAIN: [Input; 7] = [
    Input::ElectionTimeout,
    Input::Heartbeat,
    Input::Restart { writes: None },
    Input::Snapshot,
    Input::CheckQuorum,
    Input::LeaderSilent,
    Input::EndTransfer,
];

/// The list of actions in error messages.
const ACTIONS: &str = "`election timeout`, `heartbeat`, `<- n2 MESSAGE`, `<- client: COMMAND`, `<- client: read 1`, \
    `<- operator: members 1,2+3`, `CRASH and restart`, `CRASH and restart, keeps 1`, `takes a snapshot`, \
    `hands over to n2`, `ends the transfer`, `check quorum`, `leader silent`, `call to n2 fails: MESSAGE`, \
    `connection to n2 breaks`, `holds: KIND`, `finishes: JOB`, `releases its jobs`, \
    `ERROR in its next step: OPERATION`, `waits 150 ms`";

/// The longest wait that a script may contain, in ms: one day.
const MAX_WAIT: u64 = 86_400_000;

const DANGLING_ERROR: &str =
    "`ERROR in its next step` must be followed immediately by a step of the same server";

impl Script {
    /// Parses a script. It may include tables of steps pasted from a report, whose titles and explanations are skipped.
    ///
    /// A line `servers N` sets the cluster size. The default is the highest server id in the script, and at least three.
    /// A line `founders N` makes the first N servers the initial members, and the others start outside the cluster.
    ///
    /// # Errors
    ///
    /// Fails at the first invalid line, or if the text contains only comments.
    pub fn parse(text: &str) -> Result<Script, ScriptError> {
        let mut script = Script { topology: Topology::all_members(3), events: Vec::new() };
        let (mut servers, mut initial) = (None, None);
        let paragraphs = paragraphs(text);
        let table = paragraphs.iter().position(|it| it.has_table);
        let is_read = |(place, it): &(usize, &Paragraph)| {
            table.is_none_or(|table| !is_prose(it, *place < table))
        };
        let read = paragraphs.iter().enumerate().filter(is_read);
        for Statement { line, text } in read.flat_map(|(_, it)| &it.statements) {
            let wrong = |reason: String| ScriptError { line: *line, reason };
            let counts = [("servers ", &mut servers), ("founders ", &mut initial)];
            let counted = counts.into_iter().find_map(|(word, count)| {
                Some((word, count, after(without_comment(text, false), word)?))
            });
            if let Some((word, count, number)) = counted {
                let number = server(number).map_err(wrong)?;
                if let Some(other) = count.replace(number).filter(|other| *other != number) {
                    return Err(wrong(format!(
                        "this conflicts with `{word}{other}` on an earlier line"
                    )));
                }
            } else {
                script.read(text).map_err(wrong)?;
            }
            if let Some(servers) =
                servers.filter(|it| script.named().chain(initial).any(|id| id > *it))
            {
                return Err(wrong(format!("the cluster has only {servers} servers")));
            }
        }
        let at_end =
            |reason: &str| ScriptError { line: text.lines().count(), reason: reason.into() };
        if script.events.is_empty() && servers.is_none() && !text.trim().is_empty() {
            return Err(at_end("the script has no steps"));
        }
        if script.events.last().and_then(Event::announced_error).is_some() {
            return Err(at_end(DANGLING_ERROR));
        }
        let servers = servers.unwrap_or_else(|| script.named().chain(initial).fold(3, u64::max));
        script.topology = Topology { servers, initial: initial.unwrap_or(servers) };
        Ok(script)
    }

    /// Converts a counterexample of the model checker to a script.
    pub fn of_trace(trace: &Trace) -> Script {
        Script::of_actions(trace.bounds.servers, &trace.actions)
    }

    pub(crate) fn of_actions(servers: u64, actions: &[raft_driver::Action]) -> Script {
        let mut script = Script { topology: Topology::all_members(servers), events: Vec::new() };
        for raft_driver::Action { server, input } in actions {
            let exactly = |peer: &u64, arrival: Input| {
                let (words, exactly) = (Arc::default(), Some(Arc::new(arrival)));
                MessageRef { peer: *peer, words, number: None, exactly }
            };
            let trigger = match input {
                Input::Receive { from, .. } => Trigger::Arrival(exactly(from, input.clone())),
                Input::Fail { to, message } => {
                    let (from, message) = (*server, message.clone());
                    Trigger::Failure(exactly(to, Input::Receive { from, message, answers: None }))
                }
                _ => Trigger::Local(Arc::new(input.clone())),
            };
            script.push(*server, trigger);
        }
        script
    }

    /// Returns the number of steps. A crash or an I/O error in the middle of an input counts as an extra step.
    pub fn steps(&self) -> usize {
        self.events.iter().map(|event| 1 + usize::from(event.fault.is_some())).sum()
    }

    fn read(&mut self, step: &str) -> Result<(), String> {
        let (first, rest) = step.split_once(' ').unwrap_or((step, ""));
        // Skip the `lost` rows of a pasted table: any message that the script does not deliver is lost anyway.
        if first == "lost" {
            return Ok(());
        }
        if first == "repeated" {
            return Err(format!(
                "{} is not an action: to duplicate a message, deliver it again. A server's actions are {ACTIONS}",
                quoted(step)
            ));
        }
        let Some(name) = server_name(step) else {
            return Err(format!(
                "a step must begin with its server, as in `n1 election timeout`; found {}",
                quoted(step)
            ));
        };
        if self.events.len() == MAX_STEPS {
            return Err(format!("a script may have at most {MAX_STEPS} steps"));
        }
        let (server, trigger) = (server(name)?, trigger(rest)?);
        let announced = self.events.pop_if(|last| last.announced_error().is_some());
        let event = Event { server, trigger, fault: None };
        match announced {
            None => self.push(server, event.trigger),
            Some(it) if it.server == server && event.announced_error().is_none() => {
                let fault = it.announced_error().cloned().map(StepFault::Error);
                self.events.push(Event { fault, ..event });
            }
            Some(_) => return Err(DANGLING_ERROR.to_owned()),
        }
        let is_unique = self.events.iter().filter_map(Event::read).all_unique();
        is_unique.ok_or_else(|| "each read needs a unique number".to_owned())
    }

    /// Adds a step. A crash that keeps only some writes is instead attached as a fault to the step that it interrupts.
    fn push(&mut self, server: u64, trigger: Trigger) {
        let last = self.events.last_mut().filter(|it| it.server == server && it.fault.is_none());
        match (&trigger, last) {
            (Trigger::Local(input), Some(last))
                if let Input::Restart { writes: Some(writes) } = **input =>
            {
                last.fault = Some(StepFault::Crash(writes));
            }
            _ => self.events.push(Event { server, trigger, fault: None }),
        }
    }

    /// Returns the id of every server that the script's steps mention.
    pub(crate) fn named(&self) -> impl Iterator<Item = u64> {
        self.events.iter().flat_map(|event| {
            let others = match &event.trigger {
                Trigger::Arrival(it) | Trigger::Failure(it) => vec![it.peer],
                Trigger::Host(_) => Vec::new(),
                Trigger::Local(input) => match &**input {
                    Input::Transfer { to } | Input::Disconnect { peer: to } => vec![*to],
                    Input::ChangeMembers { voters, learners } => [&**voters, learners].concat(),
                    _ => Vec::new(),
                },
            };
            others.into_iter().chain([event.server])
        })
    }
}

/// Returns whether a paragraph is a report's commentary around a table. A paragraph with anything resembling a step does
/// not count as commentary, so that a typo causes an error rather than a silently skipped step.
fn is_prose(paragraph: &Paragraph, is_before_table: bool) -> bool {
    let mut lines = paragraph.statements.iter().map(|it| it.text.as_str());
    let is_like_step = |text: &str| {
        let rest = text.split_once(' ').map_or("", |(_, rest)| rest);
        text.contains("<-") || [text, rest].into_iter().any(|it| trigger(it).is_ok())
    };
    let (Some(first), Some(last)) = (lines.clone().next(), lines.clone().next_back()) else {
        return false;
    };
    !paragraph.has_table
        && (is_before_table || last.ends_with('.'))
        && server_name(first).is_none()
        && after(first, "servers").or(after(first, "founders")).is_none()
        && !lines.any(is_like_step)
}

/// Strips a prefix, ignoring ASCII case.
fn after<'t>(text: &'t str, beginning: &str) -> Option<&'t str> {
    let (head, rest) = text.split_at_checked(beginning.len())?;
    head.eq_ignore_ascii_case(beginning).then_some(rest)
}

/// If the first word looks like a server name, such as `n2`, returns the part after the `n`.
fn server_name(step: &str) -> Option<&str> {
    let name = after(step.split(' ').next()?, "n")?;
    name.starts_with(|it: char| it.is_ascii_digit()).then_some(name)
}

fn quoted(text: &str) -> String {
    format!("{:?}", printable_line(&cut(text, 60)))
}

fn server(number: &str) -> Result<u64, String> {
    let id = number.parse().ok().filter(|id| (1..=MAX_SERVERS as u64).contains(id));
    id.ok_or_else(|| format!("{} is not a number from 1 to {MAX_SERVERS}", quoted(number)))
}

fn trigger(text: &str) -> Result<Trigger, String> {
    let number = |text: &str| text.parse().map_err(|_| format!("{} is not a number", quoted(text)));
    let text = without_comment(text, after(text, "<- n").or(after(text, "call ")).is_some());
    let between = |before: &str, end: &str| after(text, before)?.split_once(end);
    let input = if let Some(rest) = after(text, "<- n") {
        let (peer, words) = rest.split_once(' ').unwrap_or((rest, ""));
        return mention(peer, words).map(Trigger::Arrival);
    } else if let Some(input) = host_input(text) {
        return input.map(Trigger::Host);
    } else if let Some((peer, words)) = between("call to n", " fails") {
        return mention(peer, words.trim_start_matches(':')).map(Trigger::Failure);
    } else if let Some((peer, "")) = between("connection to n", " breaks") {
        Input::Disconnect { peer: server(peer)? }
    } else if after(text, "<- client: read") == Some("") {
        return Err("a read needs a number, as in `n1 <- client: read 1`".to_owned());
    } else if let Some(id) = after(text, "<- client: read ") {
        Input::Read { id: number(id)? }
    } else if let Some(command) = after(text, "<- client: ") {
        Input::Propose { command: command.to_owned() }
    } else if let Some(members) = after(text, "<- operator: members ") {
        let ids = |list: &str| {
            list.split(',').filter(|it| !it.is_empty()).map(|it| server(it.trim())).try_collect()
        };
        let (voters, learners) = members.split_once('+').unwrap_or((members, ""));
        Input::ChangeMembers { voters: ids(voters)?, learners: ids(learners)? }
    } else if let Some(to) = after(text, "hands over to n") {
        Input::Transfer { to: server(to)? }
    } else if let Some(rest) = after(text, "CRASH and restart, keeps ") {
        Input::Restart { writes: Some(number(rest.split(' ').next().unwrap_or_default())?) }
    } else {
        let begins = |input: &Input| {
            let words = describe(1, input, None).to_lowercase();
            !text.is_empty() && words["n1 ".len()..].starts_with(&text.to_lowercase())
        };
        let unknown =
            || format!("{} is not an action. A server's actions are {ACTIONS}", quoted(text));
        PLAIN.into_iter().filter(begins).exactly_one().map_err(|_| unknown())?
    };
    Ok(Trigger::Local(Arc::new(input)))
}

/// Parses an action about jobs, I/O errors or time. Returns `None` for other actions.
fn host_input(text: &str) -> Option<Result<HostInput, String>> {
    let name = |words: &str| after(text, words).map(str::to_owned);
    if let Some(time) = after(text, "waits ") {
        let ms = time.strip_suffix("ms").and_then(|ms| ms.trim().parse().ok());
        let wrong = || format!("{} is not a time from `1 ms` to `{MAX_WAIT} ms`", quoted(time));
        let ms = ms.filter(|ms| (1..=MAX_WAIT).contains(ms)).ok_or_else(wrong);
        return Some(ms.map(|ms| HostInput::Wait { ms }));
    }
    let named = (name("holds: ").map(|kind| HostInput::Hold { kind }))
        .or_else(|| name("finishes: ").map(|job| HostInput::Finish { job }))
        .or_else(|| {
            name("ERROR in its next step: ").map(|operation| HostInput::Error { operation })
        });
    named.or(text.eq_ignore_ascii_case("releases its jobs").then_some(HostInput::Release)).map(Ok)
}

fn mention(peer: &str, words: &str) -> Result<MessageRef, String> {
    let numbered = || {
        let (words, number) = words.strip_suffix(')')?.rsplit_once(" (no. ")?;
        Some((words, Some(number.parse().ok()?)))
    };
    let (words, number) = numbered().unwrap_or((words, None));
    Ok(MessageRef { peer: server(peer)?, words: words.trim().into(), number, exactly: None })
}

impl fmt::Display for Script {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "servers {}", self.topology.servers)?;
        if self.topology.has_new_members() {
            writeln!(out, "founders {}", self.topology.initial)?;
        }
        for Event { server, trigger, fault } in &self.events {
            if let Some(StepFault::Error(operation)) = fault {
                writeln!(out, "n{server} {}", HostInput::Error { operation: operation.clone() })?;
            }
            match trigger {
                Trigger::Host(input) => writeln!(out, "n{server} {input}")?,
                Trigger::Local(input) => writeln!(out, "{}", describe(*server, input, None))?,
                Trigger::Arrival(it) => writeln!(out, "n{server} <- n{} {it}", it.peer)?,
                Trigger::Failure(it) => {
                    writeln!(out, "n{server} call to n{} fails: {it}", it.peer)?;
                }
            }
            if let Some(StepFault::Crash(writes)) = fault {
                let crash = Input::Restart { writes: Some(*writes) };
                writeln!(out, "{}", describe(*server, &crash, None))?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for MessageRef {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.words)?;
        self.number.map_or(Ok(()), |number| write!(out, " (no. {number})"))
    }
}
