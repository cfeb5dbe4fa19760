//! Hash maps that are written as lists, which is no bug, and a list that is filled from one, which is.

use std::collections::HashMap;

use checked_raft::proptest::prelude::*;
use checked_raft::{Cause, Check, State};
use serde::{Deserialize, Serialize};

/// With `APPENDS`, it keeps a pair that comes twice, as a list does.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(u8, u8)>", into = "Vec<(u8, u8)>")]
struct Pairs<const APPENDS: bool>(HashMap<u8, Vec<u8>>);

impl<const APPENDS: bool> Pairs<APPENDS> {
    fn insert(&mut self, (key, value): (u8, u8)) {
        let values = self.0.entry(key).or_default();
        values.retain(|_| APPENDS);
        values.push(value);
    }
}

impl<const APPENDS: bool> From<Vec<(u8, u8)>> for Pairs<APPENDS> {
    fn from(list: Vec<(u8, u8)>) -> Self {
        let mut pairs = Self::default();
        for pair in list {
            pairs.insert(pair);
        }
        pairs
    }
}

impl<const APPENDS: bool> From<Pairs<APPENDS>> for Vec<(u8, u8)> {
    fn from(pairs: Pairs<APPENDS>) -> Self {
        pairs.0.iter().flat_map(|(key, values)| values.iter().map(|it| (*key, *it))).collect()
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Table<const LISTS_KEYS: bool> {
    latest: Pairs<false>,
    all: Pairs<true>,
    keys: Vec<u8>,
}

impl<const LISTS_KEYS: bool> State for Table<LISTS_KEYS> {
    type Command = (u8, u8);
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, pair: (u8, u8)) {
        self.latest.insert(pair);
        if LISTS_KEYS {
            self.keys = self.latest.0.keys().copied().collect();
        } else {
            self.all.insert(pair);
        }
    }

    fn query(&self, (): ()) {}
}

fn table<const LISTS_KEYS: bool>() -> Check<Table<LISTS_KEYS>> {
    let check = Check::new((0..3_u8, 0..3_u8), Just(())).regressions(None).seed(1);
    check.runs_alone(200).longest_run(60).cluster_runs(1)
}

#[test]
fn a_hash_map_that_is_written_as_pairs_is_not_accused() {
    table::<false>().run().unwrap();
}

#[test]
fn a_list_in_the_order_of_a_hash_map_is_named_although_no_result_shows_it() {
    let finding = table::<true>().run().unwrap_err();
    let report = finding.to_string();
    assert_eq!(finding.cause, Cause::NotDeterministic, "{report}");
    assert!(report.contains("the same values as a") && report.contains("`keys["), "{report}");
}
