------------------------------- MODULE Tuples -------------------------------
(* Prints each reachable tuple of servers, used budgets and history: what raftcheck counts. *)
EXTENDS Bounded, TLC

VARIABLE ended

\* An idle step sends a new message and changes nothing else. More messages disable no step, so
\* taking all idle steps first loses no tuple. It spares TLC the subsets of their messages.
IdleSteps(s) ==
  LET inputs == {input \in Inputs(s) : input.type \in {"Receive", "Heartbeat"}}
      IsIdle(t) == ~(t.out.sent \subseteq messages) /\ [t EXCEPT !.out = NoOutput] = s
  IN [server : {s.id}, input : {input \in inputs : IsIdle(Step(s, input))}]

TakeAll(steps) ==
  /\ messages' = messages \cup UNION {Step(server[e.server], e.input).out.sent : e \in steps}
  /\ event' = steps
  /\ UNCHANGED <<server, history, used, ended>>

\* For raftcheck, a crash that is not counted is one step with its restart.
MustRestart == MaxCrashes = Unlimited /\ \E s \in All : s.role = "down"

\* A run may end by forgetting its messages. So few states remain to be printed.
End == ended' = TRUE /\ messages' = {} /\ event' = {} /\ UNCHANGED <<server, history, used>>

TuplesInit == BoundedInit /\ ended = FALSE
TuplesNext ==
  /\ ~ended
  /\ IF MustRestart THEN BoundedNext /\ event'.input.type = "Restart" /\ UNCHANGED ended
     ELSE \E idle \in {UNION {IdleSteps(s) : s \in All}} :
            IF idle # {} THEN TakeAll(idle) ELSE End \/ (BoundedNext /\ UNCHANGED ended)
TuplesView == <<BoundedView, ended>>

\* The history of raftcheck has the terms that were won, and the first commit of each entry.
PrintTuple ==
  LET IsFirst(c) == \A d \in history.committed : d.index = c.index => d.term >= c.term
  IN ended => PrintT(<<"tuple", [server |-> server, used |-> used, reads |-> history.reads,
                                 termsWon |-> {e.term : e \in history.elected},
                                 committed |-> {c \in history.committed : IsFirst(c)}]>>)
=============================================================================
