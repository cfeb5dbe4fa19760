import Raft.Proof.Properties

/-- If every step of every server keeps all obligations, the run is safe. `Run` is in
`Cluster.lean`, whose header names the assumptions; `Safe` is in `Safety.lean`. -/
theorem Raft.safe (r : Run allObligations) : r.Safe := Proof.safe r
