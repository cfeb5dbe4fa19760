//! A step to which raft-core and the specification have different answers, for people.

use itertools::Itertools;
use raft_checker::cluster::server_view::describe_server_in_detail;
use raft_support::text_width::WIDTH;
use raft_view::notation::{describe_action, describe_entry, describe_envelope};

use crate::decode;
use crate::value::Value;

/// The operators of the specification that decide a field after an input: inputs, fields, operators.
/// `*` stands for all, and the first row that fits counts: causes come before their effects.
const OPERATORS: &[(&str, &str, &str)] = &[
    ("Crash", "*", "Crash"),
    ("Restart", "*", "Restart Crash"),
    ("*", "unspecified", "Crash"),
    ("TakeSnapshot", "*", "TakeSnapshot"),
    ("ElectionTimeout", "*", "ElectionTimeout StartElection MayCampaign"),
    ("TimeoutNow", "*", "OnTimeoutNow"),
    ("PreVote", "*", "OnPreVote"),
    ("PreVoteReply", "*", "CountPreVote"),
    ("RequestVote", "currentTerm", "AdoptTerm HasLeader"),
    ("RequestVote", "*", "OnRequestVote UpToDate"),
    ("*", "currentTerm votedFor", "AdoptTerm"),
    ("RequestVoteReply", "role votes", "CountVote"),
    ("RequestVoteReply", "resetTimer", "StepDown"),
    ("RequestVoteReply", "*", "BecomeLeader Track"),
    ("AppendEntries InstallSnapshot", "role leader inContact resetTimer", "Follow"),
    ("InstallSnapshot", "*", "Install"),
    ("AppendEntries", "log", "DeleteConflicts AppendNew"),
    ("AppendEntries", "commitIndex", "LearnCommit"),
    ("AppendEntries", "sent", "Stale Conflict Matched"),
    ("*", "commitIndex", "Committable"),
    ("*", "stateMachine applied", "ApplyCommitted"),
    ("Read", "*", "Read"),
    ("*", "reads served refused ackedRound", "ServeReads"),
    ("Heartbeat", "*", "Heartbeat SendNext"),
    ("Propose", "*", "Propose SendNext Replicate"),
    ("ChangeMembers", "*", "ChangeMembers"),
    ("LeaderSilent", "*", "HasLeader"),
    ("QuorumTimeout", "*", "QuorumTimeout"),
    ("Transfer EndTransfer", "*", "HandOver"),
    ("*", "answered", "QuorumTimeout"),
    ("*", "role log", "ContinueChange"),
    ("*", "resetTimer", "StepDown"),
    ("*", "*", "OnMatched OnConflict SendNext Replicate"),
];

/// A server, an input, and two answers. An answer is the next server, with its output.
#[derive(Clone, Debug)]
pub struct StepMismatch {
    before: Value,
    input: Value,
    code: Value,
    spec: Value,
}

impl StepMismatch {
    pub(crate) fn read(it: &Value) -> Option<StepMismatch> {
        let [before, input, code, spec] =
            ["before", "input", "code", "spec"].map(|name| it.get(name).cloned());
        Some(StepMismatch { before: before?, input: input?, code: code?, spec: spec? })
    }

    /// Returns the role, the type of the input or its message, and the fields that differ.
    pub(crate) fn kind(&self) -> (&str, &str, Vec<&str>) {
        let body = self.input.get("message").and_then(|message| message.get("body"));
        let input = body.unwrap_or(&self.input).text("type").unwrap_or_default();
        let answers =
            [Some(&self.code), Some(&self.spec), self.code.get("out"), self.spec.get("out")];
        let names = answers.into_iter().flatten().flat_map(Value::fields).map(|(name, _)| name);
        let differs =
            |name: &&str| *name != "out" && field(&self.code, name) != field(&self.spec, name);
        let role = self.before.text("role").unwrap_or_default();
        (role, input, names.unique().filter(differs).collect())
    }

