//! A run as a text, in the notation of the tables: written by hand, or stored by a hunt.

pub(crate) mod text;

use std::fmt;
use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::parts::describe;
use raft_driver::{HostInput, Input, Trace};
use raft_support::printable::printable_line;
use raft_support::text_width::cut;

use crate::script::text::{Paragraph, Statement, paragraphs, without_comment};
use crate::target::path::{MOST_SERVERS, Roster};

/// The most steps of a script.
const LONGEST: usize = 2000;

/// The inputs of a run. [`Display`](fmt::Display) writes what [`parse`](Script::parse) reads.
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
    pub(crate) roster: Roster,
    pub(crate) events: Vec<Event>,
}

/// An input of a server, and perhaps a mishap in the middle of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) server: u64,
    pub(crate) trigger: Trigger,
    pub(crate) mishap: Option<Mishap>,
}

/// What goes wrong in the middle of an input.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mishap {
    /// The server crashes after so many writes, and restarts.
    Crash(u64),
    /// The first operation of this name fails.
    Error(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// An input that is about no message.
    Local(Arc<Input>),
    /// A message arrives.
    Arrival(Mention),
    /// The call with this request fails.
    Failure(Mention),
    Host(HostInput),
}

impl Event {
    /// Returns the time that passes in it, in ms, if it is a wait.
    pub(crate) fn wait(&self) -> Option<u64> {
        if let Trigger::Host(HostInput::Wait { ms }) = self.trigger { Some(ms) } else { None }
    }

    /// Returns the operation that it says will fail, if it is such a line of a text.
    fn announced_error(&self) -> Option<&String> {
        let Trigger::Host(HostInput::Error { operation }) = &self.trigger else { return None };
        Some(operation)
    }

    /// Returns the number of its read, if it is one.
    pub(crate) fn read(&self) -> Option<u64> {
        let Trigger::Local(input) = &self.trigger else { return None };
        if let Input::Read { id } = **input { Some(id) } else { None }
    }
}

/// What a script knows of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mention {
    /// The server at the other end.
    pub(crate) peer: u64,
    /// Its words, or their beginning.
    pub(crate) words: Arc<str>,
    /// Which one it is, from 1 on, if different messages between these servers have the same words.
    pub(crate) number: Option<usize>,
    /// Its arrival, unless the script is from a text.
    pub(crate) exactly: Option<Arc<Input>>,
}

/// A line that is not a step.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
#[non_exhaustive]
pub struct ScriptError {
    /// The line, from 1 on.
    pub line: usize,
    /// What is wrong with it.
    pub reason: String,
}

/// The inputs without a value.
const PLAIN: [Input; 7] = [
    Input::ElectionTimeout,
    Input::Heartbeat,
    Input::Restart { writes: None },
    Input::Snapshot,
    Input::CheckQuorum,
    Input::LeaderSilent,
    Input::EndTransfer,
];

/// All actions of a script, for an error.
const ACTIONS: &str = "`election timeout`, `heartbeat`, `<- n2 MESSAGE`, `<- client: COMMAND`, `<- client: read 1`, \
    `<- operator: members 1,2+3`, `CRASH and restart`, `CRASH and restart, keeps 1`, `takes a snapshot`, \
    `hands over to n2`, `ends the transfer`, `check quorum`, `leader silent`, `call to n2 fails: MESSAGE`, \
    `connection to n2 breaks`, `holds: KIND`, `finishes: JOB`, `releases its jobs`, \
    `ERROR in its next step: OPERATION`, `waits 150 ms`";

/// The longest wait of a script, in ms: a day.
const LONGEST_WAIT: u64 = 86_400_000;

const DANGLING_ERROR: &str =
    "`ERROR in its next step` must be followed immediately by a step of the same server";

