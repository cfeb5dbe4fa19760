//! The hunt's judge sees only views. The theorem's conditions see messages and writes too. Both judge the same steps of
//! raft-core's mutants here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use raft_checker::evidence::mutants::{self, Mutant};
use raft_core::{
    Config, Effect, Entry, HaltReason, Index, Input, Message, Node, NodeId, Paper, PersistentState,
    Term,
};
use raft_driver::{Output, Raft as _, Server as _};
use raft_hunt::{Check, Finding};
use raft_steps::{Case, Fault, LoneServer, Stimulus};
use raft_testing::by_tier;
use raft_view::obligations::Obligation;
use raft_view::obligations::whole_log::up_to;
use raft_view::protocol::{Memory, Protocol};

use crate::subjects::{hunt, of_protocol, steps};

/// This mutant keeps `voted_for` into a new term. Its view then shows a vote that no message grants, and a hunt has to
/// believe the view.
const VOTE_ONLY_IN_THE_VIEW: (&str, Obligation) = ("AT-02", Obligation::VoteNeedsUpToDateLog);

/// A mutant whose steps are checked against the theorem's conditions while it takes them.
struct Watched {
    mutant: Mutant,
    faults: Arc<Mutex<Vec<Fault>>>,
    /// The whole log of each leader. A request stands for a prefix of it, and shows only the end of that.
    logs: Mutex<BTreeMap<(NodeId, Term), Vec<Entry>>>,
}

impl Watched {
    fn judge(&self, case: &Case) {
        self.faults.lock().unwrap().extend(case.judge(&self.mutant).err());
    }
}

impl Protocol for Watched {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        let (mut case, mut logs) =
            (Case::of(node.clone(), input.clone()), self.logs.lock().unwrap());
        if let Input::Receive { from, message: Message::AppendEntries(request) } = &input {
            let before = up_to(&logs[&(*from, request.term)], request.prev_log.index);
            case.stimulus = Stimulus::Input(input.clone(), [before, &request.entries].concat());
        }
        self.judge(&case);
        self.mutant.step(node, memory, input, effects);
        if effects
            .iter()
            .any(|it| matches!(it, Effect::Send { message: Message::AppendEntries(_), .. }))
        {
            logs.insert((node.config.id, node.current_term), LoneServer::of(node.clone()).log);
        }
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        let stored = Protocol::restart(&Paper, config.clone(), disk.clone(), applied)?;
        self.judge(&Case::new(LoneServer::of(stored), Stimulus::Restart));
        self.mutant.restart(config, disk, applied)
    }
}

/// Returns what the conditions find in the run of a finding, up to the step that the hunt has blamed.
fn faults_up_to_cause(mutant: &Mutant, finding: &Finding) -> Vec<Fault> {
    let faults = Arc::default();
    let logs = Mutex::default();
    let raft = of_protocol(Watched { mutant: mutant.clone(), faults: Arc::clone(&faults), logs });
    let ids: Vec<u64> = (1..=finding.run.start.len() as u64).collect();
    let mut servers: Vec<_> = ids.iter().map(|id| raft.start(*id, &ids)).collect();
    for step in &finding.run.steps[..finding.cause.step] {
        let place = usize::try_from(step.action.server - 1).unwrap();
        servers[place].input(&step.action.input, &mut Output::default());
    }
    faults.lock().unwrap().clone()
}

#[test]
#[ignore = "merge: a long hunt"]
fn the_hunt_blames_no_step_of_a_mutant_before_the_theorem_does() {
    let mut named_by_both = BTreeSet::<Obligation>::new();
    for mutant in mutants::all().iter().take(by_tier([8, 8, usize::MAX])) {
        // Each of these two is alone in showing its obligation soon.
        let most = if ["AT-03", "R-03"].contains(&mutant.id.as_str()) {
            20_000
        } else {
            by_tier([2_000, 2_000, 6_000])
        };
        for finding in hunt(&of_protocol(mutant.clone()), &steps(most)).findings {
            let Check::Obligation(obligation) = finding.cause.check else { continue };
            if (mutant.id.as_str(), obligation) == VOTE_ONLY_IN_THE_VIEW {
                continue;
            }
            let faults = faults_up_to_cause(mutant, &finding);
            let (id, name, script) = (&mutant.id, finding.cause.name(), &finding.script);
            assert!(
                !faults.is_empty(),
                "{id} keeps all obligations in the run of {name}:\n{script}"
            );
            let is_same =
                |fault: &Fault| matches!(fault, Fault::Broken(it, _) if *it == obligation);
            named_by_both.extend(faults.iter().any(is_same).then_some(obligation));
        }
    }
    assert!(
        named_by_both.len() >= by_tier([3, 3, 12]),
        "too little was compared: {named_by_both:?}"
    );
}
