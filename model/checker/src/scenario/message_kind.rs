//! The kinds of messages, by name.

use raft_core::Message;

macro_rules! kinds {
    ($($(#[$about:meta])+ $kind:ident,)+) => {
        /// A kind of message.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum MessageKind {
            $($(#[$about])+ $kind,)+
        }

        impl MessageKind {
            /// All kinds.
            pub const ALL: [MessageKind; [$(stringify!($kind)),+].len()] = [$(MessageKind::$kind),+];

            /// Returns the kind of a message.
            pub fn of(message: &Message) -> MessageKind {
                match message { $(Message::$kind(_) => MessageKind::$kind,)+ }
            }

            /// Returns its name in files.
            pub const fn name(self) -> &'static str {
                match self { $(MessageKind::$kind => stringify!($kind),)+ }
            }
        }
    };
}

kinds! {
    /// A candidate's request for a vote.
    RequestVote,
    /// The reply to RequestVote.
    RequestVoteReply,
    /// A leader's entries, or its heartbeat.
    AppendEntries,
    /// The reply to AppendEntries.
    AppendEntriesReply,
    /// A leader's snapshot.
    InstallSnapshot,
    /// The reply to InstallSnapshot.
    InstallSnapshotReply,
    /// A server's question whether it would get a vote.
    PreVote,
    /// The reply to PreVote.
    PreVoteReply,
    /// A leader's request to start an election at once.
    TimeoutNow,
}
