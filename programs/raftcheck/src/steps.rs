//! `raftcheck steps`: holds every step of raft-core, up to a size, to the obligations.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use raft_checker::config::Catalog;
use raft_checker::damage;
use raft_checker::mutants::{self, Mutant};
use raft_cli::interrupt::Interrupt;
use raft_cli::options::similar;
use raft_cli::progress::{INTERVAL, Progress, Share};
use raft_cli::quantity::count;
use raft_steps::{
    Fault, Offsets, Outcome, Scale, Size, Watch, enumerate_shard, sample_shard, slices,
};
use raft_support::columns::table;
use raft_support::shard::Shard;
use raft_support::text_width::wrap;
use raft_support::watchdog::watched;
use raft_view::exit_code::Exit;
use raft_view::obligations::Obligation;
use raft_view::verdict::Verdict;
use serde_json::json;

use crate::args::StepsArgs;
use crate::checkpoints_and_hosts::program;
use crate::counterexample::Traces;
use crate::failure::Failure;
use crate::suite::{Case, Suite};
use crate::wrong_step;

/// The name of the random steps, beside those of the slices.
const RANDOM: &str = "random";

/// The results of the slices, up to the first wrong step.
pub(crate) struct Steps {
    rows: Vec<Row>,
    /// Whether all slices were asked for.
    is_whole: bool,
    shard: Shard,
}

struct Row {
    name: &'static str,
    about: &'static str,
    size: Size,
    outcome: Outcome,
    seconds: f64,
}

pub(crate) fn run(folder: Option<&Path>, args: &StepsArgs) -> Result<Exit, Failure> {
    let all = mutants::all();
    let mutant = args.mutant.as_deref().map(|id| crate::mutants::find(&all, id)).transpose()?;
    let (catalog, traces) = (Catalog::open(folder)?, Traces::open(args.traces.as_deref())?);
    let (mut out, json, junit) = args.part.junit.open_with(&args.json)?;
    let interrupt = Interrupt::listen();
    let steps = Steps::check(args, mutant, &interrupt)?;
    let suite = steps.suite(args, mutant)?;
    let written = json.write(&suite.beside(steps.json(), args.part.shard)).and(junit.write(&suite));
    out.print(&steps.table());
    if let Some(failure) = steps.failure() {
        out.print(&wrong_step::explain(failure, mutant));
        if !args.no_damage {
            let search = wrong_step::DamageSearch { catalog: &catalog, traces: &traces, mutant };
            search.show(&mut out, failure, args.threads, &interrupt)?;
        }
    }
    writeln!(out, "\n{}", wrap(&steps.sentence(), ""));
    written?;
    out.finish()?;
    Ok(steps.exit())
}

impl Steps {
    /// Enumerates the slices, and then tries random steps.
    pub(crate) fn check(
        args: &StepsArgs,
        mutant: Option<&Mutant>,
        interrupt: &Interrupt,
    ) -> Result<Steps, Failure> {
        let (chosen, protocol) = (choose(args)?, damage::protocol(mutant));
        let (began, threads) = (Instant::now(), args.threads.number());
        let shard = args.part.shard.unwrap_or_default();
        let (mut rows, mut progress) = (Vec::<Row>::new(), Progress::new());
        for (number, (name, about, size)) in (1..).zip(chosen.iter().copied()) {
            let (watch, started) = (Watch::default(), Instant::now());
            let look = || {
                let is_late = args.time_limit.is_some_and(|limit| began.elapsed() >= limit);
                watch.stop.store(is_late || interrupt.requested(), Relaxed);
                let tasks = Share { done: watch.done.load(Relaxed), all: watch.all.load(Relaxed) };
                let (steps, all) = (count(watch.steps.load(Relaxed)), chosen.len());
                let line = format!("steps: {name} ({number} of {all})  {steps} steps");
                progress.show(line, (tasks.all > 0).then_some(tasks));
            };
            let outcome = watched(INTERVAL, look, || match name {
                RANDOM => sample_shard(
                    &size,
                    (args.random, args.seed),
                    protocol,
                    (threads, shard),
                    &watch,
                ),
                _ => enumerate_shard(&size, protocol, (threads, shard), &watch),
            });
            progress.clear();
            let ends = outcome.failure.is_some() || outcome.stopped;
            rows.push(Row { name, about, size, outcome, seconds: started.elapsed().as_secs_f64() });
            if ends {
                break;
            }
        }
        Ok(Steps { rows, is_whole: args.names.is_empty(), shard })
    }

