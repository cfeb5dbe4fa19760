import Refinement.Simulation.Safety
import Refinement.Step

/-- Every run of a cluster of raft-core's nodes is safe. `Safety.lean` says what that means, `Run.lean` what a run is,
and `Host.lean` what is assumed of the hosts. -/
theorem Core.safe (r : Run) : r.Safe := r.safe_of_lawful step_lawful
