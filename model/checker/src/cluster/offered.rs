//! Decides which inputs the searches and the random runs give to a server.
//!
//! A host can give every input to every role. Most of these inputs are ignored or refused, and as steps they would only use up
//! budgets. So each is tried on a copy of the node, and is left out only if it changes nothing and does no more than refuse.

use raft_core::{Effect, Node, Role, Term};
use raft_trace::Action;
use raft_view::protocol::{Protocol, are_equal};

use super::execution::input_of;
use super::server::{Server, leadership};

impl Server {
    /// Returns whether an action that is enabled is also a step of the model.
    pub(crate) fn is_offered(
        &self,
        protocol: &dyn Protocol,
        action: &Action,
        max_term: Term,
    ) -> bool {
        self.node().is_none_or(|it| is_for_role(it, action))
            || self.reacts_out_of_role(protocol, action, max_term)
    }

    /// Returns whether the server acts on an input that its role should ignore or refuse, and stays within `max_term`.
    pub(crate) fn reacts_out_of_role(
        &self,
        protocol: &dyn Protocol,
        action: &Action,
        max_term: Term,
    ) -> bool {
        let process = self.process.as_ref().filter(|it| !is_for_role(&it.node, action));
        let Some((process, input)) = process.and_then(|it| Some((it, input_of(action)?))) else {
            return false;
        };
        let (mut node, mut memory) = (process.node.clone(), process.memory.clone());
        let mut effects = Vec::new();
        protocol.step(&mut node, &mut memory, input, &mut effects);
        let is_idle = effects.iter().all(is_refusal)
            && are_equal((&node, &memory), (&process.node, &process.memory));
        !is_idle && node.current_term <= max_term.max(process.node.current_term)
    }
}

/// Returns whether Raft has a rule for this action in the node's role.
pub(crate) fn is_for_role(node: &Node, action: &Action) -> bool {
    let leads = leadership(node);
    match action {
        Action::Heartbeat { .. }
        | Action::Propose { .. }
        | Action::Read { .. }
        | Action::ChangeMembers { .. } => leads.is_some(),
        Action::CheckQuorum { .. } => leads.is_some() && node.config.stability.check_quorum,
        Action::EndTransfer { .. } => leads.is_some_and(|it| it.transfer.is_some()),
        Action::TransferLeadership { to, .. } => {
            leads.is_some_and(|it| it.transfer.is_none())
                && *to != node.id()
                && node.membership.voters.contains(to)
        }
        Action::ElectionTimeout { .. } => leads.is_none(),
        Action::LeaderSilent { .. } => matches!(node.role, Role::Follower { in_contact: true, .. }),
        Action::Variant { .. } => false,
        _ => true,
    }
}

pub(crate) fn is_refusal(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::ProposalRefused { .. }
            | Effect::ReadRefused { .. }
            | Effect::TransferRefused { .. }
            | Effect::MembershipRefused { .. }
    )
}
