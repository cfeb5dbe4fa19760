//! Code that depends on the ids of the servers: no search may rely on symmetry then.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_checker::check::{self, Options, Report, Verdict};
use raft_checker::cluster::symmetry_check::is_recorded;
use raft_checker::config::{BoundedConfig, Network, Strategy};
use raft_checker::control::Control;
use raft_checker::query::Kind;
use raft_core::{
    Config, Effect, HaltReason, Index, Input, Message, Node, NodeId, Paper, PersistentState, Role,
    Rule, Rules,
};
use raft_steps::{Fault, Scale as Sizes, Watch, enumerate, slices};
use raft_testing::repository;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::{Memory, Protocol, SharedProtocol};

use crate::invariants::{config, exhaustive_searches, with_query};

/// A Raft that ignores a rule, if the server and the sender of its input are certain ones.
#[derive(Clone, Copy)]
struct Partial(Rule, fn(u64, u64) -> bool);

struct Without(Rule);

impl Rules for Without {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        answer || rule == self.0
    }

    fn value(&self, _: Rule, value: u64) -> u64 {
        value
    }
}

impl Protocol for Partial {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        match input {
            Input::Receive { from, .. } if self.1(node.id().0, from.0) => {
                Without(self.0).step(node, memory, input, effects);
            }
            _ => Paper.step(node, memory, input, effects),
        }
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Paper.restart(config, disk, applied)
    }
}

/// Changes of the paper's steps and restarts.
#[derive(Clone, Copy)]
enum Special {
    /// n3 forgets its vote at a restart.
    ForgetsVote,
    /// A candidate counts a refusal by the highest id as a vote.
    CountsRefusal,
    /// n3 never starts an election. That is safe.
    NeverCampaigns,
    /// n2 starts none from the second term on, which only the fair runs reach.
    Tires,
    /// A follower remembers the last sender in a place that no renaming knows. That is safe.
    HidesAnId,
    /// n2 takes for stored what it has sent to n3, once a vote of n3 arrives. With the lowest guess, that changes nothing.
    PairReadsGuess,
    /// A candidate of the first term asks all but its first peer. That is safe.
    SkipsFirstPeer,
}

impl Protocol for Special {
    fn step(
        &self,
        node: &mut Node,
        memory: &mut Memory,
        mut input: Input,
        effects: &mut Vec<Effect>,
    ) {
        match (self, &mut input) {
            (Special::NeverCampaigns, Input::ElectionTimeout) if node.id() == NodeId(3) => return,
            (Special::Tires, Input::ElectionTimeout)
                if node.id() == NodeId(2) && node.current_term.0 > 0 =>
            {
                return;
            }
            (
                Special::CountsRefusal,
                Input::Receive { from: NodeId(3), message: Message::RequestVoteReply(it) },
            ) => {
                it.granted = true;
            }
            (Special::HidesAnId, Input::Receive { from, .. })
                if matches!(node.role, Role::Follower { .. }) =>
            {
                memory.insert(node.id(), Index(from.0));
            }
            (
                Special::PairReadsGuess,
                Input::Receive { from: NodeId(3), message: Message::RequestVoteReply(_) },
            ) if node.id() == NodeId(2) => {
                if let Role::Leader(leadership) = &mut node.role {
                    let known = leadership.followers.get_mut(&NodeId(3)).unwrap();
                    known.match_index = known.next_index.prev();
                }
            }
            _ => {}
        }
        let skips = matches!((self, &input), (Special::SkipsFirstPeer, Input::ElectionTimeout));
        Paper.step(node, memory, input, effects);
        let skipped = node.peers().next().filter(|_| skips && node.current_term.0 == 1);
        effects.retain(|it| !matches!(it, Effect::Send { to, .. } if Some(*to) == skipped));
    }

    fn restart(
        &self,
        config: Config,
        mut disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        disk.voted_for.take_if(|_| matches!(self, Special::ForgetsVote) && config.id == NodeId(3));
        Paper.restart(config, disk, applied)
    }
}

fn check(
    config: &BoundedConfig,
    protocol: &SharedProtocol,
    (network, strategy): (Network, Strategy),
) -> Report {
    let (mutant, network) = (Some(Arc::clone(protocol)), Some(network));
    let options = Options { strategy: Some(strategy), network, mutant, ..Options::default() };
    check::check(config, &options, &Control::default()).unwrap()
}

const ELECTION: &str =
    "bounds = { terms = 1, commands = 0, crashes = 1, heartbeats = 0, in_flight = 4 }";
const TWO_TERMS: &str = "bounds = { terms = 2, commands = 0, crashes = 0, heartbeats = 0 }";

#[test]
fn a_bug_that_depends_on_ids_is_found_by_every_search_with_a_run() {
    let bugs: [(SharedProtocol, &str); 6] = [
        (Arc::new(Partial(Rule::CandidateUpToDate, |own, from| from < own)), TWO_TERMS),
        (Arc::new(Partial(Rule::CandidateUpToDate, |own, from| (own, from) == (2, 3))), TWO_TERMS),
        (Arc::new(Partial(Rule::OneVotePerTerm, |own, _| own % 2 == 0)), ELECTION),
        (Arc::new(Partial(Rule::OneVotePerTerm, |own, from| own + from == 5)), ELECTION),
        (Arc::new(Special::ForgetsVote), ELECTION),
        (Arc::new(Special::CountsRefusal), ELECTION),
    ];
    for (number, (bug, file)) in bugs.iter().enumerate() {
        for search in exhaustive_searches() {
            let report = check(&config(file), bug, search).summary;
            assert_eq!(report.verdict, Verdict::Violated, "bug {number}, {search:?}");
            assert!(
                report.property.is_some() && report.violation.is_some(),
                "bug {number}, {search:?}"
            );
        }
    }
}

