//! `raftcheck bench`: the engines side by side.
//!
//! Every exploration runs in a process of its own, so that its memory is its own.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use itertools::Itertools as _;
use raft_checker::check::{Options, obstacle_to_cells};
use raft_checker::config::{BoundedConfig, Catalog, Strategy};
use raft_cli::file::FileError;
use raft_cli::interrupt::Interrupt;
use raft_cli::progress::{Progress, Share};
use raft_verify_clusters::watch::Watch;
use raft_view::diagram::curve_plot::{Curve, Panel, svg};
use raft_view::exit_code::Exit;
use raft_view::verdict::{Network, Verdict};

use crate::args::{BenchArgs, SearchArgs};
use crate::failure::{Failure, print};
use crate::measurement::{ENGINES, Engine, Measurement};
use crate::table;

/// The configurations that are explored if the user names none.
const CONFIGS: [&str; 2] = ["election-3", "snapshot-3"];

const THREADS: [usize; 2] = [1, 2];

pub(crate) fn run(folder: Option<&Path>, args: &BenchArgs) -> Result<Exit, Failure> {
    let mut names = args.names.clone();
    if names.is_empty() {
        names = CONFIGS.map(str::to_owned).to_vec();
    }
    let catalog = Catalog::open(folder)?;
    let configs: Vec<_> = names.iter().map(|it| catalog.find(it)).try_collect()?;
    if let (Some(engine), [config]) = (args.engine, &configs[..]) {
        return measure_here(config, engine, args.threads.unwrap_or(1));
    }
    let (mut out, json) = args.json.open()?;
    let (all, complete) = measure_all(folder, &names, &configs)?;
    let written = json.write(&all);
    out.print(&table::measurements(&all));
    written?;
    if !complete {
        out.print("INCOMPLETE: the benchmark was interrupted\n");
        out.finish()?;
        return Ok(Exit::Incomplete);
    }
    if let Some(path) = &args.write {
        write(path, &markdown(&all, args.svg.as_deref()))?;
    }
    if let Some(path) = &args.svg {
        write(path, &svg(&panels(&all)))?;
    }
    out.finish()?;
    Ok(Exit::Fine)
}

/// Explores in this process, and prints the measurement as JSON.
fn measure_here(config: &BoundedConfig, engine: Engine, threads: usize) -> Result<Exit, Failure> {
    let options = &options(engine.strategy, threads);
    // With any number of crashes, the bounded network would take minutes.
    let config = &if options.network == Some(Network::Any) {
        config.clone()
    } else {
        config.for_shortest_runs()
    };
    let limits = SearchArgs::default();
    let mut watch = Watch::new(&limits);
    let report = watch.check(&config.name, config, options)?.summary;
    let measurement = Measurement {
        config: report.name,
        engine,
        threads,
        verdict: report.verdict,
        states: report.distinct_states,
        steps: report.transitions,
        seconds: report.seconds,
        peak_bytes: report.peak_bytes,
        samples: watch.samples().to_vec(),
    };
    print(&serde_json::to_string(&measurement).expect("numbers and names are JSON"))
}

/// Measures every engine on every configuration. Returns whether there was time for all.
fn measure_all(
    folder: Option<&Path>,
    names: &[String],
    configs: &[BoundedConfig],
) -> Result<(Vec<Measurement>, bool), Failure> {
    let engines = names.iter().zip(configs).cartesian_product(ENGINES);
    let engines = engines.filter(|((_, config), engine)| suits(*engine, config));
    let runs: Vec<_> =
        engines.map(|((name, _), engine)| (name, engine)).cartesian_product(THREADS).collect();
    let (interrupt, mut progress) = (Interrupt::listen(), Progress::new());
    let mut all = Vec::new();
    for (done, ((name, engine), threads)) in runs.iter().enumerate() {
        let share = Share { done: done as u64, all: runs.len() as u64 };
        let title = format!("{name}, {}, threads: {threads}", engine.title);
        progress.show(&title, Some(share));
        let measured = measure(folder, name, *engine, *threads);
        if interrupt.requested() {
            progress.clear();
            return Ok((all, false));
        }
        all.push(measured?);
    }
    progress.clear();
    Ok((all, true))
}

