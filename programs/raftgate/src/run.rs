//! `raftgate run`: the checks of a tier, before a push, before a merge, every night.

mod affected;
mod cache;
mod changed;
mod content_key;
mod counterexample;
mod crates;
mod findings;
mod job;
mod junit;
mod markdown;
mod merge;
mod page;
mod plan;
mod programs;
mod report;
mod results;
mod runner;
#[cfg(test)]
mod schema;
mod seed;

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use raft_cli::cargo::{cargo, executable};
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_support::process::output;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;

use self::affected::LocalChange;
use self::cache::Cache;
use self::content_key::FileKeys;
use self::plan::{Check, Plan, Tier};
use self::programs::{PROGRAMS, Programs};
use self::results::{Change, Results, SCHEMA, Shard, Status};
use self::runner::{Planned, Runner};
use crate::failure::Failure;
use crate::repository::{CORE, PLAN, root, target};
pub(crate) use merge::{Args as MergeArgs, run as merge};
pub(crate) use programs::is_current;

/// Run one tier of checks and write a report.
///
/// A check is skipped if it passed before and its inputs are unchanged, ignoring comments and formatting in Rust
/// sources.
///
/// Exits with 0 if every check passed, otherwise with the first that applies: 70 internal error; 2 a check cannot run;
/// 1 a property is violated or a test fails; 3 the server diverges from the model; 6 a budget ran out; 5 something was
/// not exercised; 4 a result differs from the baseline.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// Tier of checks to run
    #[arg(long, value_enum, value_name = "TIER", default_value = "smoke")]
    tier: Tier,
    /// List the Raft rules changed since this commit, and test their mutants first. Except in the quick tier, also
    /// report changed lines of raft-core where a mutation survives the tests. The merge tier runs only the checks and
    /// tests that the change can affect, and adds the nightly checks for the changed directories
    #[arg(long, value_name = "COMMIT")]
    since: Option<String>,
    /// Seed for the randomized checks [default: 0; a new one in the tier explore]
    #[arg(long, value_name = "N")]
    seed: Option<u32>,
    /// Also run checks that passed before, or that the change since --since cannot affect
    #[arg(long)]
    no_cache: bool,
    /// Run only shard I of N
    #[arg(long, value_name = "I/N", value_parser = shard)]
    shard: Option<Shard>,
    /// Report directory; the files of an earlier report are overwritten
    #[arg(long, value_name = "DIR", default_value = "target/raftgate/report")]
    report: PathBuf,
    /// Use the prebuilt binaries in this directory [default: build them]. A check whose binary is older than its
    /// sources is not run and does not count as passed
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// The programs were built for this run
    #[arg(long, hide = true, requires = "programs")]
    built: bool,
    /// Show which checks would run and why, without running them
    #[arg(long)]
    list: bool,
}

fn shard(text: &str) -> Result<Shard, String> {
    let shard: raft_support::shard::Shard = text.parse()?;
    Ok(Shard { index: shard.place() + 1, count: shard.count() })
}

/// The name of the check that tries the mutants of changed rules.
const CHANGED_RULES: &str = "mutants of the changed rules";

/// The time that the mutants of changed rules may take.
const CHANGED_RULES_BUDGET: Duration = Duration::from_mins(8);

/// The name of the check that puts mistakes into the changed lines of raft-core.
const CHANGED_LINES: &str = "mistakes in the changed lines";

/// The time that it may take, with the installation of cargo-mutants.
const CHANGED_LINES_BUDGET: Duration = Duration::from_mins(15);

const UNAFFECTED: &str = "Not run, because the change cannot affect them";

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    let began = Instant::now();
    let root = root()?;
    let plan = Plan::read(&root)?;
    let change = args.since.as_ref().map(|since| changed::since(&root, since)).transpose()?;
    let state = target(&root).join("raftgate");
    let cache = Cache::new(state.join("passed"));
    let explores = args.tier == Tier::Explore;
    let seed = args.seed.unwrap_or_else(|| if explores { rand::random() } else { 0 });
    let Selection { planned, unaffected, key } =
        select(args, &plan, &root, &cache, change.as_ref(), seed)?;
    let mut out = Output::stdout();
    if args.list {
        print_list(&mut out, &planned);
        print_names(&mut out, UNAFFECTED, &unaffected);
        out.finish()?;
        return Ok(Exit::Fine);
    }
    // The quick tier builds what it needs by itself, which is far less than these programs.
    let is_built_by_cargo = |check: &Check| args.tier == Tier::Quick && check.command[0] == "cargo";
    let needs_programs =
        planned.iter().any(|it| it.passed.is_none() && !is_built_by_cargo(&it.check));
    let folder = match &args.programs {
        Some(folder) => root.join(folder),
        None if needs_programs => return Err(run_as_built(&root)),
        None => PathBuf::new(),
    };
    if let Some(change) = &change {
        print_change(&mut out, change);
    }
    if explores {
        writeln!(out, "Random seed: {seed}. Reproduce this run with `--seed {seed}`.\n");
    }
    let deadline = plan.budget(args.tier).map(|budget| Instant::now() + budget);
    let interrupt = Interrupt::listen();
    let programs = Programs { folder, were_built: args.built };
    let runner = Runner { root: root.clone(), plan: &plan, programs, state, deadline, interrupt };
    let checks = runner.decide_all(&planned, &cache, &mut out)?;
    let verdict = Status::worst(checks.iter().map(|check| check.status));
    let results = Results {
        schema: SCHEMA,
        tier: args.tier,
        verdict,
        exit_code: verdict.exit().code(),
        commit: changed::commit(&root),
        key,
        shard: args.shard,
        change,
        seconds: began.elapsed().as_secs_f64(),
        budget_seconds: plan.budget(args.tier).map(|budget| budget.as_secs_f64()),
        checks,
    };
    report::write(&root.join(&args.report), &results)?;
    writeln!(out);
    print_names(&mut out, UNAFFECTED, &unaffected);
    if args.tier == Tier::Merge && args.shard.is_none() {
        print_left_out(&mut out, &plan, &results);
    }
    if explores {
        let stored = findings::store(&root, &results.checks, seed)?;
        print_names(&mut out, &format!("Added to {PLAN}; commit each with its fix"), &stored);
    }
    writeln!(out, "The report is in {}.", args.report.display());
    writeln!(out, "{}", wrap(&results.headline(), ""));
    out.finish()?;
    Ok(verdict.exit())
}

