//! The page of results: `specs/mutations.md`.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_support::text_width::wrapped;

use super::explanations::Explanations;
use super::mutation::{Mutation, Outcome};

const HEAD: &str = "\
# One-line changes of raft-core

`raftgate mutate --write` writes this page. [cargo-mutants](https://mutants.rs) makes each change that it knows: it
replaces an operator or the body of a function, or deletes a negation or an arm of a `match`. Then the tests of
raft-core run, except for the long runs, which fail at any difference. A test that does not end counts as failed.
The reasons are from [`mutations.toml`](mutations.toml).

| file | changes | fail a test | do not compile | not noticed |
| --- | ---: | ---: | ---: | ---: |
";

/// The beginning of the second part.
const COMPARED: &str = "\n## By the comparison with the model\n";

const HEAD_OF_COMPARED: &str = "
`raftgate mutate --compare --write` writes this part. Each changed core answers a recording of small cases from the
sample of [`raftgate compare`](proof.md#differential-testing). The recorded answers are those of the unchanged core, which the
gate finds equal to the model's. A change in a function that no step, restart or write uses is not tried.

| file | changes | differ | do not compile | not noticed | not tried |
| --- | ---: | ---: | ---: | ---: | ---: |
";

/// Returns the page with a new part about the tests. The other part stays as it is in `old`.
pub(super) fn with_tests(old: &str, mutations: &[Mutation], reasons: &Explanations) -> String {
    let table = table(mutations, &[Outcome::Noticed, Outcome::DoesNotCompile, Outcome::Unnoticed]);
    let compared = old.find(COMPARED).map_or("", |place| &old[place..]);
    format!("{HEAD}{table}\n## Not noticed\n{}{compared}", unnoticed(mutations, reasons))
}

/// Returns the page with a new part about the comparison. `outside` names the functions that were not tried.
pub(super) fn with_comparison(
    old: &str,
    mutations: &[Mutation],
    reasons: &Explanations,
    outside: &BTreeSet<&str>,
) -> String {
    let columns = [Outcome::Noticed, Outcome::DoesNotCompile, Outcome::Unnoticed, Outcome::Outside];
    let (table, tests) = (table(mutations, &columns), old.split(COMPARED).next().unwrap_or(old));
    let outside = outside.iter().map(|name| format!("`{name}`")).join(", ");
    let outside = wrapped(&format!("Not tried: {outside}."), 120);
    let outside = outside.iter().map(|line| line.trim_start()).join("\n");
    let unnoticed = unnoticed(mutations, reasons);
    format!(
        "{tests}{COMPARED}{HEAD_OF_COMPARED}{table}\n{outside}\n\n### The same answers\n{unnoticed}"
    )
}

fn table(mutations: &[Mutation], columns: &[Outcome]) -> String {
    let row = |name: &str, file: Option<&str>| {
        let own = || mutations.iter().filter(|it| file.is_none_or(|file| it.file == file));
        let counts = columns.iter().map(|column| own().filter(|it| it.outcome == *column).count());
        format!("| {name} | {} | {} |\n", own().count(), counts.format(" | "))
    };
    let files: BTreeSet<&str> = mutations.iter().map(|mutation| mutation.file.as_str()).collect();
    let rows = files.into_iter().map(|file| row(&format!("`{file}`"), Some(file)));
    rows.chain([row("all", None)]).collect()
}

fn unnoticed(mutations: &[Mutation], explanations: &Explanations) -> String {
    let unnoticed = mutations.iter().filter(|mutation| mutation.outcome == Outcome::Unnoticed);
    let mut paragraphs = unnoticed.map(|mutation| {
        let Mutation { file, line, change, .. } = mutation;
        let reason = explanations.of(mutation).unwrap_or("**Not explained.**");
        format!("\n`{file}`: `{change}`\n\n```rust\n{line}\n```\n\n{reason}\n")
    });
    paragraphs.join("")
}
