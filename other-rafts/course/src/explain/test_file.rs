//! A run as a Go test that needs only the standard library and the course's packages.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_cli::text::printable_line;

use crate::build::embedded::IN_TESTS;
use crate::run::script::{Script, ScriptStep};
use crate::shared::damage::name;
use crate::shared::stage::Profile;

/// The run-specific contents of a generated test.
pub(crate) struct TestFile<'t> {
    /// The name of the solution's package.
    pub(crate) package: &'t str,
    /// The shell command that runs the test.
    pub(crate) command: &'t str,
    /// The solution's `Make`, as an expression.
    pub(crate) make: &'t str,
    pub(crate) profile: &'t Profile,
    pub(crate) script: &'t Script,
    /// A comment for each step.
    pub(crate) actions: Vec<&'t str>,
    /// The description of the failure.
    pub(crate) failure: &'t str,
}

impl TestFile<'_> {
    /// Returns the Go test for the solution at the path `import`. The test is in a separate package, so its names
    /// cannot clash with the solution's.
    pub(crate) fn text(&self, import: &str) -> String {
        let TestFile { package, command, make, failure, .. } = *self;
        let Profile { polls_votes, unasked, .. } = self.profile;
        let Script { servers, seed, steps } = self.script;
        let steps = steps
            .iter()
            .zip(&self.actions)
            .map(|(step, action)| format!("\t\t// {action}\n\t\t{},\n", literal(step)))
            .join("");
        let body = format!(
            "\tconst servers, seed = {servers}, {seed}
\tReplay(t, Solution{{Make: {make}, PollsVotes: {polls_votes}, Unasked: {unasked}}}, servers, seed, []Step{{
{steps}\t}})"
        );
        Frame { beside: "raft.go", command, package, import, failure }
            .around(&body, IN_TESTS.iter())
    }
}

/// The boilerplate around a generated test, which the Raft lab and the key/value lab share.
pub(crate) struct Frame<'f> {
    /// The solution's file next to which the test must be saved.
    pub(crate) beside: &'f str,
    pub(crate) command: &'f str,
    pub(crate) package: &'f str,
    /// The import path of the package.
    pub(crate) import: &'f str,
    pub(crate) failure: &'f str,
}

impl Frame<'_> {
    /// Returns the test with this body, followed by the files of a harness.
    pub(crate) fn around<'h>(
        &self,
        body: &str,
        harness: impl Iterator<Item = &'h (&'h str, &'h str)>,
    ) -> String {
        let Frame { beside, command, package, import, failure } = self;
        let (imports, bodies) = merged(harness.map(|(_, text)| *text));
        let failure = printable_line(failure.lines().next().unwrap_or_default());
        format!(
            "//go:build go1.27

// Written by raftcheck lab. Put it beside {beside}, and run: {command}

package {package}_test

import (
{imports}

\tunderTest \"{import}\"
)

// When the test was written: {failure}
func TestRaftcheck(t *testing.T) {{
{body}
}}

// The rest of the file is the same for every run.
{bodies}"
        )
    }
}

/// Merges Go files: returns their deduplicated imports, and their remaining lines. The files may have CRLF line
/// endings, depending on the Git checkout.
fn merged<'f>(files: impl Iterator<Item = &'f str>) -> (String, String) {
    let (mut imports, mut bodies) = (BTreeSet::new(), String::new());
    for file in files {
        let mut lines = file.lines().skip_while(|line| *line != "import (").skip(1);
        imports.extend(lines.by_ref().take_while(|line| *line != ")"));
        bodies.extend(lines.flat_map(|line| [line, "\n"]));
    }
    // gofmt sorts imports by path, even if they have an alias.
    (imports.iter().sorted_by_key(|line| line.split('"').nth(1)).join("\n"), bodies)
}

fn literal(ScriptStep { n, server, what, peer, method, sent_at, nth }: &ScriptStep) -> String {
    let call = (!method.is_empty())
        .then(|| format!(", Peer: {peer}, Method: {method:?}, SentAt: {sent_at}"));
    let nth = (*nth > 0).then(|| format!(", Nth: {nth}"));
    let [call, nth] = [call, nth].map(Option::unwrap_or_default);
    format!("{{N: {n}, Server: {server}, Do: {:?}{call}{nth}}}", name(what))
}

#[cfg(test)]
mod tests {
    use super::{IN_TESTS, merged};

    #[test]
    fn a_test_is_the_same_from_a_clone_with_crlf() {
        for (name, text) in IN_TESTS {
            let lf = text.replace('\r', "");
            let [of_lf, of_crlf] =
                [&lf, &lf.replace('\n', "\r\n")].map(|it| merged(std::iter::once(it.as_str())));
            assert!(of_lf == of_crlf && of_lf.1.contains("\nfunc "), "{name}");
        }
    }
}
