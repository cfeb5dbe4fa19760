------------------------------- MODULE Bounded -------------------------------
(* Raft within the bounds of a configuration of raftcheck. Bounded.cfg is a model to start from. *)
EXTENDS Raft

CONSTANTS MaxTerm, MaxProposals, MaxReads, MaxChanges,
          MaxCrashes, MaxSnapshots, MaxTransfers   \* these three may be Unlimited
Unlimited == 255

VARIABLE used   \* how often each counted input has happened

Budget == [Propose |-> MaxProposals, Read |-> MaxReads, ChangeMembers |-> MaxChanges,
           Crash |-> MaxCrashes, TakeSnapshot |-> MaxSnapshots, Transfer |-> MaxTransfers]
IsCounted(type) == type \in DOMAIN Budget /\ Budget[type] # Unlimited

\* Commands and reads are interchangeable, so the k-th of a run always has the k-th name.
Letters         == <<"a", "b", "c", "d", "e", "f", "g", "h">>
BoundedCommands == {Letters[k] : k \in 1..MaxProposals}
BoundedReadIds  == 1..MaxReads
ASSUME MaxProposals <= Len(Letters)

\* An operator asks only for what the leader accepts.
Allowed(s, input) ==
  /\ IsCounted(input.type) => used[input.type] < Budget[input.type]
  /\ input.type \in {"ElectionTimeout", "Transfer"} => s.currentTerm < MaxTerm
  /\ input.type \in {"ChangeMembers", "Transfer"} => server' # server
  /\ input.type = "Propose" => input.command = Letters[used.Propose + 1]
  /\ input.type = "Read" => input.id = used.Read + 1
  /\ input.type = "ChangeMembers" =>
       <<input.voters, input.learners>> # <<Config(s).voters, Config(s).learners>>

BoundedInit == Init /\ used = [type \in DOMAIN Budget |-> 0]
BoundedNext ==
  /\ Next
  /\ Allowed(server[event'.server], event'.input)
  /\ used' = IF IsCounted(event'.input.type) THEN [used EXCEPT ![event'.input.type] = @ + 1]
             ELSE used

BoundedView == <<server, messages, history, used>>

\* False on purpose: as an invariant, it gives a counterexample to replay.
SomebodyHasAppliedNothing == \E s \in All : LastApplied(s) = 0
=============================================================================