#[test]
#[ignore = "merge: random runs to bugs that few ids have"]
fn the_layered_search_finds_a_bug_of_one_pair_also_with_its_property_alone() {
    let one_pair = Partial(Rule::CountVotesOfThisTerm, |own, from| (own, from) == (2, 5));
    let preferred = Partial(Rule::RefuseStaleCandidate, |_, from| from == 3);
    let bugs: [(SharedProtocol, _, _); 4] = [
        (Arc::new(one_pair), "servers = 5", Property::VotesAreFacts),
        (
            Arc::new(Partial(Rule::CountVotesOfThisTerm, |own, from| from > own)),
            "",
            Property::VotesAreFacts,
        ),
        (Arc::new(preferred), "servers = 5", Property::VotesAreFacts),
        (Arc::new(Special::PairReadsGuess), "", Property::MatchIsFact),
    ];
    for (number, (bug, servers, property)) in bugs.into_iter().enumerate() {
        let mut file =
            config(&format!("{servers}\nbounds = {{ terms = 2, commands = 1, crashes = 0 }}"));
        for except in
            [PropertySet::default(), PropertySet::all().without([property].into_iter().collect())]
        {
            file.settings.except = except;
            let report = check(&file, &bug, (Network::Any, Strategy::Layered)).summary;
            assert_eq!(report.verdict, Verdict::Violated, "bug {number}");
        }
    }
}

#[test]
fn right_code_that_depends_on_ids_holds_and_the_check_says_which_symmetry_is_left() {
    let file = config("bounds = { terms = 1, commands = 0, crashes = 0, heartbeats = 0 }");
    for (right, left) in [
        (Special::NeverCampaigns, "Symmetry reduction renames only among n1 n2, because"),
        (Special::HidesAnId, "Symmetry reduction is off, because"),
        (Special::SkipsFirstPeer, "Symmetry reduction is off, because"),
    ] {
        for search in exhaustive_searches() {
            let checked = check(&file, &(Arc::new(right) as _), search);
            assert_eq!(checked.summary.verdict, Verdict::Holds, "{search:?}");
            let said = checked.asymmetry.unwrap();
            assert!(said.starts_with(left), "{search:?}: {said}");
        }
    }
}

#[test]
fn a_check_that_requires_symmetry_does_not_hold_without_it() {
    let mutant: Option<SharedProtocol> = Some(Arc::new(Special::NeverCampaigns));
    let options = Options { mutant, requires_symmetry: true, ..Options::default() };
    let report = check::check(&config(ELECTION), &options, &Control::default()).unwrap();
    assert_eq!(report.summary.verdict, Verdict::Incomplete);
}

/// The record is compared with the text inside the program, so this also covers an incremental build and an installed program.
#[test]
fn the_linked_sources_are_all_files_of_raft_core() {
    let files = std::fs::read_dir(repository("model/core/src")).unwrap().map(|it| it.unwrap());
    let read = |it: std::fs::DirEntry| {
        (it.file_name().into_string().unwrap(), std::fs::read_to_string(it.path()).unwrap())
    };
    let linked = raft_core::sources().iter().map(|it| (it.0.to_owned(), it.1.to_owned()));
    let files = files.filter(|it| it.file_name() != "Cargo.toml");
    assert!(files.map(read).sorted().eq(linked), "list each file in model/core/src/sources.rs");
}

#[test]
fn no_edit_of_any_file_of_raft_core_keeps_the_record() {
    let sources = raft_core::sources();
    for (at, (name, text)) in sources.iter().enumerate() {
        let (mut edited, longer) = (sources.to_vec(), format!("{text} "));
        edited[at].1 = &longer;
        assert!(!is_recorded(&edited), "{name}");
        edited.remove(at);
        assert!(!is_recorded(&edited), "without {name}");
    }
}

#[test]
fn a_mutant_is_checked_although_its_raft_core_is_recorded() {
    let file = config(ELECTION);
    assert!(file.symmetry_check(Some(Arc::new(Paper)), file.renamings(), 1).is_needed());
}

#[test]
fn the_papers_rules_keep_their_symmetry() {
    for search in exhaustive_searches() {
        let checked = check(&config(ELECTION), &(Arc::new(Paper) as _), search);
        assert_eq!((checked.asymmetry, checked.summary.symmetry), (None, Some("servers")));
    }
}

#[test]
fn steps_that_only_the_fair_runs_take_are_checked_too() {
    let file = "servers = 2\nbounds = { terms = 1, commands = 0, crashes = 1 }";
    let asked = with_query(file, Kind::Liveness, "eventually anybody leads");
    let checked = check(&asked, &(Arc::new(Special::Tires) as _), (Network::Any, Strategy::Exact));
    assert!(checked.asymmetry.is_some());
}

#[test]
fn the_step_check_finds_a_bug_that_n1_does_not_have() {
    let bugs: [fn(u64, u64) -> bool; 3] =
        [|own, from| from < own, |own, _| own == 4, |_, from| from == 3];
    for is_affected in bugs {
        let bug = Partial(Rule::CandidateUpToDate, is_affected);
        let failure = slices(Sizes::new(3, 2, 2))
            .iter()
            .find_map(|it| enumerate(&it.size, &bug, 1, &Watch::default()).failure);
        assert!(matches!(failure.unwrap().fault, Fault::Broken(..)));
    }
}
