//! The inputs of a server.

use serde::{Deserialize, Serialize};

use crate::interface::host::HostInput;

/// An input of a server. An input that is not possible changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "input", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Input {
    /// A message arrives.
    Receive {
        /// The sender.
        from: u64,
        /// What the sender's driver gave to [`Output::send`](crate::Output::send).
        message: String,
        /// The request of the call that it answers, if it answers one. That call is in the view.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        answers: Option<String>,
    },
    /// The server has heard no leader for too long.
    ElectionTimeout,
    /// The timer of a leader runs out, and it sends heartbeats.
    Heartbeat,
    /// A client proposes a command.
    Propose {
        /// The command.
        command: String,
    },
    /// The process ends at once, and starts again from what it had stored.
    Restart {
        /// How many writes of the input before this one were done; none if all were.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        writes: Option<u64>,
    },
    /// A call of this server gets an error instead of an answer.
    Fail {
        /// The server that was called.
        to: u64,
        /// The request.
        message: String,
    },
    /// A client reads.
    Read {
        /// The number of the read, from 1 on.
        id: u64,
    },
    /// An operator asks a leader to transfer leadership.
    Transfer {
        /// The server that should lead.
        to: u64,
    },
    /// An operator asks a leader to replace the members of the cluster.
    ChangeMembers {
        /// The servers that should vote.
        voters: Vec<u64>,
        /// The servers that should receive the log, and neither vote nor count.
        learners: Vec<u64>,
    },
    /// The server replaces the entries that it has applied by a snapshot.
    Snapshot,
    /// A leader checks whether a majority has answered since the last check.
    CheckQuorum,
    /// A follower has not heard its leader for the shortest election timeout, and may vote for another one.
    LeaderSilent,
    /// The time for a transfer is over.
    EndTransfer,
    /// The connection to another server has broken, and a new one is there at once. Only a Raft that
    /// [needs order](crate::Raft::needs_order) gets this.
    Disconnect {
        /// The server at the other end.
        peer: u64,
    },
    /// An input of the host, which goes to [`Server::host_input`](crate::Server::host_input). No trace contains one.
    #[serde(skip)]
    Host(HostInput),
}

impl From<HostInput> for Input {
    fn from(input: HostInput) -> Input {
        Input::Host(input)
    }
}

/// The inputs of a request in protocol 1. Those of the host have their own names there, and a broken connection is a
/// failed call without a request.
pub(super) mod on_the_wire {
    use std::sync::Arc;

    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{HostInput, Input};

    struct Written<'i>(&'i Input);

    impl Serialize for Written<'_> {
        fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            match self.0 {
                Input::Host(input) => input.serialize(to),
                Input::Disconnect { peer } => {
                    Input::Fail { to: *peer, message: String::new() }.serialize(to)
                }
                input => input.serialize(to),
            }
        }
    }

    pub(crate) fn serialize<S: Serializer>(all: &[Arc<Input>], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(all.iter().map(|it| Written(it)))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<Arc<Input>>, D::Error> {
        let read = |value: &serde_json::Value| match Input::deserialize(value) {
            Ok(Input::Fail { to, message }) if message.is_empty() => {
                Ok(Input::Disconnect { peer: to })
            }
            Ok(input) => Ok(input),
            Err(error) => {
                HostInput::deserialize(value).map(Input::Host).or(Err(D::Error::custom(error)))
            }
        };
        Vec::deserialize(from)?.iter().map(|it| read(it).map(Arc::new)).collect()
    }
}
