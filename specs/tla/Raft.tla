-------------------------------- MODULE Raft --------------------------------
(* Raft, after "In Search of an Understandable Consensus Algorithm" (Ongaro and Ousterhout, 2014;
   figures and bare section numbers are the paper's) and Ongaro's dissertation ("thesis").

   A server is a record s. Each rule is an operator from a server to the server after the rule.
   Step(s, input) puts the rules together, and Next lets one server take one Step. A step is
   atomic: what it writes is on the disk before its messages leave.

   Comments give the rules in our words; "Leaders 4" is the fourth rule under that heading of
   Figure 2. "Choice" marks what the sources leave open, "Departure" what they say otherwise.
   Without snapshots and changes of the members, Base is 0 and IsQuorum is a plain majority. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS Servers,      \* the names of all servers
          Founders,     \* those that vote at first; the others may join
          Commands,     \* what clients may propose
          ReadIds,      \* the names of reads
          Changes,      \* the [voters, learners] for which an operator may ask
          Batch,        \* the most entries in one AppendEntries
          Window,       \* how far beyond matchIndex a leader sends without waiting for a reply
          PreVote,      \* whether thesis 9.6 is in force; FALSE for plain Figure 2
          CheckQuorum   \* whether thesis 6.2 and 4.2.3 are; FALSE for plain Figure 2

None   == "none"
Max(S) == CHOOSE x \in S : \A y \in S : x >= y
Min(S) == CHOOSE x \in S : \A y \in S : x <= y

---- (* STATE *) -----------------------------------------------------------------------------------

NoConfig == [voters |-> {}, oldVoters |-> {}, learners |-> {}]
NoOutput == [sent |-> {}, applied |-> <<>>, served |-> {}, refused |-> {}, resetTimer |-> FALSE]

\* Figure 2, State, with the values at the first start.
NewServer(i) ==
  [id           |-> i,
   role         |-> "follower", \* or "precandidate", "candidate", "leader", "down"
   \* Persistent, on all servers
   currentTerm  |-> 0,          \* the latest term that it has seen
   votedFor     |-> None,       \* who has its vote in that term
   log          |-> <<>>,       \* the entries after the snapshot, each with its term
   snapshot     |-> [index |-> 0, term |-> 0, config |-> NoConfig, data |-> <<>>],
   \* Volatile, on all servers
   commitIndex  |-> 0,          \* the highest entry that it knows to be committed
   stateMachine |-> <<>>,       \* the applied entries; their number is lastApplied
   \* Volatile, on followers and candidates
   leader       |-> None,       \* the leader of its term
   inContact    |-> FALSE,      \* whether that one was heard within the shortest election timeout
   votes        |-> {},         \* who has granted a vote, or a pre-vote
   \* Volatile, on leaders
   nextIndex    |-> <<>>,       \* for each follower, the next entry to send
   matchIndex   |-> <<>>,       \* for each follower, the highest entry known to be there
   probing      |-> {},         \* the followers whose nextIndex is still a guess
   reads        |-> {},         \* the reads that wait
   round        |-> 0,          \* the number of reads in this term
   ackedRound   |-> <<>>,       \* for each follower, the latest round that it has returned
   answered     |-> {},         \* who has answered since the last check of the quorum
   transfer     |-> None,       \* to whom it hands over
   \* No state: the output of the step so far. It is NoOutput between steps.
   out          |-> NoOutput]

LastApplied(s) == Len(s.stateMachine)
Followers(s)   == DOMAIN s.nextIndex

\* Indexes begin at 1. The log holds those after Base, and knows the term at Base as well (7).
Base(s)          == s.snapshot.index
LastIndex(s)     == Base(s) + Len(s.log)
EntryAt(s, n)    == s.log[n - Base(s)]
Entries(s, a, b) == SubSeq(s.log, a - Base(s), b - Base(s))
TermAt(s, n)     == IF n = Base(s) THEN s.snapshot.term ELSE EntryAt(s, n).term
LastTerm(s)      == TermAt(s, LastIndex(s))
Has(s, n, term)  == n \in Base(s)..LastIndex(s) /\ TermAt(s, n) = term

\* The last index up to n with this term or an earlier one; Base - 1 if that is in the snapshot.
LastWithin(s, n, term) ==
  Max({Base(s) - 1} \cup {k \in Base(s)..Min({n, LastIndex(s)}) : TermAt(s, k) <= term})

\* 6: a server goes by the latest configuration in its log, committed or not.
ConfigIndex(s, n) == Max({Base(s)} \cup {k \in Base(s) + 1..n : EntryAt(s, k).type = "config"})
LoggedConfig(s, n) ==
  LET k == ConfigIndex(s, n) IN IF k = Base(s) THEN s.snapshot.config ELSE EntryAt(s, k).config
ConfigAt(s, n) ==
  LET c == LoggedConfig(s, n)
  IN IF c = NoConfig /\ s.id \in Founders THEN [c EXCEPT !.voters = Founders] ELSE c
Config(s)          == ConfigAt(s, LastIndex(s))
ConfigCommitted(s) == ConfigIndex(s, LastIndex(s)) <= s.commitIndex
IsJoint(c)         == c.oldVoters # {}
Voters(c)          == c.voters \cup c.oldVoters
Members(c)         == Voters(c) \cup c.learners

\* 6: a joint configuration needs a majority of the old voters and one of the new voters.
IsMajority(S, voters) == 2 * Cardinality(S \cap voters) > Cardinality(voters)
IsQuorum(S, c) == IsMajority(S, c.voters) /\ (IsJoint(c) => IsMajority(S, c.oldVoters))

\* A message is [src, to, term, body]. The sender is Figure 2's leaderId and candidateId.
Send(s, receivers, body) ==
  [s EXCEPT !.out.sent =
     @ \cup {[src |-> s.id, to |-> j, term |-> s.currentTerm, body |-> body] : j \in receivers}]
Reply(s, m, body) == Send(s, {m.src}, body)
ResetTimer(s)     == [s EXCEPT !.out.resetTimer = TRUE]

\* A server that leaves a role forgets the state of that role, and refuses the reads that wait.
Become(s, role) ==
  [s EXCEPT !.role = role, !.leader = None, !.inContact = FALSE, !.votes = {},
            !.nextIndex = <<>>, !.matchIndex = <<>>, !.probing = {}, !.reads = {}, !.round = 0,
            !.ackedRound = <<>>, !.answered = {}, !.transfer = None,
            !.out.refused = @ \cup {r.id : r \in s.reads}]

\* A leader has no election timer, so it starts one when it becomes a follower.
StepDown(s) == Become(IF s.role = "leader" THEN ResetTimer(s) ELSE s, "follower")

\* Figure 2, State: term, vote and log are on stable storage, and a crash loses the rest. The
\* state machine begins again at the snapshot, which holds only committed entries (7).
Crash(s) == [Become(s, "down") EXCEPT !.commitIndex = Base(s), !.stateMachine = s.snapshot.data]

\* 5.2: a server starts as a follower.
Restart(s) == Become(s, "follower")

---- (* RULES FOR ALL SERVERS *) -------------------------------------------------------------------

\* Figure 2, All Servers 1: while commitIndex > lastApplied, apply the next entry (5.3).
ApplyCommitted(s) ==
  LET new == Entries(s, LastApplied(s) + 1, s.commitIndex)
  IN [s EXCEPT !.stateMachine = @ \o new, !.out.applied = new]

\* Figure 2, All Servers 2: a request or reply with a term above currentTerm makes the server a
\* follower in that term (5.1). It has not voted there.
AdoptTerm(s, term) ==
  IF term > s.currentTerm
  THEN [StepDown(s) EXCEPT !.currentTerm = term, !.votedFor = None] ELSE s

---- (* APPENDENTRIES RPC *) -----------------------------------------------------------------------

\* Figure 2, AppendEntries, Arguments: the request with the entries first..last.
AppendEntries(s, first, last) ==
  [type |-> "AppendEntries", prevLogIndex |-> first - 1, prevLogTerm |-> TermAt(s, first - 1),
   entries |-> Entries(s, first, last), leaderCommit |-> s.commitIndex, round |-> s.round]

LastNew(req) == req.prevLogIndex + Len(req.entries)

\* Figure 2, AppendEntries, Results: success is true in Matched, false in Stale and Conflict.
\* Choice: nothing ties a reply to its request, so it names the index that it is about.
Matched(type, req, n) == [type |-> type, result |-> "matched", index |-> n, round |-> req.round]

\* Figure 2, AppendEntries 1, and Figure 13, step 1: refuse a term below currentTerm (5.1).
Stale(type, req) == [type |-> type, result |-> "stale", round |-> req.round]

\* Figure 2, AppendEntries 2: refuse unless the log has an entry of prevLogTerm at prevLogIndex.
\* Choice (end of 5.3): the hint is the last entry that can still agree with the leader's log.
Conflict(s, req) ==
  LET n == LastWithin(s, req.prevLogIndex, req.prevLogTerm)
  IN [type |-> "AppendEntriesReply", result |-> "conflict", index |-> req.prevLogIndex,
      hintIndex |-> n, hintTerm |-> TermAt(s, n), round |-> req.round]

\* Entries within the snapshot are committed, so they agree with the leader's (5.4).
Agrees(s, n, term) == n < Base(s) \/ Has(s, n, term)

\* Figure 2, AppendEntries 3: if an entry has the index of a new one and another term, delete it
\* and all after it (5.3).
DeleteConflicts(s, req) ==
  LET conflicts == {n \in req.prevLogIndex + 1..Min({LastNew(req), LastIndex(s)}) :
                      ~Agrees(s, n, req.entries[n - req.prevLogIndex].term)}
  IN IF conflicts = {} THEN s ELSE [s EXCEPT !.log = Entries(s, Base(s) + 1, Min(conflicts) - 1)]

\* Figure 2, AppendEntries 4: append the entries that the log does not have yet.
AppendNew(s, req) ==
  [s EXCEPT !.log = @ \o SubSeq(req.entries, LastIndex(s) - req.prevLogIndex + 1, Len(req.entries))]

\* Figure 2, AppendEntries 5: if leaderCommit > commitIndex, commitIndex becomes the lesser of
\* leaderCommit and the index of the last new entry. Departure: for a late or short request that
\* can be below commitIndex, which stays then, because Figure 2, State, lets it only increase.
LearnCommit(s, req) == [s EXCEPT !.commitIndex = Max({@, Min({req.leaderCommit, LastNew(req)})})]

\* Figure 2, Candidates 3: a candidate that hears from the new leader becomes a follower.
\* Followers 2: to hear from the current leader puts off the election timeout.
Follow(s, leader) ==
  ResetTimer([StepDown(s) EXCEPT !.leader = leader, !.inContact = PreVote \/ CheckQuorum])

\* Figure 2, AppendEntries, Receiver implementation: steps 1 to 5 in their order.
OnAppendEntries(s, m) ==
  LET req == m.body
      f   == Follow(s, m.src)
  IN IF m.term < s.currentTerm THEN Reply(s, m, Stale("AppendEntriesReply", req))             \* 1
     ELSE IF ~Agrees(f, req.prevLogIndex, req.prevLogTerm) THEN Reply(f, m, Conflict(f, req)) \* 2
     ELSE Reply(LearnCommit(AppendNew(DeleteConflicts(f, req), req), req),                    \* 3-5
                m, Matched("AppendEntriesReply", req, LastNew(req)))

---- (* REQUESTVOTE RPC *) -------------------------------------------------------------------------

\* Figure 2, RequestVote, Arguments. `transfer`: the leader asked for the election (thesis 4.2.3).
RequestVote(s, transfer) ==
  [type |-> "RequestVote", lastLogIndex |-> LastIndex(s), lastLogTerm |-> LastTerm(s),
   transfer |-> transfer]

\* Figure 2, RequestVote, Results.
Vote(granted) == [type |-> "RequestVoteReply", voteGranted |-> granted]

\* 5.4.1: the log with the later last term is more up to date; with equal terms, the longer one.
UpToDate(req, s) == \/ req.lastLogTerm > LastTerm(s)
                    \/ req.lastLogTerm = LastTerm(s) /\ req.lastLogIndex >= LastIndex(s)

\* Figure 2, RequestVote 1: refuse a term below currentTerm (5.1). RequestVote 2: grant the vote
\* if votedFor is None or the candidate, whose log is at least as up to date (5.2, 5.4).
\* Followers 2: to grant a vote puts off the election timeout. Choice: it ends a pre-vote.
OnRequestVote(s, m) ==
  IF m.term < s.currentTerm THEN Reply(s, m, Vote(FALSE))                                 \* 1
  ELSE IF s.votedFor \in {None, m.src} /\ UpToDate(m.body, s)                             \* 2
       THEN LET f == IF s.role = "precandidate" THEN StepDown(s) ELSE s
            IN Reply(ResetTimer([f EXCEPT !.votedFor = m.src]), m, Vote(TRUE))
       ELSE Reply(s, m, Vote(FALSE))

---- (* SNAPSHOTS AND THE INSTALLSNAPSHOT RPC *) ---------------------------------------------------

\* 7: a server replaces the applied entries by its state, with the index and term of the last of
\* them and the configuration at that index.
TakeSnapshot(s) ==
  LET n == LastApplied(s)
  IN [s EXCEPT !.log = Entries(s, n + 1, LastIndex(s)),
               !.snapshot = [index |-> n, term |-> TermAt(s, n), config |-> LoggedConfig(s, n),
                             data |-> s.stateMachine]]

\* Figure 13, Arguments. The snapshot is one chunk, so steps 2 to 4 have nothing to do.
InstallSnapshot(s) == [type |-> "InstallSnapshot", snapshot |-> s.snapshot, round |-> s.round]

\* Figure 13, step 6: a log that has the snapshot's last entry keeps what follows it. Steps 5, 7, 8:
\* otherwise the snapshot replaces the log, the state machine and the configuration.
\* Departure: in step 6 the server does not save the snapshot, and applies its own entries instead.
Install(s, snapshot) ==
  IF Agrees(s, snapshot.index, snapshot.term)
  THEN [s EXCEPT !.commitIndex = Max({@, snapshot.index})]
  ELSE [s EXCEPT !.snapshot = snapshot, !.log = <<>>,
                 !.stateMachine = snapshot.data, !.commitIndex = snapshot.index]

OnInstallSnapshot(s, m) ==
  IF m.term < s.currentTerm THEN Reply(s, m, Stale("InstallSnapshotReply", m.body))       \* 1
  ELSE Reply(Install(Follow(s, m.src), m.body.snapshot),
             m, Matched("InstallSnapshotReply", m.body, m.body.snapshot.index))

---- (* RULES FOR LEADERS *) -----------------------------------------------------------------------

\* Applies a rule for each of some followers. Their order makes no difference.
ForEach(s, followers, Rule(_, _)) ==
  LET after[S \in SUBSET followers] ==
        IF S = {} THEN s ELSE LET j == CHOOSE j \in S : TRUE IN Rule(after[S \ {j}], j)
  IN after[followers]

\* Figure 2, Leaders 3: AppendEntries begins at the follower's nextIndex. Choice: it has at most
\* Batch entries. 7: if the leader has discarded the first of them, it sends its snapshot.
SendNext(s, j, most) ==
  LET next == s.nextIndex[j]
  IN Send(s, {j}, IF next <= Base(s) THEN InstallSnapshot(s)
                  ELSE AppendEntries(s, next, Min({LastIndex(s), next + most - 1})))
SendBatch(s, j) == SendNext(s, j, Batch)

\* Figure 2, Leaders 3: send while the last index >= nextIndex. Departure (thesis 10.2.2): unless it
\* is probing, the leader advances nextIndex without waiting for the reply, as far as Window allows.
\* A follower that is probed gets nothing here, until it has accepted a request.
RECURSIVE Replicate(_, _)
Replicate(s, j) ==
  LET n == Min({Batch, Min({LastIndex(s), s.matchIndex[j] + Window}) - s.nextIndex[j] + 1})
  IN IF j \notin Followers(s) \ s.probing \/ n <= 0 THEN s
     ELSE IF s.nextIndex[j] <= Base(s) THEN SendNext(s, j, n)
     ELSE Replicate([SendNext(s, j, n) EXCEPT !.nextIndex[j] = @ + n], j)

\* Figure 2, Leaders 1: when idle, send each follower an empty AppendEntries (5.2). Choice: one
\* that needs the snapshot gets that, and the empty request too where contact matters.
Heartbeat(s) ==
  LET behind == {j \in Followers(s) : s.nextIndex[j] <= Base(s) /\ (PreVote \/ CheckQuorum)}
  IN Send(ForEach(s, Followers(s), LAMBDA t, j : SendNext(t, j, 0)),
          behind, AppendEntries(s, Base(s) + 1, Base(s)))

\* Figure 2, State: nextIndex begins after the leader's last entry, and matchIndex at 0.
\* Become has cleared both, so they are reinitialized after every election.
Track(s, followers) ==
  LET Keep(f, initial) == [j \in followers |-> IF j \in DOMAIN f THEN f[j] ELSE initial]
  IN [s EXCEPT !.nextIndex = Keep(@, LastIndex(s) + 1), !.matchIndex = Keep(@, 0),
               !.ackedRound = Keep(@, 0), !.answered = @ \cap followers,
               !.probing = (@ \cap followers) \cup (followers \ Followers(s))]

AppendEntry(s, entry) == ForEach([s EXCEPT !.log = Append(@, entry)], Followers(s), Replicate)

\* Figure 2, Leaders 1: upon election, send AppendEntries to each server. Departure: it is not
\* empty, but has the blank entry with which a leader begins its term (8).
BecomeLeader(s) ==
  LET t == Track(Become(s, "leader"), Members(Config(s)) \ {s.id})
  IN ForEach(AppendEntry(t, [term |-> t.currentTerm, type |-> "noop"]), Followers(t), SendBatch)

\* Figure 2, Leaders 2: append a client's command; it is answered when it is in out.applied (5.3).
\* A leader that hands over takes no commands (thesis 3.10).
Propose(s, command) ==
  IF s.transfer # None THEN s
  ELSE AppendEntry(s, [term |-> s.currentTerm, type |-> "command", command |-> command])

\* Figure 2, Leaders 3, on success: update nextIndex and matchIndex (5.3). Neither goes back.
OnMatched(s, j, n) ==
  LET match == Max({s.matchIndex[j], n})
  IN [s EXCEPT !.matchIndex[j] = match, !.nextIndex[j] = Max({@, match + 1}),
               !.probing = IF match + 1 >= s.nextIndex[j] THEN @ \ {j} ELSE @]

\* Figure 2, Leaders 3, if the logs disagree: lower nextIndex and try again (5.3). Choice: it skips
\* all that the hint rules out, and a refusal that is out of date changes nothing.
OnConflict(s, j, reply) ==
  LET prev == Min({LastWithin(s, reply.hintIndex, reply.hintTerm), reply.index - 1})
  IN IF /\ s.matchIndex[j] < reply.index /\ reply.index < s.nextIndex[j]
        /\ j \in s.probing => reply.index = s.nextIndex[j] - 1
     THEN SendBatch([s EXCEPT !.nextIndex[j] = Max({prev, s.matchIndex[j]}) + 1,
                              !.probing = @ \cup {j}], j)
     ELSE s

\* Figure 2, Leaders 4: commitIndex moves up to an N that a majority of matchIndex has reached, if
\* entry N is of currentTerm (5.3, 5.4). The leader counts only where it is a voter (6).
Committable(s) ==
  {N \in s.commitIndex + 1..LastIndex(s) :
     /\ IsQuorum({s.id} \cup {j \in Followers(s) : s.matchIndex[j] >= N}, Config(s))
     /\ TermAt(s, N) = s.currentTerm}
AdvanceCommit(s)   == [s EXCEPT !.commitIndex = Max(Committable(s))]
CommittedInTerm(s) == TermAt(s, s.commitIndex) = s.currentTerm

---- (* RULES FOR FOLLOWERS AND CANDIDATES *) ------------------------------------------------------

\* Figure 2, Candidates 2: with the votes of a majority, become leader.
CountVote(s, j) ==
  LET t == [s EXCEPT !.votes = @ \cup {j}]
  IN IF IsQuorum(t.votes, Config(t)) THEN BecomeLeader(t) ELSE t

OnVote(s, m) ==
  IF s.role = "candidate" /\ m.term = s.currentTerm /\ m.body.voteGranted
  THEN CountVote(s, m.src) ELSE s

\* Figure 2, Candidates 1: a new candidate increments currentTerm, votes for itself, resets the
\* election timer, and sends RequestVote to all other voters.
StartElection(s, transfer) ==
  LET t == ResetTimer([Become(s, "candidate") EXCEPT !.currentTerm = @ + 1, !.votedFor = s.id])
  IN CountVote(Send(t, Voters(Config(t)) \ {t.id}, RequestVote(t, transfer)), t.id)

\* Thesis 9.6: a server enters a new term only when a majority would vote for it there.
CountPreVote(s, j) ==
  LET t == [s EXCEPT !.votes = @ \cup {j}]
  IN IF IsQuorum(t.votes, Config(t)) THEN StartElection(t, FALSE) ELSE t

StartPreVote(s) ==
  LET req == [type |-> "PreVote", lastLogIndex |-> LastIndex(s), lastLogTerm |-> LastTerm(s)]
      t   == ResetTimer(Become(s, "precandidate"))
  IN CountPreVote(Send(t, Voters(Config(t)) \ {t.id}, req), t.id)

\* Thesis 4.2.2: a removed server may be needed until its removal is committed. Choice: so may a
\* learner, which need not know yet that it has become a voter. Neither is needed if its whole log
\* is committed, because every majority then has a voter with that log.
MayCampaign(s) ==
  \/ s.id \in Voters(Config(s))
  \/ /\ s.commitIndex < LastIndex(s)
     /\ \E n \in s.commitIndex..LastIndex(s) : s.id \in Members(ConfigAt(s, n))

\* Figure 2, Followers 2 and Candidates 4: at the election timeout, start an election (5.2).
ElectionTimeout(s) ==
  IF s.role = "leader" \/ ~MayCampaign(s) THEN s
  ELSE IF PreVote THEN StartPreVote(s) ELSE StartElection(s, FALSE)

---- (* CHANGES OF THE MEMBERS. The rest of Figure 2 is at ONE STEP, and can be read first. *) -----

AppendConfig(s, c) ==
  LET entry == [term |-> s.currentTerm, type |-> "config", config |-> c]
      t     == AppendEntry(Track(s, Members(c) \ {s.id}), entry)
  IN ForEach(t, Followers(t) \ Followers(s), SendBatch)

\* Thesis 4.2.1: a new server catches up before it votes. Choice: to within Window.
CaughtUp(s, j) == j \in Followers(s) \ s.probing /\ LastIndex(s) - s.matchIndex[j] <= Window

\* 6: the leader appends the joint configuration of the old and the new voters. It refuses while
\* another change is under way (thesis 4.3). Choice: also until it has committed in its term.
ChangeMembers(s, voters, learners) ==
  LET old == Config(s)
  IN IF /\ ConfigCommitted(s) /\ ~IsJoint(old) /\ CommittedInTerm(s) /\ s.transfer = None
        /\ voters # {} /\ voters \cap learners = {}
        /\ \A j \in voters \ (old.voters \cup {s.id}) : CaughtUp(s, j)
     THEN AppendConfig(s, [voters |-> voters, learners |-> learners,
                           oldVoters |-> IF voters = old.voters THEN {} ELSE old.voters])
     ELSE s

\* 6: when the joint configuration is committed, the leader appends the new one. When that one is
\* committed, a leader that has no vote in it steps down. Choice: both wait for a transfer to end.
ContinueChange(s) ==
  LET c == Config(s)
  IN IF ~ConfigCommitted(s) \/ s.transfer # None THEN s
     ELSE IF IsJoint(c) /\ CommittedInTerm(s) THEN AppendConfig(s, [c EXCEPT !.oldVoters = {}])
     ELSE IF ~IsJoint(c) /\ s.id \notin c.voters THEN StepDown(s) ELSE s

---- (* READS *) -----------------------------------------------------------------------------------

\* 8, and thesis 6.4: a leader that has committed an entry of its term notes its commitIndex, and
\* begins a new round of heartbeats. Choice: before that, it refuses.
Read(s, id) ==
  IF s.role = "leader" /\ CommittedInTerm(s)
  THEN LET read == [id |-> id, index |-> s.commitIndex, round |-> s.round + 1]
       IN Heartbeat([s EXCEPT !.round = read.round, !.reads = @ \cup {read}])
  ELSE [s EXCEPT !.out.refused = {id}]

\* Thesis 6.4: a read is served when a majority has answered its round and its index is applied.
ServeReads(s) ==
  LET Acked(r) == {s.id} \cup {j \in Followers(s) : s.ackedRound[j] >= r.round}
      ready    == {r \in s.reads : IsQuorum(Acked(r), Config(s)) /\ r.index <= LastApplied(s)}
  IN [s EXCEPT !.reads = @ \ ready, !.out.served = @ \cup {r.id : r \in ready}]

---- (* LEADERS THAT STAY, AND LEADERS THAT HAND OVER *) -------------------------------------------

\* 6, and thesis 4.2.3: a server that has heard from a leader within the shortest election timeout
\* gives a candidate no vote and does not take its term, unless the leader asked for the election.
HasLeader(s)    == s.role = "leader" \/ s.inContact
Disrupts(m, s)  == CheckQuorum /\ HasLeader(s) /\ ~m.body.transfer
LeaderSilent(s) == [s EXCEPT !.inContact = FALSE]

\* Thesis 9.6: a server would vote if the log is up to date and it hears no leader. It changes
\* nothing, not even its term.
OnPreVote(s, m) ==
  Reply(s, m, [type |-> "PreVoteReply", requestTerm |-> m.term,
               voteGranted |-> m.term >= s.currentTerm /\ UpToDate(m.body, s) /\ ~HasLeader(s)])

OnPreVoteReply(s, m) ==
  IF s.role = "precandidate" /\ m.body.requestTerm = s.currentTerm /\ m.body.voteGranted
  THEN CountPreVote(s, m.src) ELSE s

\* Thesis 6.2: a leader steps down if no majority has answered for an election timeout.
QuorumTimeout(s) ==
  IF ~CheckQuorum \/ IsQuorum(s.answered \cup {s.id}, Config(s))
  THEN [s EXCEPT !.answered = {}] ELSE StepDown(s)

\* Thesis 3.10: the leader brings the log of its successor up to date, then sends it TimeoutNow.
\* If that takes too long, it gives up.
HandOver(s, j) ==
  IF s.transfer = j /\ s.matchIndex[j] = LastIndex(s)
  THEN Send(s, {j}, [type |-> "TimeoutNow"]) ELSE s
Transfer(s, j) ==
  IF s.transfer # None \/ j \notin Config(s).voters \ {s.id} THEN s
  ELSE LET t == [s EXCEPT !.transfer = j]
       IN IF t.matchIndex[j] = LastIndex(t) THEN HandOver(t, j) ELSE SendBatch(t, j)
EndTransfer(s) == ContinueChange([s EXCEPT !.transfer = None])

\* Thesis 3.10: the successor starts an election at once.
OnTimeoutNow(s, m) ==
  IF m.term = s.currentTerm /\ MayCampaign(s) THEN StartElection(s, TRUE) ELSE s

---- (* ONE STEP *) --------------------------------------------------------------------------------

\* A leader commits as soon as it can. A change of the members may then let it commit more.
RECURSIVE Commit(_)
Commit(s) ==
  IF s.role = "leader" /\ Committable(s) # {} THEN Commit(ContinueChange(AdvanceCommit(s))) ELSE s

\* Figure 2, Leaders 3 and 4, at a reply to a request of this term. Only a leader has Followers.
OnReply(s, m) ==
  LET j == m.src
      t == [s EXCEPT !.ackedRound[j] = Max({@, m.body.round}),
                     !.answered = IF CheckQuorum THEN @ \cup {j} ELSE @]
  IN IF j \notin Followers(s) \/ m.term < s.currentTerm \/ m.body.result = "stale" THEN s
     ELSE IF m.body.result = "conflict" THEN OnConflict(t, j, m.body)
     ELSE HandOver(Replicate(Commit(OnMatched(t, j, m.body.index)), j), j)

\* Figure 2, Followers 1: answer the requests of candidates and leaders. The term comes first.
\* Departure: neither a pre-vote (thesis 9.6) nor a disruptive RequestVote (4.2.3) raises it.
Receive(s, m) ==
  LET t == AdoptTerm(s, m.term)
  IN CASE m.body.type = "AppendEntries"        -> OnAppendEntries(t, m)
       [] m.body.type = "AppendEntriesReply"   -> OnReply(t, m)
       [] m.body.type = "RequestVote"          -> IF Disrupts(m, s) THEN Reply(s, m, Vote(FALSE))
                                                  ELSE OnRequestVote(t, m)
       [] m.body.type = "RequestVoteReply"     -> OnVote(t, m)
       [] m.body.type = "InstallSnapshot"      -> OnInstallSnapshot(t, m)
       [] m.body.type = "InstallSnapshotReply" -> OnReply(t, m)
       [] m.body.type = "PreVote"              -> OnPreVote(s, m)
       [] m.body.type = "PreVoteReply"         -> OnPreVoteReply(t, m)
       [] m.body.type = "TimeoutNow"           -> OnTimeoutNow(t, m)

IfLeader(s, after) == IF s.role = "leader" THEN after ELSE s

Handle(s, input) ==
  CASE input.type = "Receive"         -> Receive(s, input.message)
    [] input.type = "ElectionTimeout" -> ElectionTimeout(s)
    [] input.type = "Heartbeat"       -> IfLeader(s, Heartbeat(s))
    [] input.type = "Propose"         -> IfLeader(s, Propose(s, input.command))
    [] input.type = "Read"            -> Read(s, input.id)
    [] input.type = "TakeSnapshot"    -> TakeSnapshot(s)
    [] input.type = "ChangeMembers"   -> IfLeader(s, ChangeMembers(s, input.voters, input.learners))
    [] input.type = "LeaderSilent"    -> LeaderSilent(s)
    [] input.type = "QuorumTimeout"   -> IfLeader(s, QuorumTimeout(s))
    [] input.type = "Transfer"        -> IfLeader(s, Transfer(s, input.to))
    [] input.type = "EndTransfer"     -> IfLeader(s, EndTransfer(s))
    [] input.type = "Crash"           -> Crash(s)
    [] input.type = "Restart"         -> Restart(s)

\* The rule for the input, then the rules that wait for no input.
Step(s, input) == ServeReads(ApplyCommitted(Commit(Handle(s, input))))

---- (* THE CLUSTER *) -----------------------------------------------------------------------------

VARIABLES server,    \* the record of each server
          messages,  \* all that were sent; each may arrive at any time, many times, or never
          history,   \* what the properties need of the past; no server reads it
          event      \* the last step, so that a trace can be replayed
vars == <<server, messages, history, event>>

Init ==
  /\ server = [i \in Servers |-> NewServer(i)]
  /\ messages = {}
  /\ history = [elected |-> {}, committed |-> {}, reads |-> {}, staleReads |-> {}]
  /\ event = [founders |-> Founders, batch |-> Batch, window |-> Window,
              preVote |-> PreVote, checkQuorum |-> CheckQuorum]

\* There is no clock: a timer can run out at any moment.
Inputs(s) ==
  IF s.role = "down" THEN [type : {"Restart"}]
  ELSE [type : {"Receive"}, message : {m \in messages : m.to = s.id}]
       \cup [type : {"Crash"} \cup IF LastApplied(s) > Base(s) THEN {"TakeSnapshot"} ELSE {}]
       \cup IF s.role # "leader" THEN [type : {"ElectionTimeout", "LeaderSilent"}]
            ELSE [type : {"Heartbeat", "QuorumTimeout", "EndTransfer"}]
                 \cup [type : {"Propose"}, command : Commands]
                 \cup [type : {"Read"}, id : ReadIds \ {r.id : r \in history.reads}]
                 \cup [type : {"Transfer"}, to : Servers]
                 \cup {[type |-> "ChangeMembers", voters |-> c.voters, learners |-> c.learners] :
                         c \in Changes}

\* The history after a server has gone from s to t.
Recorded(s, input, t) ==
  LET wins    == t.role = "leader" /\ s.role # "leader"
      leads   == wins \/ (s.role = "leader" /\ t.currentTerm = s.currentTerm)
      commits == {[index |-> n, entry |-> EntryAt(t, n), term |-> t.currentTerm] :
                    n \in IF leads THEN s.commitIndex + 1..t.commitIndex ELSE {}}
      latest  == Max({0} \cup {c.index : c \in history.committed})
      reads   == history.reads
                 \cup IF input.type = "Read" THEN {[id |-> input.id, mustSee |-> latest]} ELSE {}
  IN [history EXCEPT
        !.elected    = IF wins THEN @ \cup {[term |-> t.currentTerm, leader |-> t.id]} ELSE @,
        !.committed  = @ \cup commits,
        !.reads      = {r \in reads : r.id \notin t.out.served \cup t.out.refused},
        !.staleReads = @ \cup {r \in reads : r.id \in t.out.served /\ LastApplied(t) < r.mustSee}]

Next ==
  \E i \in Servers : \E input \in Inputs(server[i]) : \E t \in {Step(server[i], input)} :
    /\ server' = [server EXCEPT ![i] = [t EXCEPT !.out = NoOutput]]
    /\ messages' = messages \cup t.out.sent
    /\ history' = Recorded(server[i], input, t)
    /\ event' = [server |-> i, input |-> input]

Spec == Init /\ [][Next]_vars

-----------------------------------------------------------------------------
(* PROPERTIES. ElectionSafety is raftcheck's election-safety, and so on. Figure 3 comes first. *)

All            == {server[i] : i \in Servers}
Leaders        == {s \in All : s.role = "leader"}
FullLog(s)     == s.snapshot.data \o s.log
UpTo(s, n)     == SubSeq(FullLog(s), 1, Min({n, LastIndex(s)}))
Holds(s, c)    == c.index <= LastIndex(s) /\ FullLog(s)[c.index] = c.entry
Leads(s, t)    == s.role = "leader" /\ t.role = "leader" /\ s.currentTerm = t.currentTerm
Each(P(_, _))  == \A i \in Servers : P(server[i], server'[i])
Committed(seq) ==
  \A n \in DOMAIN seq : \E c \in history.committed : c.index = n /\ c.entry = seq[n]

\* No term has two leaders.
ElectionSafety == \A a, b \in history.elected : a.term = b.term => a = b

\* A leader only adds to its log.
LeaderAppendOnly == [][Each(LAMBDA s, t : Leads(s, t) => UpTo(t, LastIndex(s)) = FullLog(s))]_server

\* Two logs with the same term at an index are equal up to that index.
LogMatching ==
  \A s, t \in All : \A n \in 1..Min({LastIndex(s), LastIndex(t)}) :
    FullLog(s)[n].term = FullLog(t)[n].term => UpTo(s, n) = UpTo(t, n)

\* A leader has every entry that was committed in an earlier term.
LeaderCompleteness ==
  \A s \in Leaders, c \in history.committed : c.term < s.currentTerm => Holds(s, c)

\* Only one entry is ever applied at an index: the one that is committed there.
StateMachineSafety == /\ \A a, b \in history.committed : a.index = b.index => a.entry = b.entry
                      /\ \A s \in All : Committed(s.stateMachine)

\* A read sees all that was committed when it began.
Reads == history.staleReads = {}

\* Snapshots, commitIndex and matchIndex mean what 7 and Figure 2, State, say.
SnapshotIsPrefix == \A s \in All : Len(s.snapshot.data) = Base(s) /\ Committed(s.snapshot.data)
CommitIsFact     == \A s \in All : s.commitIndex <= LastIndex(s) /\ Committed(UpTo(s, s.commitIndex))
CommitNotStalled == \A s \in Leaders : Committable(s) = {}
MatchIsFact ==
  \A s \in Leaders : \A j \in Followers(s) : server[j].currentTerm <= s.currentTerm
    => UpTo(server[j], s.matchIndex[j]) = UpTo(s, s.matchIndex[j])

\* A leader commits by an entry of its term (5.4.2), a vote stays (5.2), and nothing goes back.
OwnTermCommit ==
  [][Each(LAMBDA s, t : Leads(s, t) /\ t.commitIndex > s.commitIndex => CommittedInTerm(t))]_server
VoteOnce ==
  [][Each(LAMBDA s, t : s.currentTerm = t.currentTerm => s.votedFor \in {None, t.votedFor})]_server
Monotonic ==
  [][Each(LAMBDA s, t :
       /\ t.currentTerm >= s.currentTerm
       /\ t.role # "down" => t.commitIndex >= s.commitIndex /\ LastApplied(t) >= LastApplied(s)
       /\ \A j \in Followers(s) \cap Followers(t) : t.matchIndex[j] >= s.matchIndex[j])]_server
=============================================================================
