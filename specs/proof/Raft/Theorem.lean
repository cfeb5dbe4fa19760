import Raft.Proof.Properties

/-- If every step of every server keeps all obligations, the run is safe. `Run` is in `Cluster.lean`
and has every assumption; `Safe` is in `Safety.lean`. -/
theorem Raft.safe (r : Run fun _ => True) : r.Safe := Proof.safe r