    pub(crate) fn failure(&self) -> Option<&raft_steps::Failure> {
        self.rows.last()?.outcome.failure.as_ref()
    }

    fn slices(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| row.name != RANDOM)
    }

    pub(crate) fn verdict(&self) -> Verdict {
        if self.failure().is_some() {
            Verdict::Violated
        } else if self.rows.iter().any(|row| row.outcome.stopped) || self.slices().next().is_none()
        {
            Verdict::Incomplete
        } else {
            Verdict::Holds
        }
    }

    pub(crate) fn exit(&self) -> Exit {
        match self.verdict() {
            Verdict::Holds => Exit::Fine,
            Verdict::Violated => Exit::Violated,
            Verdict::Incomplete | Verdict::Vacuous => Exit::Incomplete,
        }
    }

    fn table(&self) -> String {
        let columns =
            ["slice", "what varies", "verdict", "servers", "entries", "terms", "steps", "time"];
        let cells = |row: &Row| {
            let Size { servers, entries, terms, .. } = row.size;
            let texts = [row.name, row.about, row.verdict(self.shard)].map(str::to_owned);
            let numbers = [servers, entries, terms, row.outcome.steps].map(count);
            texts.into_iter().chain(numbers).chain([format!("{:.1} s", row.seconds)])
        };
        table(&columns, self.rows.iter().map(cells), 3..)
    }

    fn sum(&self, of: fn(&Outcome) -> u64) -> u64 {
        self.slices().map(|row| of(&row.outcome)).sum()
    }

    /// Says what was enumerated, up to which size, and how much of it was moved.
    pub(crate) fn enumerated(&self) -> String {
        format!(
            "{}. A sample of {} of them behaves identically with indexes, terms and rounds shifted up as far as \
             2^62",
            self.claim(&format!("{} steps", count(self.sum(|it| it.steps)))),
            count(self.sum(|it| it.moved)),
        )
    }

    fn claim(&self, steps: &str) -> String {
        let most = |of: fn(&Size) -> u64| self.slices().map(|it| of(&it.size)).max().unwrap_or(0);
        format!(
            "raft-core satisfies the {} obligations in all {steps} of one server in {}, with up to {} servers, {} \
             entries and {} terms (not all at once)",
            Obligation::ALL.len(),
            if self.is_whole { "the slices of `raftcheck steps`" } else { "these slices" },
            most(|size| size.servers),
            most(|size| size.entries),
            most(|size| size.terms),
        )
    }

    /// Returns the verdict, as the last words of the output.
    pub(crate) fn sentence(&self) -> String {
        match (self.failure(), self.verdict()) {
            (Some(raft_steps::Failure { fault: Fault::Moved(_), .. }), _) => {
                "VIOLATED: a step behaves differently with large numbers, so the results for small states do not \
                 apply to a long-running server."
                    .to_owned()
            }
            (Some(failure), _) => format!(
                "VIOLATED: a step violates {}, so the safety proof does not cover this code.",
                failure.fault.name()
            ),
            (None, Verdict::Holds) if self.shard.count() > 1 => format!(
                "No step of shard {} violates an obligation. `raftcheck merge` gives the verdict of all shards.",
                self.shard
            ),
            (None, Verdict::Holds) => format!(
                "HOLDS: {}. Figure 3 follows from the obligations: `raftcheck prove`.",
                self.enumerated()
            ),
            _ if self.slices().next().is_none() => {
                "INCOMPLETE: random steps violated no obligation, but a sample proves nothing.".to_owned()
            }
            _ => "INCOMPLETE: the check of single steps timed out or was interrupted.".to_owned(),
        }
    }

    /// Returns a case for each slice.
    fn suite(&self, args: &StepsArgs, mutant: Option<&Mutant>) -> Result<Suite, Failure> {
        let case = |row: &Row| match &row.outcome.failure {
            Some(it) => Case::new(
                row.name,
                Exit::Violated,
                it.fault.name(),
                wrong_step::explain(it, mutant),
            ),
            None if row.outcome.stopped || self.slices().next().is_none() => {
                Case::new(row.name, Exit::Incomplete, &self.sentence(), String::new())
            }
            None => {
                Case::new(row.name, Exit::Fine, "no step violates an obligation", String::new())
            }
        };
        let StepsArgs { names, servers, entries, terms, random, seed, mutant, .. } = args;
        // Another program may have another raft-core, or number its tasks otherwise.
        let program = args.part.shard.map_or(Ok(0), |_| program())?;
        Ok(Suite {
            command: "steps".to_owned(),
            work: format!(
                "{names:?} --servers {servers} --entries {entries} --terms {terms} --random {random} --seed {seed} \
                 (mutant {}, program {program:016x})",
                mutant.as_deref().unwrap_or("none")
            ),
            claim: format!("HOLDS: {}.", self.claim("steps")),
            counts: [("steps", self.sum(|it| it.steps)), ("moved", self.sum(|it| it.moved))]
                .map(|(unit, amount)| (unit.to_owned(), amount))
                .into(),
            seconds: self.rows.iter().map(|row| row.seconds).sum(),
            cases: self.rows.iter().map(case).collect(),
        })
    }

    fn json(&self) -> serde_json::Value {
        let slices = self.rows.iter().map(|row| {
            let (Size { servers, entries, terms, .. }, outcome) = (row.size, &row.outcome);
            json!({
                "name": row.name, "verdict": row.verdict(self.shard), "seconds": row.seconds,
                "servers": servers, "entries": entries, "terms": terms,
                "states": outcome.states, "steps": outcome.steps, "moved": outcome.moved,
            })
        });
        let failure = self.failure().map(|it| {
            let input = match &it.case.stimulus {
                raft_steps::Stimulus::Input(input, _) => json!(input),
                _ => json!("restart"),
            };
            let (broken, how, node) = (it.fault.name(), it.fault.wrong(), &it.case.server.node);
            let offsets = match it.fault {
                Fault::Moved(Offsets { index, term, round, mark, .. }) => {
                    json!({ "index": index, "term": term, "round": round, "mark": mark })
                }
                _ => json!(null),
            };
            json!({ "broken": broken, "how": how, "node": node, "input": input, "offsets": offsets })
        });
        // A shard alone cannot say that something holds.
        let verdict =
            Some(self.verdict()).filter(|it| *it != Verdict::Holds || self.shard.count() == 1);
        let slices = slices.collect::<Vec<_>>();
        json!({ "verdict": verdict, "exit_code": self.exit().code(), "slices": slices, "failure": failure })
    }
}

impl Row {
    fn verdict(&self, shard: Shard) -> &'static str {
        match &self.outcome {
            Outcome { failure: Some(_), .. } => Verdict::Violated.name(),
            Outcome { stopped: true, .. } => Verdict::Incomplete.name(),
            _ if self.name == RANDOM => "tried",
            _ if shard.count() > 1 => "part",
            _ => Verdict::Holds.name(),
        }
    }
}

/// Returns the slices that the user has asked for: the name of each, what is in it, and its size.
fn choose(args: &StepsArgs) -> Result<Vec<(&'static str, &'static str, Size)>, Failure> {
    let scale = Scale::new(args.servers, args.entries, args.terms);
    let mut all: Vec<_> = slices(scale).iter().map(|it| (it.name, it.about, it.size)).collect();
    all.push((RANDOM, "everything, random", scale.of_sample()));
    if let Some(name) = args.names.iter().find(|name| all.iter().all(|it| it.0 != *name)) {
        let similar = similar(name, all.iter().map(|it| it.0));
        return Err(Failure::UnknownSlice { name: name.clone(), similar });
    }
    all.retain(|it| args.names.is_empty() || args.names.iter().any(|name| name == it.0));
    Ok(all)
}
