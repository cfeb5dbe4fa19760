//! `raftcheck merge`: one result of the shards of a hunt, of `steps` or of a class.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use raft_cli::quantity::count;
use raft_support::printable::{printable, printable_line};
use raft_support::shard::Shard;
use raft_support::text_width::wrap;
use raft_view::checklist::{Case, Skip};
use raft_view::exit_code::Exit;
use serde::Deserialize;

use crate::args::MergeArgs;
use crate::failure::Failure;
use crate::suite::{Part, Suite};

/// The largest file of a shard, in bytes.
const LARGEST: u64 = 256 << 20;

pub(crate) fn run(args: &MergeArgs) -> Result<Exit, Failure> {
    let (mut out, json, junit) = args.junit.open_with(&args.json)?;
    let suite = merge(&args.files)?;
    let mut results = serde_json::json!(suite);
    results["exit_code"] = suite.checklist.exit().code().into();
    let written = json.write(&results).and(junit.write(&suite));
    out.print(&show(&suite));
    written?;
    out.finish()?;
    Ok(suite.checklist.exit())
}

fn read(path: &Path) -> Result<(Shard, Suite), Failure> {
    #[derive(Deserialize)]
    struct Results {
        shard: Part,
    }
    let failed = |source| Failure::Read { path: path.to_owned(), source };
    let text = raft_cli::text::read_at_most(path, LARGEST).map_err(failed)?;
    let other = |reason: String| {
        Failure::unusable(
            path,
            &format!("not a result file written by --shard with --json: {reason}"),
        )
    };
    let results = serde_json::from_str(&text);
    let Results { shard: Part { part, suite } } = results.map_err(|it| other(it.to_string()))?;
    // Only a class can have fewer cases than shards.
    if suite.checklist.cases.is_empty() && suite.command != "lab" {
        return Err(other("the file contains no test cases".to_owned()));
    }
    Ok((part.parse().map_err(other)?, suite))
}

fn merge(files: &[PathBuf]) -> Result<Suite, Failure> {
    let parts: Vec<(Shard, Suite)> = files.iter().map(|file| read(file)).try_collect()?;
    let work = |(shard, suite): &(Shard, Suite)| {
        format!("{} shards of {} {}", shard.count(), suite.command, printable_line(&suite.work))
    };
    let mut seen = BTreeMap::new();
    for (file, part) in files.iter().zip(&parts) {
        let (own, first) = (work(part), work(&parts[0]));
        if own != first {
            let reason = format!(
                "shards of different jobs: this file is one of {own}, but {} is one of {first}",
                files[0].display()
            );
            return Err(Failure::unusable(file, &reason));
        }
        if let Some(other) = seen.insert(part.0.place(), file) {
            let reason =
                format!("duplicate shard {}, which is also in {}", part.0, other.display());
            return Err(Failure::unusable(file, &reason));
        }
    }
    let all = parts[0].0.count();
    let mut suite = parts.into_iter().map(|(_, suite)| suite).reduce(join).unwrap_or_default();
    let missing = (1..=all).filter(|part| !seen.contains_key(&(part - 1))).join(", ");
    if !missing.is_empty() {
        let message = format!("of {all} shards, these are missing: {missing}");
        suite.checklist.cases.push(Case::skipped("shards", Skip::Unfinished, &message));
    }
    Ok(suite)
}

/// Of two cases with one name, the worse counts, and then the shorter report.
fn join(mut all: Suite, other: Suite) -> Suite {
    for case in other.checklist.cases {
        let rank = |it: &Case| (it.exit(), it.rank, it.details.len());
        match all.checklist.cases.iter_mut().find(|it| it.name == case.name) {
            Some(earlier) if rank(&case) < rank(earlier) => *earlier = case,
            Some(_) => {}
            None => all.checklist.cases.push(case),
        }
    }
    for (unit, amount) in other.counts {
        let sum = all.counts.entry(unit).or_default();
        *sum = sum.saturating_add(amount);
    }
    Suite { seconds: all.seconds.max(other.seconds), ..all }
}

fn show(suite: &Suite) -> String {
    let failed = || suite.checklist.cases.iter().filter(|case| case.exit() != Exit::Fine);
    let reports = failed().filter(|case| !case.details.is_empty());
    let mut lines = reports
        .map(|it| format!("{}\n\n{}\n", printable_line(&it.name), printable(it.details.trim_end())))
        .collect_vec();
    let line =
        |case: &Case| wrap(&printable_line(&format!("{}: {}", case.name, case.message)), "    ");
    lines.extend(suite.checklist.cases.iter().filter(|case| case.exit() == Exit::Fine).map(line));
    let counts =
        suite.counts.iter().map(|(unit, amount)| format!("{} {unit}", count(*amount))).join(", ");
    let work = format!("All shards: {counts}. The longest took {:.0} s.", suite.seconds);
    let verdict = match suite.checklist.exit() {
        Exit::Fine => &suite.claim,
        Exit::Violated => "VIOLATED:",
        Exit::Unproven => "UNPROVEN:",
        Exit::Vacuous => "VACUOUS:",
        _ => "INCOMPLETE:",
    };
    lines.extend([&work, verdict].map(|text| wrap(&printable_line(text), "")));
    lines.extend(failed().map(line));
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_with_damage_is_kept_before_a_shorter_one_without() {
        let shard = |rank, details: &str| {
            let mut case =
                Case::checked("vote", Exit::Violated, "").with_details(details.to_owned());
            case.rank = rank;
            Suite { checklist: [case].into_iter().collect(), ..Suite::default() }
        };
        let shards =
            [shard(3, "short"), shard(0, "with damage, and long"), shard(0, "with damage")];
        let all = shards.into_iter().reduce(join).unwrap();
        assert_eq!(all.checklist.cases.iter().map(|it| &it.details).collect_vec(), ["with damage"]);
    }
}
