//! The history of a run, and the check that it is linearizable.

use std::fmt;

use raft_linearizability::{self as checker, Effect, History, Limit, Model, Outcome};
use raft_support::text_width::cut;
use serde::Deserialize;

/// The maximum number of characters of a value that are shown.
const LONGEST_VALUE: usize = 30;

/// One line of the harness's output. Its `kind` determines which other fields are set.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Event {
    pub(super) kind: Kind,
    pub(super) micros: u64,
    pub(super) clerk: u8,
    pub(super) server: u8,
    pub(super) number: i64,
    pub(super) op: String,
    pub(super) key: String,
    pub(super) value: String,
    pub(super) version: u64,
    pub(super) text: String,
    /// The call stack of a call of `Start`.
    pub(super) place: String,
}

impl Event {
    /// Returns the total length of the event's strings, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.op.len() + self.key.len() + self.value.len() + self.text.len() + self.place.len()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Call,
    /// A call returns. `text` is the error, or `OK`.
    Return,
    /// A clerk's request reaches a server. The reply has the same `number`.
    Request,
    Reply,
    /// A reply reaches its clerk.
    Received,
    Fault,
    /// A server starts. `number` is the size of its snapshot in bytes.
    Boot,
    /// A server is the leader of term `number`.
    Leads,
    /// `Start` assigned the log index `number` to a command.
    Started,
    /// The command at log index `number` is delivered on `applyCh`.
    Applied,
    /// A snapshot is delivered on `applyCh`. `number` is its index, or 0 if that is unknown.
    Snapshot,
    /// A step of the script did not have its intended effect.
    Missed,
    /// The solution implements the feature named in `text`.
    Can,
    /// `text` lists where goroutines are blocked.
    Waiting,
    /// The property named in `op` is violated.
    Broken,
    #[default]
    End,
}

/// The arguments of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Get,
    Put(String),
    Append(String),
    /// The conditional Put of the labs since 2025, with a value and the expected version.
    PutIf(String, u64),
}

/// The results of a call. Without versions, the error is always `OK`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) error: String,
    /// The value and version that a Get returned.
    pub(super) read: Option<Register>,
    has_versions: bool,
}

/// The state of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Register {
    pub(super) value: String,
    /// The version, which stays 0 in a service without versions.
    pub(super) version: u64,
}

/// A call of a clerk. Its times are indexes into the run's events.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) clerk: u8,
    pub(super) key: String,
    pub(super) operation: Operation,
    pub(super) invoked: usize,
    pub(super) returned: Option<(usize, Answer)>,
}

impl Call {
    pub(super) fn end(&self) -> usize {
        self.returned.as_ref().map_or(usize::MAX, |it| it.0)
    }

    pub(super) fn answer(&self) -> Option<&Answer> {
        self.returned.as_ref().map(|it| &it.1)
    }

    pub(super) fn has_returned(&self, error: &str) -> bool {
        self.answer().is_some_and(|it| it.error == error)
    }

    /// Returns the value that the call writes. No other call writes the same value to that key.
    pub(super) fn written(&self) -> Option<&str> {
        match &self.operation {
            Operation::Get => None,
            Operation::Put(value) | Operation::Append(value) | Operation::PutIf(value, _) => {
                Some(value)
            }
        }
    }
}

pub(super) fn can(events: &[Event], feature: &str) -> bool {
    events.iter().any(|it| it.kind == Kind::Can && it.text == feature)
}

/// Returns the calls of a run, in order of invocation.
pub(super) fn calls(events: &[Event]) -> Vec<Call> {
    let (mut calls, has_versions) = (Vec::<Call>::new(), can(events, "versions"));
    for (place, event) in events.iter().enumerate() {
        let (value, version) = (event.value.clone(), event.version);
        if event.kind == Kind::Call {
            let operation = match event.op.as_str() {
                "Get" => Operation::Get,
                "Append" => Operation::Append(value),
                _ if has_versions => Operation::PutIf(value, version),
                _ => Operation::Put(value),
            };
            let key = event.key.clone();
            calls.push(Call { clerk: event.clerk, key, operation, invoked: place, returned: None });
        } else if event.kind == Kind::Return
            && let Some(call) = calls.iter_mut().rfind(|it| it.clerk == event.clerk)
        {
            let read = (call.operation == Operation::Get).then_some(Register { value, version });
            call.returned = Some((place, Answer { error: event.text.clone(), read, has_versions }));
        }
    }
    calls
}

/// The result of the linearizability checker.
pub(super) enum Judgement {
    Linearizable,
    /// Calls whose results cannot all be correct, ordered by return time.
    Conflict(Vec<Call>),
    GaveUp,
}

pub(super) fn judge(calls: &[Call]) -> Judgement {
    let for_checker = |call: &Call| checker::Call {
        client: call.clerk.into(),
        key: call.key.as_str().into(),
        operation: call.operation.clone(),
        invoked: call.invoked as u64,
        outcome: match call.returned.clone() {
            Some((place, answer)) => Outcome::Ok { returned: place as u64, answer },
            None => Outcome::Unknown,
        },
    };
    let history =
        History::new(calls.iter().map(for_checker).collect()).expect("a return follows its call");
    let report = checker::check::<Lab>(&history, Limit::default());
    match checker::conflict::<Lab>(&history, &report) {
        Some(conflict) => {
            let is_in =
                |call: &&Call| conflict.calls.iter().any(|it| it.invoked == call.invoked as u64);
            let mut calls: Vec<_> = calls.iter().filter(is_in).cloned().collect();
            calls.sort_by_key(Call::end);
            Judgement::Conflict(calls)
        }
        None if report.is_linearizable() => Judgement::Linearizable,
        None => Judgement::GaveUp,
    }
}