impl Script {
    /// Reads a script. It may contain tables of runs, with the title before them and the sentences after them. Without a
    /// line `servers N`, the cluster has all servers that take a step, and at least three. With a line
    /// `founders N`, those after the first N start outside the cluster.
    ///
    /// # Errors
    ///
    /// At the first line that is not a step, or if there are only comments.
    pub fn parse(text: &str) -> Result<Script, ScriptError> {
        let mut script = Script { roster: Roster::of_founders(3), events: Vec::new() };
        let (mut servers, mut founders) = (None, None);
        let paragraphs = paragraphs(text);
        let table = paragraphs.iter().position(|it| it.has_table);
        let is_read = |(place, it): &(usize, &Paragraph)| {
            table.is_none_or(|table| !is_prose(it, *place < table))
        };
        let read = paragraphs.iter().enumerate().filter(is_read);
        for Statement { line, text } in read.flat_map(|(_, it)| &it.statements) {
            let wrong = |reason: String| ScriptError { line: *line, reason };
            let counts = [("servers ", &mut servers), ("founders ", &mut founders)];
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
                servers.filter(|it| script.named().chain(founders).any(|id| id > *it))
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
        let servers = servers.unwrap_or_else(|| script.named().chain(founders).fold(3, u64::max));
        script.roster = Roster { servers, founders: founders.unwrap_or(servers) };
        Ok(script)
    }

    /// Returns the script of a check's trace.
    pub fn of_trace(trace: &Trace) -> Script {
        Script::of_actions(trace.bounds.servers, &trace.actions)
    }

    pub(crate) fn of_actions(servers: u64, actions: &[raft_driver::Action]) -> Script {
        let mut script = Script { roster: Roster::of_founders(servers), events: Vec::new() };
        for raft_driver::Action { server, input } in actions {
            let exactly = |peer: &u64, arrival: Input| {
                let (words, exactly) = (Arc::default(), Some(Arc::new(arrival)));
                Mention { peer: *peer, words, number: None, exactly }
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

    /// Returns the number of its steps. A crash or an error in the middle of an input is a step of its own.
    pub fn steps(&self) -> usize {
        self.events.iter().map(|event| 1 + usize::from(event.mishap.is_some())).sum()
    }

    fn read(&mut self, step: &str) -> Result<(), String> {
        let (first, rest) = step.split_once(' ').unwrap_or((step, ""));
        // A message is lost if no step lets it arrive.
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
        if self.events.len() == LONGEST {
            return Err(format!("a script may have at most {LONGEST} steps"));
        }
        let (server, trigger) = (server(name)?, trigger(rest)?);
        let announced = self.events.pop_if(|last| last.announced_error().is_some());
        let event = Event { server, trigger, mishap: None };
        match announced {
            None => self.push(server, event.trigger),
            Some(it) if it.server == server && event.announced_error().is_none() => {
                let mishap = it.announced_error().cloned().map(Mishap::Error);
                self.events.push(Event { mishap, ..event });
            }
            Some(_) => return Err(DANGLING_ERROR.to_owned()),
        }
        let is_unique = self.events.iter().filter_map(Event::read).all_unique();
        is_unique.then_some(()).ok_or_else(|| "each read needs a unique number".to_owned())
    }

    /// Adds a step. A crash that keeps only some writes belongs to the step before it.
    fn push(&mut self, server: u64, trigger: Trigger) {
        let last = self.events.last_mut().filter(|it| it.server == server && it.mishap.is_none());
        match (&trigger, last) {
            (Trigger::Local(input), Some(last))
                if let Input::Restart { writes: Some(writes) } = **input =>
            {
                last.mishap = Some(Mishap::Crash(writes));
            }
            _ => self.events.push(Event { server, trigger, mishap: None }),
        }
    }

    /// Returns the servers that its steps name.
    pub(crate) fn named(&self) -> impl Iterator<Item = u64> {
        self.events.iter().flat_map(|event| {
            let others = match &event.trigger {
                Trigger::Arrival(it) | Trigger::Failure(it) => vec![it.peer],
                Trigger::Host(_) => Vec::new(),
                Trigger::Local(input) => match &**input {
                    Input::Transfer { to } | Input::Fail { to, .. } => vec![*to],
                    Input::ChangeMembers { voters, learners } => [&**voters, learners].concat(),
                    _ => Vec::new(),
                },
            };
            others.into_iter().chain([event.server])
        })
    }
}

/// Returns whether a paragraph beside a table is what a report says about it: a title before it, or sentences after it.
/// One with anything like a step is not, so that no step is skipped for a slip of the pen.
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

/// Returns what follows on a beginning, in small or capital letters.
fn after<'t>(text: &'t str, beginning: &str) -> Option<&'t str> {
    let (head, rest) = text.split_at_checked(beginning.len())?;
    head.eq_ignore_ascii_case(beginning).then_some(rest)
}

/// Returns the number in the first word, if that looks like a server.
fn server_name(step: &str) -> Option<&str> {
    let name = after(step.split(' ').next()?, "n")?;
    name.starts_with(|letter: char| letter.is_ascii_digit()).then_some(name)
}

fn quoted(text: &str) -> String {
    format!("{:?}", printable_line(&cut(text, 60)))
}

fn server(number: &str) -> Result<u64, String> {
    let id = number.parse().ok().filter(|id| (1..=MOST_SERVERS as u64).contains(id));
    id.ok_or_else(|| format!("{} is not a number from 1 to {MOST_SERVERS}", quoted(number)))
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
        Input::broken_connection(server(peer)?)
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

/// Returns the input of the host that an action means, if it begins like one.
fn host_input(text: &str) -> Option<Result<HostInput, String>> {
    let name = |words: &str| after(text, words).map(str::to_owned);
    if let Some(time) = after(text, "waits ") {
        let ms = time.strip_suffix("ms").and_then(|ms| ms.trim().parse().ok());
        let wrong = || format!("{} is not a time from `1 ms` to `{LONGEST_WAIT} ms`", quoted(time));
        let ms = ms.filter(|ms| (1..=LONGEST_WAIT).contains(ms)).ok_or_else(wrong);
        return Some(ms.map(|ms| HostInput::Wait { ms }));
    }
    let named = (name("holds: ").map(|kind| HostInput::Hold { kind }))
        .or_else(|| name("finishes: ").map(|job| HostInput::Finish { job }))
        .or_else(|| {
            name("ERROR in its next step: ").map(|operation| HostInput::Error { operation })
        });
    named.or(text.eq_ignore_ascii_case("releases its jobs").then_some(HostInput::Release)).map(Ok)
}

fn mention(peer: &str, words: &str) -> Result<Mention, String> {
    let numbered = || {
        let (words, number) = words.strip_suffix(')')?.rsplit_once(" (no. ")?;
        Some((words, Some(number.parse().ok()?)))
    };
    let (words, number) = numbered().unwrap_or((words, None));
    Ok(Mention { peer: server(peer)?, words: words.trim().into(), number, exactly: None })
}

impl fmt::Display for Script {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "servers {}", self.roster.servers)?;
        if self.roster.has_joiners() {
            writeln!(out, "founders {}", self.roster.founders)?;
        }
        for Event { server, trigger, mishap } in &self.events {
            if let Some(Mishap::Error(operation)) = mishap {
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
            if let Some(Mishap::Crash(writes)) = mishap {
                let crash = Input::Restart { writes: Some(*writes) };
                writeln!(out, "{}", describe(*server, &crash, None))?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Mention {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.words)?;
        self.number.map_or(Ok(()), |number| write!(out, " (no. {number})"))
    }
}
