//! A run as a Go test that needs only the standard library and the course's packages.

use std::collections::BTreeSet;

use itertools::Itertools as _;

use crate::scene::name;
use crate::script::{Script, Step};
use crate::workshop::IN_TESTS;

/// What a test says beside the harness.
pub(crate) struct TestFile<'t> {
    /// The name of the solution's package.
    pub(crate) package: &'t str,
    pub(crate) polls_votes: bool,
    pub(crate) script: &'t Script,
    /// A comment for each step.
    pub(crate) actions: Vec<&'t str>,
    /// What goes wrong.
    pub(crate) failure: &'t str,
}

impl TestFile<'_> {
    /// Returns the file for a solution with this import path. It has a package of its own, so no name can clash.
    pub(crate) fn text(&self, import: &str) -> String {
        let TestFile { package, polls_votes, script: Script { servers, seed, steps }, .. } = self;
        let parts = IN_TESTS
            .iter()
            .filter_map(|(_, text)| text.split_once("import (\n")?.1.split_once(")\n"));
        let (imports, bodies): (Vec<&str>, String) = parts.unzip();
        let imports =
            imports.iter().flat_map(|it| it.lines()).collect::<BTreeSet<_>>().iter().join("\n");
        let failure = self.failure.lines().next().unwrap_or_default();
        let steps = steps
            .iter()
            .zip(&self.actions)
            .map(|(step, action)| format!("\t\t// {action}\n\t\t{},\n", literal(step)))
            .join("");
        format!(
            "//go:build go1.25

// Written by raftcheck lab. Put it beside raft.go, and run: go test -run TestRaftcheck

package {package}_test

import (
{imports}

\tunderTest \"{import}\"
)

// When the test was written: {failure}
func TestRaftcheck(t *testing.T) {{
\tconst servers, seed = {servers}, {seed}
\tReplay(t, Solution{{Make: underTest.Make, PollsVotes: {polls_votes}}}, servers, seed, []Step{{
{steps}\t}})
}}

// The rest of the file is the same for every run.
{bodies}"
        )
    }
}

fn literal(Step { n, server, what, peer, method, sent_at, nth }: &Step) -> String {
    let call = (!method.is_empty())
        .then(|| format!(", Peer: {peer}, Method: {method:?}, SentAt: {sent_at}"));
    let nth = (*nth > 0).then(|| format!(", Nth: {nth}"));
    format!(
        "{{N: {n}, Server: {server}, Do: {:?}{}{}}}",
        name(what),
        call.unwrap_or_default(),
        nth.unwrap_or_default()
    )
}
