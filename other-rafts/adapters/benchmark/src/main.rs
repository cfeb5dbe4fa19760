//! Hunts for published bugs of Raft, and writes `other-rafts/results/bug-benchmark.md`.

mod fixes;
mod fixes_page;
mod page;
mod results;
mod settings;
mod subjects;
mod trials;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{Parser, ValueEnum};
use itertools::Itertools as _;
use raft_support::shard::Shard;

use fixes::{Fix, Hunts};
use page::{Row, Summary};
use results::Results;
use settings::Settings;
use subjects::Subject;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Hunts for published bugs of Raft, and writes the page of results. The script `run` beside it finds the drivers.
#[derive(Parser)]
struct Arguments {
    /// Try only the bugs and switches whose names have one of these texts, and write no page.
    names: Vec<String>,
    /// Measure and write only this table, and keep the text of the other.
    #[arg(long, value_name = "TABLE")]
    only: Option<Table>,
    #[command(flatten)]
    settings: Settings,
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

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Table {
    /// The published bugs: real versions and switches.
    Bugs,
    /// The recent fixes.
    Fixes,
}

impl Arguments {
    fn wants(&self, table: Table) -> bool {
        self.only.is_none_or(|only| only == table)
    }

    fn names(&self, table: Table, name: &str) -> bool {
        let is_named = self.names.is_empty() || self.names.iter().any(|part| name.contains(part));
        is_named && self.wants(table)
    }
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let (subjects, fixes) = (subjects::all()?, fixes::all()?);
    let results = match &arguments.merge[..] {
        [] => measure(&arguments, &subjects, &fixes)?,
        shards => Results::merge(shards)?,
    };
    arguments.json.as_deref().map_or(Ok(()), |file| results.write(file))?;
    if arguments.names.is_empty() && arguments.shard.is_none() {
        write_page(&arguments, &subjects, &fixes, &results)?;
    }
    Ok(())
}

fn measure(arguments: &Arguments, subjects: &[Subject], fixes: &[Fix]) -> Result<Results> {
    let (settings, shard) = (arguments.settings, arguments.shard.unwrap_or_default());
    let is_named =
        |it: &&Subject| it.bugs.iter().any(|bug| arguments.names(Table::Bugs, &bug.name));
    let subjects = subjects.iter().filter(is_named).collect_vec();
    let switches = fixes.iter().filter_map(|fix| Some((fix.switch.as_ref()?, fix)));
    let switches = switches.filter(|it| arguments.names(Table::Fixes, it.0));
    let switches = switches.unique_by(|it| it.0).collect_vec();
    ensure!(!subjects.is_empty() || !switches.is_empty(), "no bug has such a name");

    let mut results = Results { settings, machines: vec![machine()], ..Results::default() };
    for subject in shard.take(subjects) {
        let outcomes = trials::run(subject, settings).context(subject.driver.clone())?;
        for (bug, outcome) in subject.bugs.iter().zip(outcomes) {
            println!("{}", Row(bug, outcome.clone()).line());
            results.outcomes.insert(bug.name.clone(), outcome);
        }
    }
    let mut hunts = Hunts::new(settings.fix_seeds, Duration::from_secs(settings.without_bug));
    for (switch, fix) in shard.take(switches) {
        let hunted = hunts.run(switch, &fix.flags)?;
        println!("{}", fixes_page::Row(fix, Some(&hunted)).line());
        results.switches.insert(switch.clone(), hunted);
    }
    Ok(results)
}

fn write_page(
    arguments: &Arguments,
    subjects: &[Subject],
    fixes: &[Fix],
    results: &Results,
) -> Result<()> {
    let file = &arguments.page;
    let keeps_something = arguments.only.is_some() || results.settings.hunts_only;
    let former = if keeps_something { read(file)? } else { String::new() };
    let (first, second) = former.split_at(former.find(fixes_page::HEADING).unwrap_or(former.len()));
    let (mut parts, mut unmet) = ([first.to_owned(), second.to_owned()], Vec::new());
    if arguments.wants(Table::Bugs) {
        let rows = rows_of_bugs(subjects, results, first)?;
        parts[0] = page::part(&rows, &results.method_of_bugs());
        unmet.extend(Summary::of(&rows).unmet());
    }
    if arguments.wants(Table::Fixes) {
        let rows = rows_of_fixes(fixes, results)?;
        parts[1] = fixes_page::part(&rows, &results.method_of_fixes());
        unmet.extend(fixes_page::unmet(&rows));
    }
    let text = parts.iter().map(|part| part.trim_end()).join("\n\n");
    std::fs::write(file, format!("{}\n", text.trim_end()))
        .context(format!("cannot write {}", file.display()))?;
    ensure!(
        unmet.is_empty(),
        "the hunt has become worse; this does not hold: {}",
        unmet.join("; ")
    );
    Ok(())
}

fn read(file: &Path) -> Result<String> {
    std::fs::read_to_string(file).context(format!("cannot read {}", file.display()))
}

fn rows_of_bugs<'b>(
    subjects: &'b [Subject],
    results: &Results,
    former: &str,
) -> Result<Vec<Row<'b>>> {
    let row = |bug: &'b subjects::Bug| {
        let name = &bug.name;
        let outcome =
            results.outcomes.get(name).context(format!("the shard with {name} is missing"))?;
        let mut row = Row(bug, outcome.clone());
        if results.settings.hunts_only {
            row.keep_other_methods(former).context(format!("the page has no row for {name}"))?;
        }
        Ok(row)
    };
    subjects.iter().flat_map(|subject| &subject.bugs).map(row).collect()
}

fn rows_of_fixes<'f>(fixes: &'f [Fix], results: &'f Results) -> Result<Vec<fixes_page::Row<'f>>> {
    let hunted = |name: &String| {
        results.switches.get(name).context(format!("the shard with {name} is missing"))
    };
    let row = |fix: &'f Fix| Ok(fixes_page::Row(fix, fix.switch.as_ref().map(hunted).transpose()?));
    fixes.iter().map(row).collect()
}

fn machine() -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let about = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let name = about.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    format!("{cores} cores ({})", name.map_or("unknown", |(_, name)| name.trim()))
}
