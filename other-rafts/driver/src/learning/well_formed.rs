//! Checks that an answer is well-formed. A bug in a driver must never become a verdict about the Raft.

use crate::interface::driver::DriverError;
use crate::interface::host::{HostOutput, Offers};
use crate::interface::output::Output;
use crate::interface::view::{Entry, SnapshotMembers, View};

/// The highest term or index that a view may have. It keeps all arithmetic on them in range.
const HIGHEST: u64 = 1 << 20;

const COUNT_FROM_1: &str =
    "number servers and log indexes from 1, and omit fields that have no value";

const NO_OP: &str = "a no-op entry has no `command` and adds nothing to `commands`; other entries \
    carry the text from `propose`";

const NAMES: &str = "a name has at most 100 ASCII characters, in words separated by single spaces. \
    No word may begin with # or |, and a job kind must be one word";

/// How far a server has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Age {
    /// It has had no input.
    #[default]
    New,
    /// It has had inputs, and no restart.
    Running,
    /// It has restarted.
    Restarted,
}

impl Age {
    /// Returns the age after one more input.
    pub fn after(self, restarts: bool) -> Age {
        if restarts || self == Age::Restarted { Age::Restarted } else { Age::Running }
    }
}

/// Checks the answer of a server in a cluster of so many, and sorts what has no order.
///
/// # Errors
///
/// If the answer makes no sense.
pub fn normalise(
    output: &mut Output,
    view: &mut View,
    servers: u64,
    age: Age,
) -> Result<(), DriverError> {
    let checks = [
        (check_servers(output, view, servers), COUNT_FROM_1),
        (check_numbers(output, view), COUNT_FROM_1),
        (check_writes(output), "count the writes of each input from 0"),
        (check_entries(view), NO_OP),
        (check_applied(view, age), "`applied` is the index of the last entry that was applied"),
        (
            check_first_start(view, age),
            "omit the placeholder: the first entry in `log` has index 1",
        ),
    ];
    for (checked, advice) in checks {
        checked.map_err(|problem| nonsense(&problem, advice))?;
    }
    output.sent.sort_by_key(|sent| sent.to);
    view.calls.sort_unstable();
    view.calls.dedup();
    let SnapshotMembers { voters, old_voters, learners } = &mut view.snapshot_members;
    voters.iter_mut().chain([old_voters, learners]).for_each(|set| set.sort_unstable());
    for Entry { voters, old_voters, learners, .. } in &mut view.log {
        voters.iter_mut().chain([old_voters, learners]).for_each(|set| set.sort_unstable());
    }
    Ok(())
}

fn nonsense(problem: &str, advice: &str) -> DriverError {
    let problem = format!("invalid response from the driver: {problem}");
    DriverError { problem, request: None, advice: advice.to_owned(), ..DriverError::default() }
}

impl Offers {
    /// Checks that the offers are well-formed.
    ///
    /// # Errors
    ///
    /// If a kind of jobs is not one word, or a time is 0.
    pub fn check(&self) -> Result<(), DriverError> {
        if let Some(kind) = self.jobs.iter().find(|it| !is_name(it) || it.contains(' ')) {
            return Err(nonsense(
                &format!("`jobs` in the handshake has the invalid kind {kind:?}"),
                NAMES,
            ));
        }
        if self.clock.is_some_and(|it| it.election_timeout == 0 || it.recovery == Some(0)) {
            let advice = "`election_timeout` and `recovery` must be at least 1";
            return Err(nonsense("`clock` in the handshake has a time of 0", advice));
        }
        Ok(())
    }
}

impl HostOutput {
    /// Checks that the output is well-formed.
    ///
    /// # Errors
    ///
    /// If a script cannot name a job or an operation, or a timer is due already.
    pub fn check(&self) -> Result<(), DriverError> {
        if let Some(name) = self.jobs.iter().chain(&self.fallible).find(|it| !is_name(it)) {
            return Err(nonsense(
                &format!("a job or an operation has the invalid name {name:?}"),
                NAMES,
            ));
        }
        if self.timer == Some(0) {
            return Err(nonsense("`timer` is 0", "fire each timer that is due before you respond"));
        }
        Ok(())
    }
}

