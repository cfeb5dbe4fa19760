import Raft.Proof.Properties

/-- If every step of every server keeps the obligations, the run is safe. -/
theorem Raft.safe (r : Run fun _ => True) : r.Safe := Proof.safe r