/// The sequential specification of one key, for all years of the lab. As in the course's `models1/kv.go`, `ErrMaybe`
/// only leaves open whether the version matched. For a Put to a missing key, that model expects `ErrVersion` and the
/// handout `ErrNoKey`, so both are accepted.
struct Lab;

impl Model for Lab {
    type Operation = Operation;
    type Answer = Answer;
    type State = Register;

    fn new(_: &[checker::Call<Operation, Answer>]) -> Lab {
        Lab
    }

    fn initial(&self) -> Register {
        Register::default()
    }

    fn step(
        &self,
        state: &Register,
        operation: &Operation,
        answer: Option<&Answer>,
    ) -> Option<Register> {
        let written = |value: String, version| Some(Register { value, version });
        let same_if = |holds: bool| holds.then(|| state.clone());
        match (operation, answer.map_or("OK", |it| &it.error)) {
            (Operation::Get, "OK") => same_if(answer.is_none_or(|it| {
                it.read.as_ref() == Some(state) && (state.version > 0 || !it.has_versions)
            })),
            (Operation::Get, "ErrNoKey") => same_if(state.version == 0),
            (Operation::Put(value), _) => written(value.clone(), 0),
            (Operation::Append(value), _) => written(state.value.clone() + value, 0),
            (Operation::PutIf(value, version), "OK" | "ErrMaybe") if *version == state.version => {
                written(value.clone(), version.wrapping_add(1))
            }
            (Operation::PutIf(_, version), "ErrVersion" | "ErrMaybe") => {
                same_if(*version != state.version)
            }
            (Operation::PutIf(_, version), "ErrNoKey") => {
                same_if(*version != 0 && state.version == 0)
            }
            _ => None,
        }
    }

    fn effect(&self, operation: &Operation, _: Option<&Answer>) -> Effect {
        if *operation == Operation::Get { Effect::Reads } else { Effect::Builds }
    }

    fn describe(&self, state: &Register) -> String {
        state.to_string()
    }
}

fn quoted(value: &str) -> String {
    // The harness pads values with dots to fill the log.
    format!("{:?}", cut(value.trim_end_matches('.'), LONGEST_VALUE))
}

impl fmt::Display for Register {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.version {
            0 => write!(f, "{}", quoted(&self.value)),
            version => write!(f, "{}, version {version}", quoted(&self.value)),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Get => write!(f, "Get"),
            Operation::Put(value) => write!(f, "Put({})", quoted(value)),
            Operation::Append(value) => write!(f, "Append({})", quoted(value)),
            Operation::PutIf(value, version) => {
                write!(f, "Put({}, version {version})", quoted(value))
            }
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.read, self.error.as_str()) {
            (Some(read), "OK") => read.fmt(f),
            (_, "") => write!(f, "an empty Err"),
            (_, error) => write!(f, "{}", cut(error, LONGEST_VALUE)),
        }
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "C{}'s {}", self.clerk, self.operation)
    }
}

#[cfg(test)]
mod tests {
    use super::{Answer, Call, Judgement, Operation, Register, judge};

    /// Judges calls that follow each other, each with its error and with what it has read.
    fn is_possible(calls: &[(Operation, &str, Option<Register>)]) -> bool {
        let call = |((operation, error, read), invoked): ((_, &str, _), usize)| Call {
            clerk: 0,
            key: "k".to_owned(),
            operation,
            invoked,
            returned: Some((
                invoked + 1,
                Answer { error: error.to_owned(), read, has_versions: true },
            )),
        };
        let calls: Vec<_> = calls.iter().cloned().zip((0..).step_by(2)).map(call).collect();
        matches!(judge(&calls), Judgement::Linearizable)
    }

    fn put(version: u64, error: &str) -> (Operation, &str, Option<Register>) {
        (Operation::PutIf("a".to_owned(), version), error, None)
    }

    fn get(value: &str, version: u64) -> (Operation, &str, Option<Register>) {
        (Operation::Get, "OK", Some(Register { value: value.to_owned(), version }))
    }

    const MISSING: (Operation, &str, Option<Register>) = (Operation::Get, "ErrNoKey", None);

    #[test]
    fn a_put_with_the_present_version_writes_before_it_returns() {
        for error in ["OK", "ErrMaybe"] {
            assert!(is_possible(&[put(0, error), get("a", 1)]));
            assert!(!is_possible(&[put(0, error), MISSING]));
        }
        assert!(!is_possible(&[put(0, "ErrVersion")]));
        assert!(!is_possible(&[put(0, "ErrWrongLeader")]));
    }

    #[test]
    fn a_put_with_an_old_version_writes_nothing() {
        for error in ["ErrVersion", "ErrMaybe"] {
            assert!(is_possible(&[put(0, "OK"), put(0, error), get("a", 1)]));
            assert!(!is_possible(&[put(0, "OK"), put(0, error), get("a", 2)]));
        }
    }

    #[test]
    fn a_missing_key_gives_no_ok() {
        for error in ["ErrNoKey", "ErrVersion", "ErrMaybe"] {
            assert!(is_possible(&[put(1, error), MISSING]));
        }
        assert!(!is_possible(&[put(1, "OK")]));
        assert!(!is_possible(&[get("", 0)]));
    }
}