    /// Shows both answers, and the rules that decide them as the text of `Raft.tla` gives them.
    pub fn show(&self, specification: &str) -> String {
        let (role, input, fields) = self.kind();
        let action = decode::action(&self.input, &self.before);
        let mut text = line("DIFFERENT", &format!("{input} at a {role}: {}", fields.join(", ")));
        text += &line("  server", &answer(&self.before));
        let action = action.map_or_else(|| self.input.to_string(), |it| describe_action(&it));
        text += &line("  input", &action);
        for (side, after) in [("  raft-core", &self.code), ("  Raft.tla", &self.spec)] {
            text += &line(side, &answer(after));
            // The notation leaves out some fields.
            if answer(&self.code) == answer(&self.spec) {
                let values = fields.iter().filter_map(|name| Some((name, field(after, name)?)));
                text.extend(values.map(|(name, value)| line("", &format!("{name} = {value}"))));
            }
        }
        for operator in operators(input, &fields) {
            if let Some((number, comment)) = comment(specification, operator) {
                text += &line("  see", &format!("{operator} (Raft.tla:{number}). {comment}"));
            }
        }
        text
    }
}

fn field<'v>(answer: &'v Value, name: &str) -> Option<&'v Value> {
    answer.get(name).or_else(|| answer.get("out")?.get(name))
}

fn line(label: &str, text: &str) -> String {
    let (first, others) = (format!("{label:13}"), " ".repeat(13));
    let options = textwrap::Options::new(WIDTH).initial_indent(&first).subsequent_indent(&others);
    textwrap::fill(text, options) + "\n"
}

/// Describes a server and its output in the notation of tables, or else as TLA+.
pub(crate) fn answer(it: &Value) -> String {
    in_notation(it).unwrap_or_else(|| it.to_string())
}

fn in_notation(it: &Value) -> Option<String> {
    let out = it.get("out")?;
    let lines: [Vec<String>; 7] = [
        vec![describe_server_in_detail(&decode::shown_server(it)?)],
        out.each("sent", |it| {
            Some(format!("sends {}", describe_envelope(&decode::envelope(it)?)))
        })?,
        out.each("applied", |it| Some(format!("applies {}", describe_entry(&decode::entry(it)?))))?,
        out.each("served", |id| Some(format!("serves read {id}")))?,
        out.each("refused", |id| Some(format!("refuses read {id}")))?,
        Vec::from_iter(out.flag("resetTimer")?.then(|| "resets the election timer".to_owned())),
        Vec::from_iter(out.text("unspecified").map(str::to_owned)),
    ];
    Some(lines.concat().join("\n"))
}

fn operators(input: &str, differing: &[&str]) -> Vec<&'static str> {
    let has = |names: &str, name| names == "*" || names.split(' ').any(|it| it == name);
    let row = OPERATORS.iter().find(|(inputs, fields, _)| {
        has(inputs, input) && differing.iter().any(|field| has(fields, field))
    });
    row.into_iter().flat_map(|(_, _, operators)| operators.split(' ')).collect()
}

/// Returns the line that defines an operator, and the comment above it.
fn comment(specification: &str, operator: &str) -> Option<(usize, String)> {
    let lines = specification.lines().collect_vec();
    let place = lines.iter().position(|line| line.starts_with(&format!("{operator}(")))?;
    let above = lines[..place].iter().rev().skip_while(|line| line.starts_with("RECURSIVE"));
    let comment = above.map_while(|line| line.strip_prefix("\\* ")).collect_vec();
    Some((place + 1, comment.iter().rev().join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cited_operator_has_its_rule_in_the_specification() {
        let specification = include_str!("../../../specs/tla/Raft.tla");
        for operator in OPERATORS.iter().flat_map(|(_, _, operators)| operators.split(' ')) {
            let found = comment(specification, operator);
            assert!(found.is_some_and(|(_, rule)| !rule.is_empty()), "{operator}");
        }
    }
}
