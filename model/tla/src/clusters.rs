//! The comparison of the tuples of servers, budgets and history that TLC and `raftcheck` reach, each
//! by itself, over any network and without symmetry.

use std::collections::BTreeSet;

use itertools::Itertools;
use raft_checker::any_network::Options;
use raft_checker::cluster::budget::Used;
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_core::NodeId;
use raft_view::history::History;

use crate::encode;
use crate::error::Error;
use crate::export::not_covered;
use crate::search::over_any_network;
use crate::step_mismatch::answer;
use crate::tlc::Tlc;
use crate::tlc_output::Transcript;
use crate::value::{Value, record};

/// The result for one configuration.
#[derive(Debug)]
pub enum Comparison {
    /// The properties hold in the specification.
    Explored {
        /// The tuples that `raftcheck` counts.
        of_raftcheck: u64,
        /// The tuples that TLC reaches.
        of_tlc: u64,
        /// The states of TLC, which have messages as well.
        states: u64,
        /// A tuple that only one of them reaches, in words.
        difference: Option<String>,
    },
    /// The specification violates a property.
    Violated {
        /// The sentence of TLC.
        sentence: String,
        /// The trace, as TLC has printed it.
        trace: String,
    },
}

/// Lets both explore a configuration.
///
/// # Errors
///
/// If the specification does not cover it, or if one of them does not come to an end.
pub fn compare(tlc: &Tlc, config: &BoundedConfig, control: &Control) -> Result<Comparison, Error> {
    if let Some(reason) = not_covered(config).or(config.script.first().map(|_| "a script")) {
        return Err(Error::NotCovered(config.name.clone(), reason));
    }
    let (module, model) = model(config, &tlc.source("Bounded.cfg")?);
    let printed = tlc.run("Model", &[("Model.tla", &module), ("Model.cfg", &model)], control)?;
    control.progress.begin();
    compare_with(Transcript(&printed), config, control)
}

fn compare_with(
    transcript: Transcript<'_>,
    config: &BoundedConfig,
    control: &Control,
) -> Result<Comparison, Error> {
    if let Some(sentence) = transcript.violation() {
        let trace = transcript.0.lines().skip_while(|line| !line.ends_with(sentence)).join("\n");
        return Ok(Comparison::Violated { sentence: sentence.to_owned(), trace });
    }
    transcript.completed()?;
    let of_tlc = BTreeSet::from_iter(transcript.printed("tuple")?);
    let explored =
        over_any_network(config, Options { symmetry: false, ..Options::default() }, control)?;
    let mut of_raftcheck = BTreeSet::new();
    explored.for_each_tuple(|servers, used, history| {
        let servers = encode::servers(servers.iter().map(|viewed| &viewed.server));
        of_raftcheck.insert(tuple(servers, used, history));
    });
    let simplest = of_tlc.symmetric_difference(&of_raftcheck).min_by_key(|it| it.to_string().len());
    let side = |tuple| if of_tlc.contains(tuple) { "TLC" } else { "raftcheck" };
    Ok(Comparison::Explored {
        of_raftcheck: explored.outcome.kept.tuples,
        of_tlc: of_tlc.len() as u64,
        states: transcript
            .states()
            .ok_or_else(|| Error::Unreadable("the state count is missing".into()))?,
        difference: simplest.map(|it| format!("Only {} reaches\n{}", side(it), describe(it))),
    })
}

fn describe(tuple: &Value) -> String {
    let servers = tuple.get("server").into_iter().flat_map(Value::fields);
    let parts = servers.chain(tuple.fields().filter(|(name, _)| *name != "server"));
    parts.map(|(name, value)| format!("  {name:10} {}", answer(value))).join("\n")
}

/// Returns a tuple as `Tuples.tla` prints it.
fn tuple(servers: Value, used: Used, history: &History) -> Value {
    // The counters are public only in their serialised form.
    let used = serde_json::json!(used);
    let used = |name: &str| used[name].as_u64().unwrap_or_default();
    let committed = (1..).zip(&history.decided).map(|(index, it): (u64, _)| {
        record! { index: index, entry: &it.entry, term: it.committed_in.unwrap_or_default().0 }
    });
    let reads = history.reads.iter().map(|(id, index)| record! { id: id.0, mustSee: index.0 });
    record! {
        server: servers,
        used: record! {
            Propose: used("proposals"), Read: used("reads"), ChangeMembers: used("changes"),
            Crash: used("crashes"), TakeSnapshot: used("snapshots"), Transfer: used("transfers"),
        },
        termsWon: Value::set(history.terms_won.iter().map(|term| term.0)),
        committed: Value::set(committed),
        reads: Value::set(reads),
    }
}

/// Returns `Model.tla` and `Model.cfg`, with the properties that another model names.
fn model(BoundedConfig { settings, bounds, .. }: &BoundedConfig, other: &str) -> (String, String) {
    let changes = Value::set(bounds.members.iter().map(|members| {
        record! { voters: Value::set(&members.voters), learners: Value::set(&members.learners) }
    }));
    let constants = record! {
        Servers: Value::set(&(1..=settings.servers).map(NodeId).collect_vec()),
        Founders: Value::set(&settings.founders()),
        Batch: settings.limits.batch as u64,
        Window: settings.limits.window as u64,
        PreVote: settings.stability.pre_vote,
        CheckQuorum: settings.stability.check_quorum,
        MaxTerm: bounds.max_term,
        MaxProposals: u64::from(bounds.proposals),
        MaxReads: u64::from(bounds.reads),
        MaxChanges: u64::from(bounds.changes),
        MaxCrashes: u64::from(bounds.crashes),
        MaxSnapshots: u64::from(bounds.snapshots),
        MaxTransfers: u64::from(bounds.transfers),
    };
    let constants = constants.fields().map(|(name, value)| format!("{name} = {value}")).join("\n");
    let properties = other.lines().skip_while(|line| !line.starts_with("INVARIANT")).join("\n");
    let model = format!(
        "CONSTANTS\n{constants}\n\
         Commands <- BoundedCommands ReadIds <- BoundedReadIds Changes <- ModelChanges\n\
         INIT TuplesInit NEXT TuplesNext VIEW TuplesView INVARIANT PrintTuple\n{properties}\n"
    );
    (format!("---- MODULE Model ----\nEXTENDS Tuples\nModelChanges == {changes}\n====\n"), model)
}
