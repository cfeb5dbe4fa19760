//! The types of Raft messages, as named in a scenario's `lost` list.

use raft_core::Message;

macro_rules! kinds {
    ($($(#[$about:meta])+ $kind:ident,)+) => {
        /// The type of a Raft message, without its contents.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum MessageKind {
            $($(#[$about])+ $kind,)+
        }

        impl MessageKind {
            /// All message types.
            pub const ALL: [MessageKind; [$(stringify!($kind)),+].len()] = [$(MessageKind::$kind),+];

            /// Returns the type of a message, unless a variant has added it.
            pub fn of(message: &Message) -> Option<MessageKind> {
                match message {
                    $(Message::$kind(_) => Some(MessageKind::$kind),)+
                    Message::Variant { .. } => None,
                }
            }

            /// Returns the name that scenario files use for this type.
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
    /// A pre-candidate's request to learn whether it would be granted a vote.
    PreVote,
    /// The reply to PreVote.
    PreVoteReply,
    /// A leader's request to start an election at once.
    TimeoutNow,
}