/// Returns whether an engine would check a configuration itself, and not leave it to another.
fn suits(engine: Engine, config: &BoundedConfig) -> bool {
    engine.strategy != Strategy::Layered || obstacle_to_cells(config, &Options::default()).is_none()
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    std::fs::write(path, text)
        .map_err(|source| FileError::Write { path: path.to_owned(), source }.into())
}

fn options(strategy: Strategy, threads: usize) -> Options<'static> {
    let network = if strategy.suits(Network::Any) { Network::Any } else { Network::Bounded };
    Options { strategy: Some(strategy), threads, network: Some(network), ..Options::default() }
}

/// Explores in a process of its own.
fn measure(
    folder: Option<&Path>,
    name: &str,
    engine: Engine,
    threads: usize,
) -> Result<Measurement, Failure> {
    let program = std::env::current_exe().unwrap_or_else(|_| "raftcheck".into());
    let failed = |source| Failure::Read { path: program.clone(), source };
    let mut command = Command::new(&program);
    if let Some(folder) = folder {
        command.arg("--configs").arg(folder);
    }
    command.args(["bench", name, "--engine", engine.name, "--threads", &threads.to_string()]);
    let output = command.stderr(Stdio::inherit()).output().map_err(failed)?;
    let measured: Option<Measurement> = serde_json::from_slice(&output.stdout).ok();
    let explored =
        |measured: &Measurement| matches!(measured.verdict, Verdict::Holds | Verdict::Vacuous);
    let (config, engine) = (name.to_owned(), engine.title);
    measured.filter(explored).ok_or(Failure::NotMeasured { config, engine })
}

fn panels(all: &[Measurement]) -> Vec<Panel> {
    #[expect(clippy::cast_precision_loss, reason = "a picture has few digits")]
    let curve = |it: &Measurement| {
        let points = it.samples.iter().map(|sample| (sample.seconds, sample.states));
        let points = points.chain([(it.seconds, it.states)]).map(|(s, n)| (s, n as f64));
        Curve { name: it.engine.title.to_owned(), points: points.collect() }
    };
    let panel = |of_config: &[Measurement]| Panel {
        title: format!("{}: states over time, two threads", of_config[0].config),
        curves: of_config.iter().filter(|it| it.threads == 2).map(curve).collect(),
    };
    all.chunk_by(|a, b| a.config == b.config).map(panel).collect()
}

fn markdown(all: &[Measurement], picture: Option<&Path>) -> String {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let mut out = format!(
        "# Engines side by side\n\n\
         Made by `raftcheck bench --write bench.md --svg specs/benchmarks.svg` on a machine with \
         {processors}\nprocessors. All numbers are of one run, so only their ratios say something. Every \
         exploration ran in a\nprocess of its own.\n\n\
         A state over any network stands for all states with fewer messages, so it needs fewer states and\n\
         more bytes for each. In the plot their number falls at the end: states that became part of \
         others are not\ncounted. Over the bounded network, all engines visit the same states, and a bound of `any` is 1.\n\
         The layered search counts cells, which are sets of states. Its times include the random runs to the witnesses.\n"
    );
    let mut last = "";
    for measured in all {
        if measured.config != last {
            last = &measured.config;
            let _ = write!(
                out,
                "\n## {last}\n\n\
                 | engine | threads | states | steps | time | million steps/s | thousand states/s | bytes per \
                 state |\n| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n"
            );
        }
        let [states, steps, time, step_rate, state_rate, bytes] = measured.numbers();
        let (engine, threads) = (measured.engine.title, measured.threads);
        let _ = writeln!(
            out,
            "| {engine} | {threads} | {states} | {steps} | {time} | {step_rate} | {state_rate} | {bytes} |"
        );
    }
    if let Some(name) = picture.and_then(Path::file_name) {
        let _ = writeln!(out, "\n![States over time]({})", name.to_string_lossy());
    }
    out
}
