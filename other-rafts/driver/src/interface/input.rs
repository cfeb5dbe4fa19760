//! The inputs of a server.

use serde::{Deserialize, Serialize};

/// An input of a server. An input that is not possible changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "input", rename_all = "snake_case")]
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
    /// A call of this server gets an error instead of an answer. Without a request, a
    /// [connection breaks](Input::broken_connection).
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
    /// An operator asks a leader to hand over.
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
}

impl Input {
    /// Returns the input by which a server learns that its connection to another one has broken. A new connection is
    /// there at once. Only a Raft that [needs order](crate::Raft::needs_order) gets it.
    pub fn broken_connection(to: u64) -> Input {
        Input::Fail { to, message: String::new() }
    }

    /// Returns the server at the other end, if this is a [broken connection](Input::broken_connection).
    pub fn breaks_connection_to(&self) -> Option<u64> {
        match self {
            Input::Fail { to, message } if message.is_empty() => Some(*to),
            _ => None,
        }
    }
}