/// Returns whether a table shows a name as it is, and a script reads it back.
fn is_name(name: &str) -> bool {
    let is_word = |word: &str| {
        !word.is_empty()
            && !word.starts_with(['#', '|'])
            && word.bytes().all(|it| it.is_ascii_graphic())
    };
    name.len() <= 100 && name.split(' ').all(is_word)
}

fn check_servers(output: &Output, view: &View, servers: u64) -> Result<(), String> {
    let sets =
        view.log.iter().flat_map(|it| it.voters.iter().chain([&it.old_voters, &it.learners]));
    let mut named = (output.sent.iter().map(|sent| ("`to` of a message", sent.to)))
        .chain(view.voted_for.map(|id| ("`voted_for`", id)))
        .chain(view.leader.map(|id| ("`leader`", id)))
        .chain(view.followers.keys().map(|id| ("`followers`", *id)))
        .chain(sets.flatten().map(|id| ("an entry", *id)));
    if let Some((field, id)) = named.find(|(_, id)| !(1..=servers).contains(id)) {
        return Err(format!("{field} names server {id}, but the servers are 1 to {servers}"));
    }
    Ok(())
}

fn check_numbers(output: &Output, view: &View) -> Result<(), String> {
    let known = view.followers.values().map(|it| ("followers", it.match_index.max(it.next_index)));
    let own = [
        ("term", view.term),
        ("commit", view.commit),
        ("applied", view.applied),
        ("snapshot", view.snapshot.index),
    ];
    if let Some((field, it)) = own.into_iter().chain(known).find(|(_, it)| *it > HIGHEST) {
        return Err(format!("`{field}` contains {it}, but the maximum is {HIGHEST}"));
    }
    let (writes, limit) = (output.writes, u64::from(u8::MAX));
    if writes >= limit {
        return Err(format!("one input has {writes} writes, but must have fewer than {limit}"));
    }
    Ok(())
}

/// A message that seems to leave after the last write would hide that it does not wait for the disk. Without
/// `writes`, no crash comes between writes, and `after_writes` has no effect.
fn check_writes(Output { sent, writes, .. }: &Output) -> Result<(), String> {
    match sent.iter().map(|it| it.after_writes).max() {
        Some(after) if (1..after).contains(writes) => Err(format!(
            "a message has `after_writes` {after}, but its input has `writes` {writes}"
        )),
        _ => Ok(()),
    }
}

/// Finds what a language writes for nothing, in the place of a no-op entry: `""`, `[]`, `"None"`.
fn check_entries(view: &View) -> Result<(), String> {
    for (index, Entry { command, voters, .. }) in (view.snapshot.index + 1..).zip(&view.log) {
        let wrong = match command {
            Some(command) if command.is_empty() => "an empty `command`".to_owned(),
            Some(command)
                if index <= view.applied
                    && !is_command(command)
                    && !view.commands.contains(command) =>
            {
                format!("the command {command:?}, which was never proposed or applied")
            }
            None if voters.as_ref().is_some_and(Vec::is_empty) => {
                "an empty list of `voters`".to_owned()
            }
            _ => continue,
        };
        return Err(format!("the entry at index {index} has {wrong}"));
    }
    if view.commands.iter().any(String::is_empty) {
        return Err("`commands` has an empty command".to_owned());
    }
    Ok(())
}

/// Returns whether a text is the command of some proposal.
fn is_command(text: &str) -> bool {
    matches!(text.as_bytes(), [b'a'..=b'z'])
}

/// After a restart, this is a bug in the Raft: it keeps its state machine, and will apply everything again.
fn check_applied(view: &View, age: Age) -> Result<(), String> {
    if view.applied == 0 && !view.commands.is_empty() && age != Age::Restarted {
        return Err("`commands` has a command, but `applied` is 0 or missing".to_owned());
    }
    Ok(())
}

/// Some Rafts do begin with a real entry. It has their first members, or they count it as committed.
fn check_first_start(view: &View, age: Age) -> Result<(), String> {
    let is_counted = view.commit.max(view.applied) > view.snapshot.index;
    match view.log.first() {
        Some(Entry { voters: None, .. }) if age == Age::New && !is_counted => Err(
            "at its first start, a server has an entry that is not committed, like a placeholder at index 0"
                .to_owned(),
        ),
        _ => Ok(()),
    }
}
