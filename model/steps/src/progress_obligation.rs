//! The table of the progress obligations: the name of each, its source, and its sentence.

macro_rules! obligations {
    ($($variant:ident $name:literal $source:literal $sentence:literal;)+) => {
        /// What one server owes in one step, so that its cluster makes progress. The safety proof uses none of them.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum ProgressObligation {
            $(#[doc = concat!($sentence, " (", $source, ")")] $variant,)+
        }

        impl ProgressObligation {
            /// All of them, in the order in which a step is judged.
            pub const ALL: &'static [ProgressObligation] = &[$(ProgressObligation::$variant,)+];

            /// Returns its name in reports.
            pub const fn name(self) -> &'static str {
                match self { $(ProgressObligation::$variant => $name,)+ }
            }

            /// Returns its place in the paper or in the thesis.
            pub const fn source(self) -> &'static str {
                match self { $(ProgressObligation::$variant => $source,)+ }
            }

            /// Returns what it says, in one sentence.
            pub const fn sentence(self) -> &'static str {
                match self { $(ProgressObligation::$variant => $sentence,)+ }
            }
        }
    };
}

obligations! {
    TimerRunsOut "timer-runs-out" "Figure 2, Followers"
        "Nothing that can be repeated for ever puts off an election, except the current leader's requests and a granted vote.";
    TimerIsReset "timer-is-reset" "Figure 2, Followers and Candidates"
        "A server resets its election timer when it hears from its leader, grants a vote, campaigns or steps down.";
    LaterTermIsAdopted "later-term-is-adopted" "Figure 2, All Servers"
        "A server enters a later term when a member that it needs, or a candidate, tells it of one.";
    TimeoutStartsElection "timeout-starts-election" "5.2; thesis 3.10, 4.2.2"
        "A voter campaigns at an election timeout or TimeoutNow, and asks every other voter.";
    VoteIsGranted "vote-is-granted" "Figure 2, RequestVote 2; thesis 4.1, 9.6"
        "A server without a leader gives its free vote, or a pre-vote, to any log that is at least as up-to-date.";
    MajorityWins "majority-wins" "Figure 2, Candidates; thesis 9.6"
        "A candidate or pre-candidate counts every vote of its term, and wins with a majority.";
    LeaderStaysWithQuorum "leader-stays-with-quorum" "thesis 4.2.2, 6.2"
        "A leader steps down if no majority answers, and otherwise only for a later term, a transfer or its removal.";
    FollowerAnswers "follower-answers" "Figure 2, AppendEntries; Figure 13"
        "A follower answers its leader, accepts what fits its log, and learns the commit index.";
    HeartbeatReachesAll "heartbeat-reaches-all" "Figure 2, Leaders; thesis 6.4"
        "Every follower gets each heartbeat, with the commit index and the round of the newest read.";
    ReplyMovesNextIndex "reply-moves-next-index" "Figure 2, Leaders"
        "After an acknowledgement a leader sends what follows, and after a rejection what comes before.";
    NothingIsLeftWaiting "nothing-is-left-waiting" "Figure 2, All Servers and Leaders; 6; thesis 6.4"
        "A server commits, applies, serves a read and continues a membership change as soon as it can.";
    RequestGetsReply "request-gets-reply" "8; thesis 3.10, 6.2"
        "A command, read, transfer or membership change is accepted or refused, and is never forgotten.";
    IdleLeaderAccepts "idle-leader-accepts" "8; thesis 3.10, 4.1"
        "A leader with nothing in progress accepts a command, a read, a transfer, and a change of one member.";
    HeartbeatFindsGap "heartbeat-finds-gap" "5.3; 7"
        "Heartbeats let the leader find out what a follower lacks and send it, also behind a full window or a snapshot.";
}
