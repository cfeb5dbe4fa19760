//! Sends the inquiries of one round, and collects their answers as they arrive.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::NodeId;
use raft_node_core::messages::inquiry::{Answer, Inquiry};
use tokio::task::JoinSet;

use super::{Connector, printable};

/// The time after which an unanswered inquiry is sent again on another connection. A dial to the former IP address of a
/// pod hangs, and the pod's successor must hear of its cluster before it bootstraps another.
pub(crate) const REPEAT: Duration = Duration::from_millis(400);

/// The time for which a server listens before it creates a cluster. Running members ask it at least twice in that time.
pub(crate) const LISTENING: Duration = Duration::from_secs(1);

/// The time before each warning of a server without a cluster. While servers start and elect a leader, waiting is normal.
pub(crate) const WARNING: Duration = Duration::from_secs(5);

pub(crate) struct Inquirer {
    connector: Connector,
    inquiry: Inquiry,
    /// Each address with the server that is expected there.
    asked: BTreeMap<String, Option<NodeId>>,
    in_flight: JoinSet<(String, Answer)>,
    /// The addresses at which nobody has answered, and the reminders to them.
    silent: BTreeSet<String>,
    reminders: JoinSet<()>,
}

impl Inquirer {
    pub(crate) fn new(connector: &Connector, inquiry: Inquiry) -> Inquirer {
        let (asked, in_flight, silent, reminders) = Default::default();
        Inquirer { connector: connector.clone(), inquiry, asked, in_flight, silent, reminders }
    }

    /// Asks the addresses that this round has not asked yet. `expected` names the server at each, if that is known.
    pub(crate) fn ask(
        &mut self,
        addresses: &BTreeSet<String>,
        expected: impl Fn(&str) -> Option<NodeId>,
    ) {
        for address in addresses {
            if !self.asked.contains_key(address) {
                let (connector, inquiry) = (self.connector.clone(), self.inquiry.clone());
                let expected = expected(address);
                self.asked.insert(address.clone(), expected);
                self.in_flight.spawn(inquire(connector, address.clone(), expected, inquiry));
            }
        }
    }

    /// Sends the inquiry again to the silent addresses, without waiting for answers. A server that starts there has to hear
    /// of this one while it listens, also if a hanging dial elsewhere keeps the round open.
    pub(crate) fn remind_silent(&mut self) {
        for address in self.silent.clone() {
            let (connector, inquiry) = (self.connector.clone(), self.inquiry.clone());
            let expected = self.asked[&address];
            self.reminders
                .spawn(async move { drop(connector.inquire(&address, expected, &inquiry).await) });
        }
    }

    /// Returns the next answer with its address, or none if all have arrived.
    pub(crate) async fn next(&mut self) -> Option<(String, Answer)> {
        let (address, answer) = self.in_flight.join_next().await?.ok()?;
        let has_failed = matches!(answer, Answer::Silent(_) | Answer::Unknown(_));
        self.silent.extend(has_failed.then(|| address.clone()));
        Some((address, answer))
    }
}

/// Returns the first outcome of any attempt. The time limit of the first attempt bounds their number.
async fn inquire(
    connector: Connector,
    address: String,
    expected: Option<NodeId>,
    inquiry: Inquiry,
) -> (String, Answer) {
    if let Err(error) = connector.first_lookup(&address).await {
        return (address, Answer::Silent(printable(&error.to_string())));
    }
    let mut attempts = JoinSet::new();
    loop {
        let (connector, at, inquiry) = (connector.clone(), address.clone(), inquiry.clone());
        attempts.spawn(async move { connector.inquire(&at, expected, &inquiry).await });
        if let Ok(Some(outcome)) = tokio::time::timeout(REPEAT, attempts.join_next()).await {
            let answer = outcome.map(|it| it.unwrap_or_else(Answer::from));
            return (address, answer.unwrap_or_else(|error| Answer::Unknown(error.to_string())));
        }
    }
}
