import Cluster.Script

/-! # A run of raft-core in which much happens -/

namespace Core.Script

/-- The run has one snapshot. -/
def tourData : Data
  | [] => []
  | _ => [⟨1, .noop⟩, ⟨1, .command [10]⟩, ⟨2, .noop⟩]

def tour : State := { founders := [1, 2, 3], data := tourData : State } |> all [
  starts 1 [1, 2, 3], starts 2 [1, 2, 3], starts 3 [1, 2, 3],
  -- Server 1 is elected, and commits a command.
  handles 1 .electionTimeout, talk [1, 2],
  handles 1 (.propose [[10]]), talk [1, 2],
  -- It crashes before its disk has the next one.
  happens 1 (.step (.propose [[20]])), happens 1 (.crash 0), starts 1 [1, 2, 3],
  -- Server 2 takes over, and compacts its log.
  handles 2 .electionTimeout, talk [2, 3],
  handles 2 (.snapshotTaken 3 [1]),
  -- Server 4 joins as a learner, and needs the snapshot. Then it replaces server 3 as a voter.
  starts 4 [],
  handles 2 (.changeMembers [1, 2, 3] [4] []), talk [2, 3, 4],
  handles 2 (.changeMembers [1, 2, 4] [] []), talk [2, 3, 4],
  -- Servers 2 and 4 are a majority only of the new voters.
  handles 2 (.propose [[30], [40]]), talk [2, 4],
  -- Server 4 loses its state machine, and starts from its snapshot.
  happens 4 (.crash 0), starts 4 [],
  -- The heartbeats of a read bring the commit index to server 4, and server 1 catches up.
  reads 2, talk [1, 2, 4]]

end Core.Script
