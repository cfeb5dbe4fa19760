import Refinement.Durability.Disks

/-- Every run of a cluster of raft-core's nodes is safe. `Safety.lean` says what that means, `Run.lean` what a run is,
and `Host.lean` what is assumed of the hosts. -/
theorem Core.safe (r : Run) : r.Safe := r.safe_of_lawful step_lawful

/-- Every run keeps the commands of its clients. `Durability.lean` says what that means. -/
theorem Core.durable (r : Run) : r.Durable := (r.exists_twin step_lawful).elim fun _ t =>
  ⟨t.validity, t.noCreation, t.recovery, t.snapshotIsKept, t.acknowledgedWritesSurvive, t.acknowledgedWritesAreOnDisks⟩

/-- `Config.new` gives a start the id and the voters that `Host.Allows` and `Recovery` ask for. -/
theorem Core.Config.new_is_sound (id founders limits stability) : let config := Config.new id founders limits stability
    config.id = id ∧ (config.voters = founders ∧ id ∈ config.voters ∨ config.voters = []) := by
  grind [Config.new]