/// Builds the programs, and goes on as the program that was built: this one may be of older sources.
/// Returns only if that fails. Builds with the profile of the tests: after a change, that takes seconds,
/// and the release profile minutes.
fn run_as_built(root: &Path) -> Failure {
    let advice = "see cargo's output above; nothing was checked";
    let failed = |what: String| Failure::input(what, advice);
    let is_of_gate = std::env::current_exe().is_ok_and(|it| it.ends_with("gate/raftgate"));
    let mut build = cargo();
    build.args(["build", "--locked", "--profile", if is_of_gate { "gate" } else { "dev" }]);
    build.args(PROGRAMS.iter().flat_map(|program| ["--bin", program]));
    build.current_dir(root).stderr(Stdio::inherit());
    let raftgate = match executable(&mut build, "raftgate") {
        Ok(path) => path,
        Err(reason) => {
            let what = format!("cannot build raftcheck and raftgate. {reason}");
            return failed(what.trim_end().to_owned());
        }
    };
    let mut again = Command::new(&raftgate);
    again.args(std::env::args_os().skip(1)).args(["--built", "--programs"]);
    let error = again.arg(raftgate.parent().unwrap_or(root)).exec();
    failed(format!("cannot run {}: {error}", raftgate.display()))
}

/// The checks of one run.
struct Selection {
    /// The checks to decide, those that fail soonest first.
    planned: Vec<Planned>,
    /// The names of the checks that the change cannot affect.
    unaffected: Vec<String>,
    /// The key of the whole tier, which all shards share.
    key: String,
}

fn select(
    args: &Args,
    plan: &Plan,
    root: &Path,
    cache: &Cache,
    change: Option<&Change>,
    seed: u32,
) -> Result<Selection, Failure> {
    let mut keys = FileKeys::below(root);
    let build = keys
        .of(&["Cargo.toml", "Cargo.lock"].map(PathBuf::from).into())
        .map_err(|source| Failure::Read { path: root.join("Cargo.lock"), source })?;
    let build = content_key::of_texts([build, toolchain()]);
    let mut key_of = |check: &Check| {
        let reads =
            keys.of(&check.inputs().cloned().collect()).map_err(|error| Failure::Input {
                what: format!("the sources of {:?} in {PLAN}: {error}", check.name),
                advice: "nothing was checked".to_owned(),
            })?;
        Ok::<_, Failure>(content_key::of_texts(check.command.iter().chain([&reads, &build])))
    };
    let mut of_tier = plan.of_tier(args.tier);
    if let (Tier::Merge, Some(change)) = (args.tier, change) {
        of_tier.extend(plan.added_to_merge(&change.files));
    }
    let mut all = vec![args.tier.name().to_owned()];
    for check in &of_tier {
        all.extend([check.name.clone(), key_of(check)?]);
    }
    let mut checks = in_shard(of_tier, args.shard);
    if args.shard.is_none_or(|shard| shard.index == 1) {
        checks.extend(change.and_then(of_changed_rules));
        checks.extend(change.filter(|_| args.tier != Tier::Quick).and_then(of_changed_lines));
    }
    let mut look_up = |check: Check| {
        // Only now, because the shards of a run need the same key, and may have different seeds.
        let check = check.expanded(seed);
        let key = key_of(&check)?;
        let may_skip = !args.no_cache && check.inputs().next().is_some();
        let passed = cache.get(&check.name, &key).filter(|_| may_skip);
        Ok::<_, Failure>(Planned { last: cache.time(&check.name), check, key, passed })
    };
    let local = change.filter(|_| args.tier == Tier::Merge && !args.no_cache);
    let local = local.and_then(|change| LocalChange::new(root, &change.files, plan));
    let (mut planned, mut unaffected) = (Vec::new(), Vec::new());
    for check in checks {
        let whole = look_up(check.clone())?;
        // A check of another tier is here only because the change asks for it.
        let may_narrow = whole.passed.is_none() && check.tiers.contains(&Tier::Merge);
        match local.as_ref().filter(|_| may_narrow).map(|local| local.narrow(check)) {
            None => planned.push(whole),
            Some(Some(part)) => planned.push(look_up(part)?),
            Some(None) => unaffected.push(whole.check.name),
        }
    }
    planned.sort_by_key(|planned| {
        let is_later = planned.check.name != CHANGED_RULES;
        (is_later, planned.passed.is_none(), planned.last.unwrap_or(planned.check.budget))
    });
    Ok(Selection { planned, unaffected, key: content_key::of_texts(all) })
}

