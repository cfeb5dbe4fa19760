//! A customer asks for a table, and the restaurant is full. It refuses. Once somebody has asked, it can start a
//! waiting list, and then a refusal names the list. A customer who hears of the list joins it. Nobody joins a
//! list that does not exist.

use raft_explore::{Findings, Initial, Input, Relevance, ServerStep, System};
use serde::{Deserialize, Serialize};

/// A customer and a restaurant.
#[derive(Clone, Copy)]
pub(crate) struct Restaurant {
    pub(crate) claim: Claim,
}

/// What the system claims about refusals.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Claim {
    /// The truth: customers can learn from each of them.
    Live,
    /// Customers learn nothing from them.
    Dead,
    /// All of them do the same as the one that names the list.
    Alike,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Server {
    Customer { has_asked: bool, is_on_list: bool },
    Restaurant { was_asked: bool, has_list: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Message {
    Request,
    Refusal { has_list: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    Ask,
    StartList,
}

impl System for Restaurant {
    type Server = Server;
    type Message = Message;
    type Action = Action;
    type Used = ();
    type History = ();
    type Fact = ();

    fn initial(&self) -> Initial<Self> {
        let customer = Server::Customer { has_asked: false, is_on_list: false };
        let servers = vec![customer, Server::Restaurant { was_asked: false, has_list: false }];
        Initial { servers, sent: vec![], used: (), history: (), findings: Findings::default() }
    }

    fn receiver(&self, message: &Message) -> usize {
        usize::from(*message == Message::Request)
    }

    fn actions(&self, server: &Server, (): ()) -> Vec<(Action, ())> {
        match server {
            Server::Customer { has_asked: false, .. } => vec![(Action::Ask, ())],
            Server::Restaurant { was_asked: true, has_list: false } => {
                vec![(Action::StartList, ())]
            }
            _ => Vec::new(),
        }
    }

    fn step(&self, server: &Server, input: Input<'_, Self>) -> Option<ServerStep<Self>> {
        let (server, sent) = match (input, *server) {
            (Input::Act(Action::Ask), _) => {
                (Server::Customer { has_asked: true, is_on_list: false }, vec![Message::Request])
            }
            (Input::Act(Action::StartList), _) => {
                (Server::Restaurant { was_asked: true, has_list: true }, vec![])
            }
            (Input::Receive(Message::Request), Server::Restaurant { has_list, .. }) => {
                let refusal = Message::Refusal { has_list };
                (Server::Restaurant { was_asked: true, has_list }, vec![refusal])
            }
            (Input::Receive(Message::Refusal { has_list: true }), _) => {
                (Server::Customer { has_asked: true, is_on_list: true }, vec![])
            }
            (Input::Receive(_), _) => (*server, vec![]),
        };
        Some(ServerStep { server, sent, facts: vec![], findings: Findings::default() })
    }

    fn record(&self, (): &mut (), (): &()) -> Findings {
        Findings::default()
    }

    fn check(&self, servers: &[&Server], (): &()) -> Findings {
        let is_on_list = matches!(servers[0], Server::Customer { is_on_list: true, .. });
        let has_list = matches!(servers[1], Server::Restaurant { has_list: true, .. });
        Findings { broken: u64::from(is_on_list && !has_list), witnessed: 0 }
    }

    fn progress(&self, _: &[&Server], (): ()) -> u64 {
        0
    }

    fn renamings(&self) -> Vec<Vec<usize>> {
        vec![vec![0, 1]]
    }

    fn rename_server(&self, _: usize, server: &Server) -> Server {
        *server
    }

    fn rename_message(&self, _: usize, message: &Message) -> Message {
        *message
    }

    fn relevance(&self, message: &Message, receiver: &Server) -> Relevance<Message> {
        match (message, self.claim) {
            _ if matches!(receiver, Server::Restaurant { was_asked: false, .. }) => Relevance::Live,
            (Message::Request, _) => Relevance::Refused(Message::Request),
            (Message::Refusal { .. }, Claim::Live) => Relevance::Live,
            (Message::Refusal { .. }, Claim::Dead) => Relevance::Dead,
            (Message::Refusal { .. }, Claim::Alike) => {
                Relevance::Like(Message::Refusal { has_list: true })
            }
        }
    }

    fn learns_from_refusals(&self, server: &Server) -> bool {
        self.claim != Claim::Dead && matches!(server, Server::Customer { .. })
    }
}
