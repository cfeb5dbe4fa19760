//! The law of verdicts: a wider bound, another engine, more threads or a reduction never turns VIOLATED into HOLDS.

use std::sync::Arc;

use fastrand::Rng;
use raft_checker::check::{Options, Verdict, check};
use raft_checker::config::{BoundedConfig, Network};
use raft_checker::control::Control;
use raft_checker::evidence::mutants;
use raft_checker::query::{Kind, Query};
use raft_testing::{by_tier, seeds};
use raft_view::bounds::ANY;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;

use super::{config, exhaustive_searches};

const QUERIES: [(Kind, &str); 9] = [
    (Kind::Liveness, "everybody at 2 is command leads to committed 2 is command"),
    (Kind::Liveness, "anybody at 2 is command leads to committed 2 is command"),
    (Kind::Liveness, "anybody leads leads to anybody commit > 0"),
    (Kind::Liveness, "forall server s: s is candidate leads to anybody leads"),
    (Kind::Liveness, "n1 applied > 0 leads to n2 applied > 0"),
    (Kind::Liveness, "eventually everybody applied > 0"),
    (Kind::Invariant, "forall server s, t: s leads and t leads and s term = t term implies s = t"),
    (Kind::Invariant, "forall server s, t: s is down and t is down implies s = t"),
    (Kind::Invariant, "forall server s: s is up implies s commit >= s applied"),
];

struct Claim {
    asked: BoundedConfig,
    mutant: Option<SharedProtocol>,
}

impl Claim {
    fn random((kind, query): (Kind, &str), random: &mut Rng) -> Claim {
        // Only an invariant with an atomic disk reaches the layered search.
        let is_queued = if kind == Kind::Invariant { random.bool() } else { random.u8(..4) > 0 };
        let (disk, apply) = if is_queued { ("queued", "at-once") } else { ("atomic", "separate") };
        let (servers, commands) =
            if kind == Kind::Invariant && random.bool() { (3, 0) } else { (2, 1) };
        let mut asked = config(&format!(
            "servers = {servers}\ndisk = '{disk}'\napply = '{apply}'\n\
             bounds = {{ terms = 1, commands = {commands}, crashes = 0, heartbeats = 0 }}"
        ));
        asked.queries.push(Query::parse(kind, query, servers).expect(query));
        let id =
            random.choice(["EL-02", "PE-01", "LV-01", "EL-04"]).filter(|_| random.u8(..3) == 0);
        let mutant = id.map(|id| mutants::all().into_iter().find(|it| it.id == id).expect(id));
        Claim { asked, mutant: mutant.map(|it| Arc::new(it) as _) }
    }

    /// Returns the verdict of a random search over this network.
    fn verdict(&self, network: Network, crashes: u8, random: &mut Rng) -> Verdict {
        let searches: Vec<_> = exhaustive_searches().filter(|it| it.0 == network).collect();
        let strategy = random.choice(searches).map(|it| it.1);
        let (threads, symmetry) = (random.usize(1..=2), random.u8(..4) > 0);
        let mut asked = self.asked.clone();
        (asked.network, asked.bounds.crashes) = (network, crashes);
        let (mutant, skipped) = (self.mutant.clone(), PropertySet::all());
        let options =
            Options { strategy, threads, symmetry, mutant, skipped, ..Options::default() };
        // The exact search settles a suspicion sooner than random runs in these small clusters.
        let options = Options { max_random_steps: 10_000, ..options };
        let checked = check(&asked, &options, &Control::default());
        let query = checked.unwrap().queries.remove(0);
        assert!(query.verdict != Verdict::Violated || query.run.is_some(), "a violation has a run");
        query.verdict
    }
}

#[test]
#[ignore = "merge: eight searches of each claim"]
fn what_is_violated_stays_violated_with_wider_bounds_and_in_every_search() {
    let mut widened = 0;
    for seed in seeds(by_tier([1, 1, 20])) {
        let random = &mut Rng::with_seed(seed);
        for query in QUERIES {
            let claim = Claim::random(query, random);
            let mut bounded_was_violated = false;
            let mut any_was_violated = false;
            for crashes in [0, 1, 2, ANY] {
                for network in [Network::Bounded, Network::Any] {
                    let must_be_violated = if network == Network::Any {
                        any_was_violated
                    } else {
                        bounded_was_violated
                    };
                    let verdict = claim.verdict(network, crashes, random);
                    assert!(
                        !must_be_violated || verdict == Verdict::Violated,
                        "seed {seed}: {verdict:?} over {network:?} with {crashes} crashes\n{}",
                        claim.asked.to_toml()
                    );
                    widened += u32::from(must_be_violated);
                    any_was_violated |= verdict == Verdict::Violated;
                    bounded_was_violated |=
                        verdict == Verdict::Violated && network == Network::Bounded;
                }
            }
        }
    }
    assert!(widened > 10, "too few claims are violated");
}

#[test]
fn a_response_that_two_crashes_prevent_is_missed_with_any_number_of_them() {
    let mut asked = config("servers = 2\ndisk = 'queued'\nbounds = { terms = 1, commands = 1 }");
    asked.queries.push(Query::parse(QUERIES[0].0, QUERIES[0].1, 2).unwrap());
    let (claim, random) = (Claim { asked, mutant: None }, &mut Rng::with_seed(0));
    let verdicts = [1, 2, ANY].map(|crashes| claim.verdict(Network::Any, crashes, random));
    assert_eq!(verdicts, [Verdict::Holds, Verdict::Violated, Verdict::Violated]);
}
