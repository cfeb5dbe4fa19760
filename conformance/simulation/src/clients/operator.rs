//! An operator who adds and moves members over HTTP, and relies on the answers as clients do.
//!
//! Each request gives a server an address that no other request contains. So the committed configurations
//! show which requests have taken effect.

use std::collections::{BTreeSet, HashMap};

use raft_core::{Entry, NodeId};
use raft_kv::api::{self, NewMember, Outcome};
use raft_node_core::AddressBook;

use crate::cluster::http::{ExchangeId, HttpRequest};
use crate::cluster::{Answered, Cluster};
use crate::failure::Failure;

#[derive(Debug, Default)]
pub(super) struct Operator {
    /// The number of requests so far.
    asked: u64,
    /// The addresses in the requests without an answer.
    waiting: HashMap<ExchangeId, String>,
    /// The addresses in the requests that were said to be not done.
    not_done: BTreeSet<String>,
    /// The addresses in committed configurations.
    committed: BTreeSet<String>,
    /// The number of committed entries that these are from.
    read: usize,
}

impl Operator {
    /// Asks `leader` to give a server a new address. If the server is not a member, it joins.
    pub(super) fn ask(
        &mut self,
        cluster: &mut Cluster,
        leader: NodeId,
        server: NodeId,
    ) -> Result<(), Failure> {
        self.asked += 1;
        let address = format!("{server}:{}", self.asked);
        let new = NewMember { peer_address: address.clone(), client_address: address.clone() };
        let request = HttpRequest {
            method: "POST",
            path: format!("/v1/members/{}", server.0),
            headers: Vec::new(),
            body: serde_json::to_vec(&new)?,
        };
        let exchange = cluster.request(leader, &request)?;
        self.waiting.extend(exchange.map(|exchange| (exchange, address)));
        Ok(())
    }

    /// Takes an answer. Returns false if it is for somebody else.
    pub(super) fn receive(&mut self, answered: &Answered) -> bool {
        let Some(address) = self.waiting.remove(&answered.exchange) else { return false };
        let failure = serde_json::from_slice::<api::Failure>(&answered.response.body);
        if failure.is_ok_and(|failure| failure.outcome == Outcome::NotDone) {
            self.not_done.insert(address);
        }
        true
    }

    /// Describes a request that was said to be not done and has taken effect, if there is one.
    pub(super) fn complaint(&mut self, decided: &[Entry]) -> Option<String> {
        let new = decided.get(self.read..).unwrap_or_default();
        self.read = decided.len();
        for membership in new.iter().filter_map(Entry::membership) {
            let addresses = AddressBook::of(membership).addresses.into_values();
            self.committed.extend(addresses.map(|address| address.peer));
        }
        let address = self.not_done.intersection(&self.committed).next()?;
        Some(format!(
            "the membership change for {address} was reported as not done, but was committed"
        ))
    }
}
