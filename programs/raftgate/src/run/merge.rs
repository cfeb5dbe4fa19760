//! `raftgate merge`: the results of several shards as one.

use std::collections::BTreeSet;
use std::path::PathBuf;

use itertools::Itertools as _;
use raft_cli::file_kind::{Kind, mistaken};
use raft_cli::output::Output;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;

use super::plan::Tier;
use super::report;
use super::results::{Results, SCHEMA, Shard, Status};
use crate::failure::Failure;
use crate::files;

/// Merge the results of a sharded run and write a report.
///
/// The exit code is the one that an unsharded `raftgate run` would return.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// The results.json file of every shard
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Report directory; the files of an earlier report are overwritten
    #[arg(long, value_name = "DIR", default_value = "target/raftgate/report")]
    report: PathBuf,
}

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    let mut all = Vec::new();
    for path in &args.files {
        let text = files::read(path)?;
        all.push(parse(&text).map_err(|what| refuse(format!("{}: {what}", path.display())))?);
    }
    let merged = merge(all).map_err(refuse)?;
    report::write(&args.report, &merged)?;
    let mut out = Output::stdout();
    writeln!(out, "{}", wrap(&merged.headline(), ""));
    writeln!(out, "The report is in {}.", args.report.display());
    out.finish()?;
    Ok(merged.verdict.exit())
}

fn refuse(what: String) -> Failure {
    let advice = "pass the results.json of each shard of one run exactly once; nothing was written";
    Failure::input(what, advice)
}

fn parse(text: &str) -> Result<Results, String> {
    if let Some(other) = mistaken(text, Kind::Results) {
        return Err(other);
    }
    let value: serde_json::Value =
        serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))?;
    match value.get("schema").and_then(serde_json::Value::as_u64) {
        Some(SCHEMA) => {}
        Some(other) => {
            return Err(format!("unsupported schema {other}; this raftgate reads schema {SCHEMA}"));
        }
        None => return Err("not a results file: the key `schema` is missing".to_owned()),
    }
    serde_json::from_value(value).map_err(|error| error.to_string())
}

/// Puts the results of all shards of a run together.
fn merge(all: Vec<Results>) -> Result<Results, String> {
    let mut all = all.into_iter();
    let Some(first) = all.next() else { return Err("no results files were given".to_owned()) };
    let Some(shard) = first.shard else {
        return Err("the first file has the results of a whole run, not of a shard".to_owned());
    };
    let (mut merged, mut indexes) = (first, BTreeSet::from([shard.index]));
    for other in all {
        let other_shard = other.shard.ok_or("one of the files has the results of a whole run")?;
        if (other.tier, other_shard.count) != (merged.tier, shard.count) {
            let name = |Shard { index, count }: Shard, tier: Tier| {
                format!("shard {index} of {count} of the {} tier", tier.name())
            };
            let (one, another) = (name(shard, merged.tier), name(other_shard, other.tier));
            return Err(format!("the results are from different runs: {one}, and {another}"));
        }
        if other.key != merged.key {
            return Err(format!(
                "the results are from different runs: shards {} and {} have checked different sources",
                shard.index, other_shard.index
            ));
        }
        if !indexes.insert(other_shard.index) {
            return Err(format!("shard {} was given twice", other_shard.index));
        }
        merged.seconds = merged.seconds.max(other.seconds);
        merged.change = merged.change.or(other.change);
        merged.checks.extend(other.checks);
    }
    let missing = (1..=shard.count).filter(|index| !indexes.contains(index)).join(", ");
    if !missing.is_empty() {
        return Err(format!("shard {missing} of {} is missing", shard.count));
    }
    merged.checks.sort_by(|a, b| a.name.cmp(&b.name));
    merged.verdict = Status::worst(merged.checks.iter().map(|check| check.status));
    merged.exit_code = merged.verdict.exit().code();
    merged.shard = None;
    Ok(merged)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(index: usize, count: usize) -> Results {
        Results {
            schema: SCHEMA,
            tier: Tier::Smoke,
            verdict: Status::Passed,
            exit_code: 0,
            commit: None,
            key: "k".to_owned(),
            shard: Some(Shard { index, count }),
            change: None,
            seconds: 1.0,
            budget_seconds: None,
            checks: Vec::new(),
        }
    }

    #[test]
    fn all_shards_of_a_run_are_a_run() {
        let merged = merge(vec![shard(2, 2), shard(1, 2)]).expect("they belong together");
        assert_eq!(merged.shard, None);
    }

    #[test]
    fn shards_that_do_not_belong_together_are_refused() {
        let other = |change: fn(&mut Results)| {
            let mut other = shard(2, 2);
            change(&mut other);
            merge(vec![shard(1, 2), other]).expect_err("the results are from different runs")
        };
        assert!(other(|r| r.tier = Tier::Nightly).contains("nightly"));
        assert!(other(|r| r.key = "l".to_owned()).contains("different sources"));
        assert!(other(|r| r.shard = None).contains("whole run"));
        assert!(other(|r| r.shard = Some(Shard { index: 1, count: 2 })).contains("twice"));
        assert!(other(|r| r.shard = Some(Shard { index: 2, count: 3 })).contains("of 3"));
        assert!(merge(vec![shard(1, 2)]).expect_err("one is missing").contains("shard 2 of 2"));
    }

    #[test]
    fn other_files_are_no_results() {
        assert!(parse("{").expect_err("no JSON").contains("JSON"));
        assert!(parse("{}").expect_err("no schema").contains("schema"));
        assert!(parse("{\"schema\": 9}").expect_err("another one").contains("schema 9"));
        assert!(parse("{\"schema\": 1}").is_err());
        let written = serde_json::to_string(&shard(1, 2)).expect("plain data");
        assert_eq!(parse(&written).expect("it is one"), shard(1, 2));
    }
}
