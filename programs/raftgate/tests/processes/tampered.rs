//! Logs of a real cluster that were changed afterwards are refused at the place of the change.

use std::fs;
use std::path::PathBuf;

use itertools::Itertools;
use raft_logs::validate::{Options, Refusal, validate};
use raft_trace::NodeRecord;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::clients::Load;
use super::cluster::Cluster;
use super::verdict::{Floor, judge, trace_logs};
use crate::command_line::logs::{Logs, Place};

/// The number of places that are changed in each way.
const PLACES: usize = 12;

#[test]
fn what_is_taken_out_swapped_or_changed_in_the_logs_is_found_where_it_was() {
    let mut cluster = Cluster::started("");
    let load = Load::start(&cluster, 7);
    load.wait_for(&mut cluster, 50);
    let leader = cluster.leader();
    cluster.kill(leader);
    load.wait_for(&mut cluster, 50);
    judge(&mut cluster, load, Floor { answered: 150, elections: 2, kills: 1, resets: 0 });

    let logs = read(&trace_logs(&cluster));
    let mut random = SmallRng::seed_from_u64(7);
    at_places(&logs, &mut random, |changed, server, line, _| {
        changed.files[server].remove(line);
        let place = contradiction(changed, server);
        assert_eq!(place.line, line + 1, "{place:?}");
        assert!(matches!(place.refusal, Refusal::Sequence { .. }), "{place:?}");
        true
    });
    at_places(&logs, &mut random, |changed, server, line, random| {
        if !change(&mut changed.files[server][line], random) {
            return false;
        }
        let place = contradiction(changed, server);
        assert_eq!(place.line, line + 1, "{place:?}");
        assert!(matches!(place.refusal, Refusal::Diverges { .. }), "{place:?}");
        true
    });
    at_places(&logs, &mut random, |changed, server, line, _| {
        // A swap is certain to be detected only if the second step increases one of these numbers.
        if growing(changed, server, line) == growing(changed, server, line + 1) {
            return false;
        }
        changed.swap_steps(server, line);
        let place = contradiction(changed, server);
        assert!([line + 1, line + 2].contains(&place.line), "{line}: {place:?}");
        true
    });
}

#[test]
#[ignore = "merge: every order of the logs of real servers"]
fn the_order_in_which_logs_are_given_does_not_matter() {
    let mut cluster = Cluster::started("");
    let load = Load::start(&cluster, 8);
    load.wait_for(&mut cluster, 100);
    judge(&mut cluster, load, Floor { answered: 100, elections: 1, kills: 0, resets: 0 });
    let logs = trace_logs(&cluster);
    let reports = logs.iter().cloned().permutations(3).map(|logs| {
        let report = validate(&logs, Options::default(), &mut |_| {}).expect("they can be read");
        assert!(report.is_explained(), "{logs:?}:\n{}", report.explain());
        report.to_json()
    });
    let reports: Vec<Value> = reports.collect();
    assert_eq!(reports.len(), 6);
    assert!(reports.iter().all_equal(), "{reports:#?}");
}

fn read(paths: &[PathBuf]) -> Logs {
    let lines = |path: &PathBuf| {
        let text = fs::read_to_string(path).expect("it was read before");
        text.lines().map(str::to_owned).collect()
    };
    Logs { files: paths.iter().map(lines).collect() }
}

/// Returns the place at which the log of a server is contradicted. The logs of other servers may wait
/// for steps that this log has lost. They may be contradicted only by a circle of servers that wait for
/// each other.
fn contradiction(logs: &Logs, server: usize) -> Place {
    let (own, others): (Vec<_>, Vec<_>) =
        logs.contradictions().into_iter().partition(|place| place.server == server);
    let is_circle = |other: &Place| matches!(other.refusal, Refusal::Circle { .. });
    assert!(others.iter().all(is_circle), "{others:?}");
    own.into_iter().exactly_one().expect("its log is contradicted")
}

/// Changes the logs in one way, at many random places.
fn at_places(
    logs: &Logs,
    random: &mut SmallRng,
    mut tamper: impl FnMut(&mut Logs, usize, usize, &mut SmallRng) -> bool,
) {
    let mut changed = 0;
    for _ in 0..100 * PLACES {
        let server = random.random_range(0..logs.files.len());
        let line = random.random_range(0..logs.files[server].len());
        if logs.goes_on_after(server, line) && tamper(&mut logs.clone(), server, line, random) {
            changed += 1;
        }
        if changed == PLACES {
            return;
        }
    }
    panic!("only {changed} places could be changed");
}

/// Returns the numbers that never decrease, after a step: the term, the commit index and the applied index.
fn growing(logs: &Logs, server: usize, line: usize) -> Option<[u64; 3]> {
    let NodeRecord::Step { after, .. } = logs.record(server, line)? else { return None };
    Some([after.term.0, after.commit.0, after.applied.0])
}

/// Increases a number in the effects or the digest of a step. Returns false if there is none.
fn change(line: &mut String, random: &mut SmallRng) -> bool {
    let Ok(mut step) = serde_json::from_str::<Value>(line) else { return false };
    let part = ["/step/after", "/step/effects"][random.random_range(0..2)];
    let mut numbers = Vec::new();
    step.pointer_mut(part).into_iter().for_each(|part| numbers_in(part, &mut numbers));
    if numbers.is_empty() {
        return false;
    }
    let place = random.random_range(0..numbers.len());
    let number = &mut *numbers[place];
    *number = json!(number.as_u64().expect("all are unsigned") + random.random_range(1..4));
    *line = step.to_string();
    true
}

fn numbers_in<'a>(value: &'a mut Value, found: &mut Vec<&'a mut Value>) {
    match value {
        Value::Number(_) => found.push(value),
        Value::Array(items) => items.iter_mut().for_each(|item| numbers_in(item, found)),
        Value::Object(fields) => fields.values_mut().for_each(|field| numbers_in(field, found)),
        _ => {}
    }
}
