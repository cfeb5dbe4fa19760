//! The page of results: `specs/mutations.md`.

use std::collections::BTreeSet;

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

pub(super) fn page(mutations: &[Mutation], explanations: &Explanations) -> String {
    let files: BTreeSet<&str> = mutations.iter().map(|mutation| mutation.file.as_str()).collect();
    let of_file = |file| mutations.iter().filter(move |mutation| mutation.file == file);
    let mut page = HEAD.to_owned();
    page.extend(files.into_iter().map(|file| row(&format!("`{file}`"), &of_file(file))));
    page.push_str(&row("all", &mutations.iter()));
    page.push_str("\n## Not noticed\n");
    let unnoticed = mutations.iter().filter(|mutation| mutation.outcome == Outcome::Unnoticed);
    page.extend(unnoticed.map(|mutation| {
        let Mutation { file, line, change, .. } = mutation;
        let reason = explanations.of(mutation).unwrap_or("**Not explained.**");
        format!("\n`{file}`: `{change}`\n\n```rust\n{line}\n```\n\n{reason}\n")
    }));
    page
}

fn row<'a>(name: &str, mutations: &(impl Iterator<Item = &'a Mutation> + Clone)) -> String {
    let count = |outcome| mutations.clone().filter(|mutation| mutation.outcome == outcome).count();
    let [noticed, refused, unnoticed] =
        [Outcome::Noticed, Outcome::DoesNotCompile, Outcome::Unnoticed].map(count);
    let all = noticed + refused + unnoticed;
    format!("| {name} | {all} | {noticed} | {refused} | {unnoticed} |\n")
}
