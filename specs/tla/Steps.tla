-------------------------------- MODULE Steps --------------------------------
(* Compares Step with the local transitions of raft-core, which `raftcheck tla` writes into the
   module Exported. Step is a function, so one equation decides both directions: the answer of
   raft-core is a step of the specification, and the specification has no other.

   A row of Transitions is <<server, <<<<input, next server, output>>, ...>>>>. Each number is a
   place in a table of Exported. *)
EXTENDS Raft, Exported, TLC

VARIABLES row, compared

Differing(a, b) ==
  {f \in DOMAIN a \cup DOMAIN b : f \notin DOMAIN a \cap DOMAIN b \/ a[f] # b[f]}

\* Each worker prints one difference of each kind. Its register 1 has the kinds so far.
ASSUME TLCSet(1, {})
Show(s, input, code, spec) ==
  LET kind == <<s.role, IF input.type = "Receive" THEN input.message.body.type ELSE input.type,
                Differing(code, spec), Differing(code.out, spec.out)>>
  IN kind \notin TLCGet(1) =>
       /\ TLCSet(1, TLCGet(1) \cup {kind})
       /\ PrintT(<<"difference", [before |-> s, input |-> input, code |-> code, spec |-> spec]>>)

Differs(s, transition) ==
  LET input == ExportedInputs[transition[1]]
      code  == [ExportedServers[transition[2]] EXCEPT !.out = ExportedOutputs[transition[3]]]
      spec  == Step(s, input)
  IN code # spec /\ Show(s, input, code, spec)

Compare(s, transitions) ==
  LET different == {k \in DOMAIN transitions : Differs(s, transitions[k])}
  IN PrintT(<<"compared", [all |-> Len(transitions), different |-> Cardinality(different)]>>)

\* A state for each row lets the workers share the rows. If Step is undefined somewhere, the trace
\* of TLC shows the server.
StepsInit == /\ row \in DOMAIN Transitions /\ compared = FALSE
             /\ server = ExportedServers[Transitions[row][1]]
             /\ messages = {} /\ history = {} /\ event = {}
StepsNext == /\ ~compared /\ compared' = Compare(server, Transitions[row][2])
             /\ UNCHANGED <<row, vars>>
=============================================================================
