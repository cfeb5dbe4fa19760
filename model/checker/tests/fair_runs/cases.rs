//! Tiny configurations, and how the checker and the oracle are asked about them.

use std::fmt;
use std::sync::Arc;

use itertools::Itertools as _;
use raft_checker::check::{Options, Verdict, check};
use raft_checker::config::{BoundedConfig, Strategy};
use raft_checker::control::Control;
use raft_checker::evidence::mutants;
use raft_checker::fair_runs::{Answer, Deliveries, Fairness};
use raft_checker::query::{Kind, Query};
use raft_checker::runs::lasso::Lasso;
use raft_core::Paper;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;

use super::oracle::Oracle;
use super::properties::Generator;

/// The number of random properties that are drawn for each unit of a quota. Few have the answer `probability-1`.
const DRAWS_PER_QUOTA: usize = 25;

pub(super) fn usual() -> Options<'static> {
    Options { strategy: Some(Strategy::Level), ..Options::default() }
}

/// A configuration, with a protocol and the settings of fairness.
#[derive(Clone)]
pub(super) struct Case {
    file: String,
    mutant: Option<&'static str>,
    fairness: Fairness,
}

/// A random property, with the answers that the oracle considers possible.
pub(super) struct Judged {
    pub(super) text: String,
    pub(super) possible: &'static [Answer],
}

impl Case {
    /// Takes the top-level keys of a configuration file, and the inside of its table of bounds.
    pub(super) fn new(keys: &str, bounds: &str) -> Case {
        let file = format!("{keys}\nbounds = {{ heartbeats = 0, in_flight = 2, {bounds} }}");
        // The oracle tells probability 1 from a violation.
        let mut fairness = Fairness::default();
        fairness.probability_1 = true;
        Case { file, mutant: None, fairness }
    }

    /// Turns on pre-vote and check quorum.
    pub(super) fn stable(mut self) -> Case {
        self.file.push_str("\nstability = { pre_vote = true, check_quorum = true }");
        self
    }

    pub(super) fn all_up(mut self) -> Case {
        self.fairness.all_up = true;
        self
    }

    pub(super) fn in_rounds(mut self) -> Case {
        self.fairness.deliveries = Deliveries::Rounds;
        self
    }

    pub(super) fn mutant(self, id: &'static str) -> Case {
        Case { mutant: Some(id), ..self }
    }

    fn config(&self) -> BoundedConfig {
        crate::invariants::config(&self.file)
    }

    fn protocol(&self) -> SharedProtocol {
        match self.mutant {
            Some(id) => Arc::new(mutants::all().into_iter().find(|it| it.id == id).unwrap()),
            None => Arc::new(Paper),
        }
    }

    /// Draws random properties, and returns all that are not vacuous.
    pub(super) fn judged_properties(&self, seed: u64, quota: usize) -> Vec<Judged> {
        let config = self.config();
        let oracle = Oracle::new(&config, self.protocol(), self.fairness);
        let mut generator = Generator::new(seed, config.settings.servers);
        let drawn = std::iter::repeat_with(|| generator.property()).take(DRAWS_PER_QUOTA * quota);
        drawn
            .unique_by(|it| it.text.clone())
            .filter_map(|it| oracle.answers(&it).map(|possible| Judged { text: it.text, possible }))
            .collect()
    }

    /// Returns the checker's answer, after testing that the verdict and the lasso agree with it.
    pub(super) fn answer(&self, text: &str, mut options: Options<'_>) -> Answer {
        let (mut asked, protocol) = (self.config(), self.protocol());
        let query = Query::parse(Kind::Liveness, text, asked.settings.servers).expect(text);
        asked.queries.push(query);
        asked.fairness = self.fairness;
        if self.mutant.is_some() {
            (options.mutant, options.skipped) = (Some(protocol.clone()), PropertySet::all());
        }
        let checked = check(&asked, &options, &Control::default());
        let report = checked.unwrap().queries.remove(0);
        let context =
            format!("{text}\n{self}\n{:?}", (options.strategy, options.threads, options.symmetry));
        let liveness = report.liveness.expect(&context);
        let (verdict, has_lasso) = match liveness.answer {
            Answer::EveryFairRun => (Verdict::Holds, false),
            Answer::ProbabilityOne => (Verdict::Holds, true),
            Answer::Violated => (Verdict::Violated, true),
            _ => (Verdict::Incomplete, false),
        };
        assert_eq!(report.verdict, verdict, "{context}");
        if has_lasso {
            let lasso = liveness.lasso.unwrap_or_else(|| panic!("no lasso for {context}"));
            assert_eq!(lasso.marks.can_leave, verdict == Verdict::Holds, "{context}");
            if let Err(error) =
                Lasso::check(lasso.trace, lasso.marks, Some(&report.query), &*protocol)
            {
                panic!("the lasso is refused: {error}\n{context}");
            }
        }
        liveness.answer
    }
}

impl fmt::Display for Case {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}\nmutant: {}\n{:?}", self.file, self.mutant.unwrap_or("none"), self.fairness)
    }
}

/// Keeps at most `quota` properties for each set of possible answers, so that the common answers do not take all the time.
pub(super) fn balanced(all: Vec<Judged>, quota: usize) -> Vec<Judged> {
    let mut kept: Vec<Judged> = Vec::new();
    for property in all {
        if kept.iter().filter(|it| it.possible == property.possible).count() < quota {
            kept.push(property);
        }
    }
    kept
}