/// Returns the checks of a shard. All shards get about the same sum of budgets.
fn in_shard(mut checks: Vec<&Check>, shard: Option<Shard>) -> Vec<Check> {
    let Some(Shard { index, count }) = shard else {
        return checks.into_iter().cloned().collect();
    };
    checks.sort_by(|a, b| (b.budget, &a.name).cmp(&(a.budget, &b.name)));
    let mut sums = vec![Duration::ZERO; count];
    let mut mine = Vec::new();
    for check in checks {
        let least = (0..count).min_by_key(|place| sums[*place]).unwrap_or(0);
        sums[least] += check.budget;
        if least + 1 == index {
            mine.push(check.clone());
        }
    }
    mine
}

/// Returns the check that tries the mutants of changed rules; none if no rule has changed.
fn of_changed_rules(change: &Change) -> Option<Check> {
    let words = ["raftcheck", "mutants"].into_iter().map(str::to_owned);
    (!change.mutants.is_empty()).then(|| Check {
        name: CHANGED_RULES.to_owned(),
        about: format!(
            "The model checker detects the removal of each of these rules: {}.",
            change.rules.join(", ")
        ),
        budget: CHANGED_RULES_BUDGET,
        command: words.chain(change.mutants.iter().cloned()).collect(),
        reports: true,
        // It names nothing that it reads: a run of it says little about the next one.
        ..Check::default()
    })
}

/// Returns the check that puts mistakes into the changed lines; none if raft-core has not changed.
fn of_changed_lines(change: &Change) -> Option<Check> {
    change.files.iter().any(|file| file.starts_with(CORE)).then(|| Check {
        name: CHANGED_LINES.to_owned(),
        about: "The tests of raft-core catch a bug injected into each changed line.".to_owned(),
        budget: CHANGED_LINES_BUDGET,
        command: ["raftgate", "mutate", "--since", &change.since].map(str::to_owned).to_vec(),
        ..Check::default()
    })
}

/// Returns the version of the compiler and what else changes the programs.
fn toolchain() -> String {
    let version = output(Command::new("rustc").arg("-vV")).unwrap_or_default();
    version + &std::env::var("RUSTFLAGS").unwrap_or_default()
}

fn print_change(out: &mut Output, change: &Change) {
    let Change { since, files, functions, rules, mutants } = change;
    writeln!(out, "Files changed since {since}: {}.", files.len());
    for (what, names) in
        [("Functions of raft-core", functions), ("Their rules", rules), ("Mutants", mutants)]
    {
        if !names.is_empty() {
            writeln!(out, "{}", wrap(&format!("{what}: {}", names.join(", ")), "    "));
        }
    }
    writeln!(out);
}

/// Names the checks that the merge tier has left to later tiers.
fn print_left_out(out: &mut Output, plan: &Plan, results: &Results) {
    let has_run = |check: &Check| results.checks.iter().any(|it| it.name == check.name);
    let later = plan.checks.iter().filter(|it| !has_run(it) && !it.tiers.contains(&Tier::Merge));
    let names = |is_meant: fn(&Check) -> bool| {
        later.clone().filter(|it| is_meant(it)).map(|it| it.name.clone()).collect::<Vec<_>>()
    };
    let nightly = names(|it| it.merge_if_changed.is_empty() && it.tiers.contains(&Tier::Nightly));
    print_names(out, "Left to the night", &nightly);
    let optional = names(|it| !it.merge_if_changed.is_empty());
    print_names(out, "Nightly only, unless --since finds a change in their directories", &optional);
    print_names(out, "Left to the deep tier", &names(|it| it.tiers == [Tier::Deep]));
}

fn print_names(out: &mut Output, label: &str, names: &[String]) {
    if !names.is_empty() {
        writeln!(out, "{}", wrap(&format!("{label}: {}.", names.join(", ")), ""));
    }
}

fn print_list(out: &mut Output, planned: &[Planned]) {
    for Planned { check, passed, last, .. } in planned {
        let will = match (passed, last) {
            (Some(_), _) => "passed before, unchanged".to_owned(),
            (None, Some(last)) => format!("runs; took {:.0} s last time", last.as_secs_f64()),
            (None, None) => "runs".to_owned(),
        };
        writeln!(out, "{:40} {will}; budget {} s", check.name, check.budget.as_secs());
    }
}
