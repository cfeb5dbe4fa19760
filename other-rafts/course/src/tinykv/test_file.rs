//! A run as a Go test that needs only the standard library and the solution.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_cli::text::printable_line;
use raft_driver::Input;

use super::program::{HOST, Program, Setup};
use super::record::Story;
use crate::build::go_imports::GoHeader;
use crate::shared::part::GoTest;

const REPLAY: &str = include_str!("../../go/tinykv/replay_test.go");

const COMMAND: &str = "go test -run TestRaftcheck";

/// Returns the Go test for a run. The test is in a separate package, so its names cannot clash with the solution's.
/// `failure` describes the failure.
pub(super) fn test(
    program: &Program<'_>,
    setup: &Setup,
    story: &Story<'_>,
    failure: &str,
) -> GoTest {
    let (mut imports, mut bodies) = (BTreeSet::new(), String::new());
    for file in std::iter::once(REPLAY).chain(HOST.iter().map(|it| it.1)) {
        let file = program.fitted(file);
        let mut lines = file.lines().skip_while(|line| *line != "import (").skip(1);
        imports.extend(lines.by_ref().take_while(|line| *line != ")").map(str::to_owned));
        bodies.extend(lines.flat_map(|line| [line, "\n"]));
    }
    let imports = imports.iter().filter(|it| !it.is_empty());
    let imports = imports.sorted_by_key(|it| it.split('"').nth(1)).join("\n");
    let package = program.files.first().map_or("raft", |it| GoHeader::of(&it.1).package);
    let servers = story.starts.len() as u64;
    let members = if setup.founders == 0 { servers } else { setup.founders.min(servers) };
    let region = format!("Servers: {servers}, Members: {members}, Lagging: {}", setup.lagging);
    let step = |place: usize| {
        let (server, call) = (story.steps[place].0.action.server, call(story, place, setup));
        format!("\t\t{{{server}, func(c *cluster, p *peer) {{ {call} }}}},\n")
    };
    let steps = (0..story.length).map(step).join("");
    let failure = printable_line(failure.lines().next().unwrap_or_default());
    let text = format!(
        "//go:build go1.27

// Written by raftcheck lab. Put it beside rawnode.go, and run: {COMMAND}

package {package}_test

import (
{imports}
)

// When the test was written: {failure}
func TestRaftcheck(t *testing.T) {{
\treplay(t, region{{{region}}}, []step{{
{steps}\t}})
}}

// The rest of the file is the same for every run. It stands in for raftstore.
{bodies}"
    );
    GoTest { text, beside: "rawnode.go".to_owned(), command: COMMAND.to_owned() }
}

/// Returns the Go statement that executes a step.
fn call(story: &Story<'_>, place: usize, setup: &Setup) -> String {
    match &story.steps[place].0.action.input {
        Input::Receive { .. } => delivery(story, place).unwrap_or_default(),
        Input::Heartbeat if setup.eager => "p.timeOut(); p.proposeCompaction()".to_owned(),
        Input::ElectionTimeout | Input::Heartbeat => "p.timeOut()".to_owned(),
        Input::Propose { command } => format!("p.propose({command:?})"),
        Input::Restart { .. } => "p.start()".to_owned(),
        Input::Snapshot if setup.snapshots => "p.proposeCompaction()".to_owned(),
        Input::Transfer { to } if setup.transfers => format!("p.transfer({to})"),
        Input::EndTransfer if setup.transfers => "p.endTransfer()".to_owned(),
        Input::ChangeMembers { voters, .. } if setup.members => {
            format!("p.proposeMembers([]uint64{{{}}}, {})", voters.iter().join(", "), setup.hasty)
        }
        _ => String::new(),
    }
}

/// Returns the Go statement that delivers a message. The message is identified by the step that sent it and by its
/// type, so the test still works if a fix changes the message's fields.
fn delivery(story: &Story<'_>, place: usize) -> Option<String> {
    let (origin, message) = (story.origin(place)?, story.steps[place].0.message.as_ref()?);
    let (kind, _) = message.text.split_once(' ')?;
    let sent = story.steps[origin].1.sent.iter();
    let mut alike =
        sent.filter(|(to, text)| *to == message.to && text.split(' ').next() == Some(kind));
    let nth = alike.position(|(_, text)| *text == message.text).unwrap_or(0);
    let kind =
        if kind.starts_with("Msg") { format!("pb.MessageType_{kind}") } else { kind.to_owned() };
    Some(format!("c.deliver(p, {}, {kind}, {nth})", origin + 1))
}
