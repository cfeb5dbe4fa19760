//! Hunts for published bugs of Raft, and writes `other-rafts/results/bug-benchmark.md`.

mod page;
mod results;
mod subjects;
mod trials;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use itertools::Itertools as _;
use raft_support::shard::Shard;

use page::{Row, Summary};
use results::Results;
use subjects::Subject;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Hunts for published bugs of Raft, and writes the page of results. The script `run` beside it finds the drivers.
#[derive(Parser)]
struct Arguments {
    /// Try only the bugs whose names have one of these texts, and write no page.
    names: Vec<String>,
    /// The number of hunts for each bug.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The number of trials of plain steps for each bug. Each miss takes a minute.
    #[arg(long, default_value_t = 1)]
    plain_seeds: u64,
    /// Try only one of several parts, for example 1/4, and write no page.
    #[arg(long, value_name = "I/N", requires = "json")]
    shard: Option<Shard>,
    /// Write the outcomes to this file.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Try nothing, and write the page from the --json files of all shards.
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["names", "shard"])]
    merge: Vec<PathBuf>,
    /// The page.
    #[arg(long, value_name = "FILE", default_value = "../results/bug-benchmark.md")]
    page: PathBuf,
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let subjects = subjects::all()?;
    let results = match &arguments.merge[..] {
        [] => measure(&arguments, &subjects)?,
        files => Results::merge(files)?,
    };
    arguments.json.as_deref().map_or(Ok(()), |file| results.write(file))?;
    if arguments.names.is_empty() && arguments.shard.is_none() {
        write_page(&arguments.page, &subjects, results)?;
    }
    Ok(())
}

fn measure(arguments: &Arguments, subjects: &[Subject]) -> Result<Results> {
    let Arguments { names, seeds, plain_seeds, shard, .. } = arguments;
    let is_named = |name: &str| names.is_empty() || names.iter().any(|part| name.contains(part));
    let named = subjects.iter().filter(|it| it.bugs.iter().any(|bug| is_named(&bug.name)));
    ensure!(named.clone().count() > 0, "no bug has such a name");
    let mut results =
        Results { seeds: [*seeds, *plain_seeds], machines: vec![machine()], ..Results::default() };
    for subject in shard.unwrap_or_default().take(named) {
        let outcomes =
            trials::run(subject, *seeds, *plain_seeds).context(subject.driver.clone())?;
        for (bug, outcome) in subject.bugs.iter().zip(outcomes) {
            println!("{}", Row(bug, outcome.clone()).line());
            results.outcomes.insert(bug.name.clone(), outcome);
        }
    }
    Ok(results)
}

fn write_page(file: &Path, subjects: &[Subject], results: Results) -> Result<()> {
    let Results { seeds: [seeds, plain_seeds], machines, mut outcomes } = results;
    let mut rows = Vec::new();
    for bug in subjects.iter().flat_map(|subject| &subject.bugs) {
        let outcome = outcomes.remove(&bug.name);
        rows.push(Row(bug, outcome.context(format!("the shard with {} is missing", bug.name))?));
    }
    let shards = if machines.len() > 1 {
        format!("in {} shards, each ", machines.len())
    } else {
        String::new()
    };
    let method = format!(
        "All figures are from one run {shards}on {}. Seeds for each bug: {seeds} for the hunt, {plain_seeds} for plain steps.",
        machines.iter().unique().join(" or ")
    );
    std::fs::write(file, page::page(&rows, &method))
        .context(format!("cannot write {}", file.display()))?;
    let unmet = Summary::of(&rows).unmet();
    ensure!(
        unmet.is_empty(),
        "the hunt has become worse; this does not hold: {}",
        unmet.join("; ")
    );
    Ok(())
}

fn machine() -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let about = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let name = about.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    format!("{cores} cores ({})", name.map_or("unknown", |(_, name)| name.trim()))
}
