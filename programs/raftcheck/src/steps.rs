//! `raftcheck steps`: checks every step of raft-core, up to a size, against the obligations.

use raft_checker::evidence::mutants::Mutant;
use raft_checker::evidence::{damage, mutants};
use raft_cli::options::similar;
use raft_cli::quantity::count;
use raft_steps::{Fault, Offsets, Outcome, Scale, Size};
use raft_support::columns::table;
use raft_verify::steps::{Options, RANDOM, Row, Steps, parts};
use raft_verify_clusters::counterexample::Traces;
use raft_verify_clusters::harm::{self, HarmSearch};
use raft_verify_clusters::watch::{SearchArgs, Watch};
use raft_view::checklist::{Case, Skip};
use raft_view::exit_code::Exit;
use raft_view::verdict::Verdict;
use serde_json::json;

use crate::args::StepsArgs;
use crate::failure::Failure;
use crate::scale::program;
use crate::suite::Suite;

pub(crate) fn run(args: &StepsArgs) -> Result<Exit, Failure> {
    let all = mutants::all();
    let mutant = args.mutant.as_deref().map(|id| crate::mutants::find(&all, id)).transpose()?;
    let traces = &Traces::open(args.traces.as_deref())?;
    let (mut out, json, junit) = args.part.junit.open_with(&args.json)?;
    let limits = SearchArgs { threads: args.threads, ..SearchArgs::default() };
    let mut watch = Watch::new(&limits).with_memory_limit();
    let mut steps = Steps::check(&options(args)?, damage::protocol(mutant), watch.interrupt());
    out.print(&to_table(&steps));
    let mut outcome = harm::Outcome::GivenUp;
    if let Some(wrong) = steps.failure() {
        out.print(&harm::explain(wrong, mutant, true));
        if !args.no_damage {
            outcome = HarmSearch { wrong, traces, mutant, lists_rules: true }
                .report(&mut out, &mut watch)?;
        }
    }
    steps.has_harm = matches!(outcome, harm::Outcome::Harm(_));
    let suite = suite(&steps, args, mutant)?;
    let written =
        json.write(&suite.beside(to_json(&steps), args.part.shard)).and(junit.write(&suite));
    out.print(&outcome.ending(&steps));
    written?;
    out.finish()?;
    Ok(steps.exit())
}

fn options(args: &StepsArgs) -> Result<Options, Failure> {
    let StepsArgs { ref names, random, seed, time_limit, .. } = *args;
    let scale = Scale::new(args.servers, args.entries, args.terms);
    let all = parts(scale);
    if let Some(name) = names.iter().find(|name| all.iter().all(|it| it.0 != *name)) {
        let similar = similar(name, all.iter().map(|it| it.0));
        return Err(Failure::UnknownSlice { name: name.clone(), similar });
    }
    let (threads, shard) = (args.threads.number(), args.part.shard.unwrap_or_default());
    Ok(Options { names: names.clone(), scale, random, seed, threads, time_limit, shard })
}

fn to_table(steps: &Steps) -> String {
    let columns =
        ["slice", "what varies", "verdict", "servers", "entries", "terms", "steps", "time"];
    let cells = |row: &Row| {
        let Size { servers, entries, terms, .. } = row.size;
        let texts = [row.name, row.about, verdict(row, steps)].map(str::to_owned);
        let numbers = [servers, entries, terms, row.outcome.steps].map(count);
        texts.into_iter().chain(numbers).chain([format!("{:.1} s", row.seconds)])
    };
    table(&columns, steps.rows.iter().map(cells), 3..)
}

/// Returns a case for each slice.
fn suite(steps: &Steps, args: &StepsArgs, mutant: Option<&Mutant>) -> Result<Suite, Failure> {
    let case = |row: &Row| match row.failure() {
        Some(it) => Case::checked(row.name, steps.exit(), it.fault.name())
            .with_details(harm::explain(it, mutant, true)),
        None if row.outcome.stopped || steps.slices().next().is_none() => {
            Case::skipped(row.name, Skip::Unfinished, &steps.sentence())
        }
        None => Case::checked(row.name, Exit::Fine, "no step violates an obligation"),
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
        claim: format!("HOLDS: {}.", steps.claim("steps")),
        counts: [("steps", steps.sum(|it| it.steps)), ("moved", steps.sum(|it| it.moved))]
            .map(|(unit, amount)| (unit.to_owned(), amount))
            .into(),
        seconds: steps.rows.iter().map(|row| row.seconds).sum(),
        checklist: steps.rows.iter().map(case).collect(),
    })
}

fn to_json(steps: &Steps) -> serde_json::Value {
    let slices = steps.rows.iter().map(|row| {
        let (Size { servers, entries, terms, .. }, outcome) = (row.size, &row.outcome);
        json!({
            "name": row.name, "verdict": verdict(row, steps), "seconds": row.seconds,
            "servers": servers, "entries": entries, "terms": terms,
            "states": outcome.states, "steps": outcome.steps, "moved": outcome.moved,
        })
    });
    let failure = steps.failure().map(|it| {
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
    let verdict = Some(steps.exit())
        .filter(|it| *it != Exit::Fine || steps.shard.count() == 1)
        .map(Exit::verdict);
    let slices = slices.collect::<Vec<_>>();
    json!({ "verdict": verdict, "exit_code": steps.exit().code(), "slices": slices, "failure": failure })
}

fn verdict(row: &Row, steps: &Steps) -> &'static str {
    match &row.outcome {
        _ if row.failure().is_some() => steps.exit().verdict(),
        Outcome { stopped: true, .. } => Verdict::Incomplete.name(),
        _ if row.name == RANDOM => "tried",
        _ if steps.shard.count() > 1 => "part",
        _ => Verdict::Holds.name(),
    }
}
