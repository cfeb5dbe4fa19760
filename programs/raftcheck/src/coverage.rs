//! `raftcheck coverage`: shows the rules that made a difference in the explored states.

use std::path::Path;

use itertools::Itertools as _;
use raft_checker::evidence::baseline::{Baseline, Entry};
use raft_checker::evidence::coverage::{self, ACTIONS};
use raft_checker::evidence::decisive_answers::RuleAnswers;
use raft_checker::evidence::rule_map;
use raft_cli::file::Destination;
use raft_cli::output::Output;
use raft_cli::quantity::count;
use raft_core::Rule;
use raft_view::exit_code::Exit;

use crate::args::CoverageArgs;
use crate::failure::{Failure, read, refuse_without_effect};

pub(crate) fn run(folder: Option<&Path>, args: &CoverageArgs) -> Result<Exit, Failure> {
    refuse_without_effect(folder.is_some(), "--configs", "on a baseline")?;
    let write =
        args.write.as_ref().map(|path| Destination::new(path, path.exists())).transpose()?;
    let earlier = args.check.as_deref().map(read).transpose()?;
    let baseline = Baseline::read(&args.baseline)?;
    let mut out = Output::stdout();
    for entry in baseline.entries() {
        print_configuration(&mut out, entry);
    }
    print_totals(&mut out, &baseline);
    let exit = print_gaps(&mut out, &baseline);
    let document = rule_map::document(&baseline);
    let is_stale = earlier.is_some_and(|earlier| earlier.trim_end() != document.trim_end());
    if let Some(path) = &args.check {
        let path = path.display();
        if is_stale {
            writeln!(
                out,
                "STALE: regenerate the rule map with `raftcheck coverage --write {path}`."
            );
        } else {
            writeln!(out, "{path} is up to date.");
        }
    }
    if let Some(file) = write {
        file.write(document.as_bytes())?;
    }
    out.finish()?;
    Ok(if is_stale { Exit::Vacuous } else { exit })
}

fn print_configuration(out: &mut Output, entry: &Entry) {
    let asked = entry.rules.len();
    let decisive = entry.rules.values().filter(|answers| answers.decisive > 0).count();
    let local = count(entry.classes.values().map(|class| class.count).sum());
    let name = &entry.name;
    writeln!(
        out,
        "{name:24} {local:>9} local transitions, {asked} rules evaluated, {decisive} decisive"
    );
}

fn print_totals(out: &mut Output, baseline: &Baseline) {
    writeln!(out, "\n{:32} {:>9} {:>9} {:>9}  decisive in", "rule", "yes", "no", "decisive");
    for rule in Rule::ALL {
        let RuleAnswers { yes, no, decisive } = coverage::total(baseline, *rule);
        let configs = coverage::decisive_in(baseline, *rule).len();
        let name = rule.name();
        writeln!(out, "{name:32} {yes:>9} {no:>9} {decisive:>9}  {configs} configurations");
    }
    let roles = ["follower", "candidate", "leader", "down"];
    writeln!(out, "\n{:32} {:>9}", "action", roles.iter().format(" "));
    for (action, _) in ACTIONS {
        let counts = roles.map(|role| coverage::transitions(baseline, action, role));
        writeln!(out, "{action:32} {:>9}", counts.iter().format(" "));
    }
}

fn print_gaps(out: &mut Output, baseline: &Baseline) -> Exit {
    writeln!(out);
    for rule in Rule::ALL {
        if let Some(reason) = coverage::excuse(*rule) {
            writeln!(out, "Exempt from rule coverage: {}: {reason}", rule.name());
        }
    }
    let gaps = coverage::gaps(baseline);
    for gap in &gaps {
        writeln!(out, "NOT EXERCISED: {gap}");
    }
    if gaps.is_empty() { Exit::Fine } else { Exit::Vacuous }
}
