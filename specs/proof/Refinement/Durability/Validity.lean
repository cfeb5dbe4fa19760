import Refinement.Durability.Images

/-! # Every command in a log was proposed, and every proposal is in its leader's log -/

namespace Core

theorem getElem?_of_prefix {x y : List Entry} {n : Nat} {entry} (h : x <+: y) (found : x[n]? = some entry) :
    y[n]? = some entry := by
  obtain ⟨_, rfl⟩ := h; grind

theorem valid_of_last_config {x : List Entry} {m : Membership} (valid : ∀ entry ∈ x, entry.isValid)
    (last : (Raft.configs (x.map Entry.abs)).getLast? = some m.abs) : m.isValid := by
  have mem := List.mem_of_getLast? last
  simp only [configs_abs, List.mem_map, List.mem_filterMap] at mem
  obtain ⟨found, ⟨entry, mem, has⟩, same⟩ := mem
  have voters : found.voters = m.voters := congrArg (·.voters) same
  simpa [Entry.isValid, has, Membership.isValid, voters] using valid entry mem

namespace Run

variable {r : Run} {twin : Raft.Proof.Lawful} {i j a : Nat} {x y : List Entry}

/-- Each entry is valid, and each command was proposed for its index before time `j`. -/
def Genuine (r : Run) (j : Nat) (x : List Entry) : Prop := ∀ n entry, x[n]? = some entry →
  entry.isValid ∧ ∀ command, entry.payload = .command command → ∃ i < j, r.Proposes i command (n + 1) entry.term

theorem Genuine.mono (h : r.Genuine i y) (le : i ≤ j) (within : x <+: y := by exact List.prefix_rfl) : r.Genuine j x :=
  fun n entry found => (h n entry (getElem?_of_prefix within found)).imp_right fun h command is =>
    (h command is).imp fun _ h => ⟨by omega, h.2⟩

theorem Genuine.valid (h : r.Genuine i x) : ∀ entry ∈ x, entry.isValid := fun _ mem =>
  (List.getElem?_of_mem mem).elim fun _ found => (h _ _ found).1

namespace Twin

variable (t : r.Twin twin)
include t

theorem log_change {node} (up : (r.host i a).node = some node) (genuine : r.Genuine i (r.log i a)) (input) :
    LogChange node input (Step.handle { node } input) := by
  have formed := ((t.hosts i a).up node up).formed
  refine Step.handle_change formed.snapshot (fun joint => ?_) input
  have members := formed.membership
  rw [Run.log, up] at genuine
  rw [Raft.latestConfig, Log.abs_eq] at members
  cases last : (Raft.configs ((node.log.whole r.data).map Entry.abs)).getLast? <;> rw [last] at members
  · simp_all [Membership.abs, Membership.isJoint]
  · exact valid_of_last_config genuine.valid (last.trans (congrArg some members.symm))

theorem genuine_step {node input cause} (steps : r.Steps twin i a node input cause)
    (past : ∀ k ≤ i, ∀ b, r.Genuine k (r.log k b)) :
    r.Genuine (i + 1) ((Step.handle { node } input).node.log.whole r.data) := by
  obtain ⟨rfl, up, event, lawful, sent⟩ := steps
  have old : r.Genuine (i + 1) (node.log.whole r.data) := by
    simpa [Run.log, up] using (past i (Nat.le_refl _) (r.server i)).mono (Nat.le_succ _) List.prefix_rfl
  have length := Log.length_whole ((t.hosts i _).up node up).formed.snapshot
  have kept {log : Log} (within : log.abs r.data <+: node.log.abs r.data) : r.Genuine (i + 1) (log.whole r.data) :=
    old.mono (Nat.le_refl _) (by rwa [Log.abs_eq, Log.abs_eq, map_abs_prefix] at within)
  by_cases leads : (((r.host i (r.server i)).context (r.world i) node cause).step (Step.handle { node } input)).Leads
  case neg =>
    obtain ⟨k, le, b, copied⟩ := t.copies ⟨rfl, up, event, lawful, sent⟩ leads
    exact (past k le b).mono (by omega) copied
  cases t.log_change up (past i (Nat.le_refl _) _) input with
  | grows grown =>
    obtain ⟨-, own, (log : (Step.handle { node } input).node.log = _), all⟩ := grown
    intro n entry found
    rw [log, Log.whole_append, List.getElem?_append] at found
    split at found
    · exact old n entry found
    · exact (all entry (List.mem_of_getElem? found)).imp_right fun own command is => (own command is).elim
  | proposes commands is reported =>
    subst is
    intro n entry found
    rw [Step.handle, (Step.propose_reported reported).2, Log.whole_append, List.getElem?_append] at found
    split at found
    · exact old n entry found
    obtain ⟨command, given, rfl⟩ := Option.map_eq_some_iff.1 (List.getElem?_map ▸ found)
    refine ⟨rfl, ?_⟩
    rintro _ ⟨⟩
    exact ⟨i, by omega, node, commands, _, n - (node.log.whole r.data).length, up, event,
      Step.mem_reports.2 reported, given, by omega⟩
  | follows standing other =>
    have leader {node : Node} : node.role.abs = .leader → node.isLeader := by
      cases role : node.role <;> simp [Role.abs, Node.isLeader, role]
    simp only [Step.standing, Prod.mk.injEq] at standing
    rcases leads with ⟨was, term⟩ | is
    · exact (other (leader was) (standing.1.symm.trans term)).elim
    · cases standing.2.1.symm.trans (leader is)
  | compacts _ _ shorter =>
    rw [← Log.length_abs lawful.sound.formed.snapshot, ← Log.length_abs ((t.hosts i _).up node up).formed.snapshot] at shorter
    exact kept ⟨[], (List.append_nil _).trans ((lawful.keeps .leaderOnlyAppends leads).1.eq_of_length_le shorter).symm⟩

theorem genuine_images (i a) : ∀ image ∈ (r.host i a).images, r.Genuine i (image.log.whole r.data) :=
  t.images_induction (by simp [Genuine]) (·.mono (Nat.le_succ _)) t.genuine_step i a

theorem genuine (i a) : r.Genuine i (r.log i a) := t.of_images (p := (r.Genuine i <| ·.whole r.data)) (t.genuine_images i a)

theorem noCreation : r.NoCreation := by
  rintro j a x command (_ | n) term decided found
  · cases found
  · exact (t.genuine j a n _ (getElem?_of_prefix (t.decided_prefix decided) found)).2 command rfl

/-- The leader's log has the command after the step, and Log Matching does the rest. -/
theorem validity : r.Validity := by
  rintro i j a x command (_ | n) entry ⟨node, commands, first, place, up, event, reported, given, index⟩ decided found
  · cases found
  obtain ⟨rfl, log⟩ := Step.propose_reported (Step.mem_reports.1 reported)
  have length := Log.length_whole ((t.hosts i _).up node up).formed.snapshot
  have own : (r.log (i + 1) (r.server i))[n]? = some ⟨entry.term, .command command⟩ := by
    obtain rfl : n = (node.log.whole r.data).length + place := by omega
    simp [Run.log, host_succ, event, Host.next, up, step, Step.handle, log, Log.whole_append, List.getElem?_append_right, given]
  replace found := getElem?_of_prefix (t.decided_prefix decided) found
  have same := t.safe.2.2.1 j (i + 1) a (r.server i) _ _ (List.take_prefix (n + 1) _) (List.take_prefix (n + 1) _)
    (by grind) (by simp [lastTermOf, List.getLast?_take, found, own])
  simpa [List.getLast?_take, found, own] using congrArg (·.getLast?.map (·.payload)) same

theorem acknowledgedWritesSurvive : r.AcknowledgedWritesSurvive := by
  rintro command index ⟨i, j, a, ⟨term, payload⟩, proposes, found⟩ k b
  cases t.validity i j a _ command index _ proposes (.inl rfl) found
  refine ⟨fun applied => ⟨term, ?_⟩, fun _ _ found => (t.noCreation k b _ _ _ _ (.inl rfl) found).imp fun _ => (·.2)⟩
  obtain _ | n := index
  · cases found
  rcases t.safe.2.2.2.2.1 j k a b _ _ (.inl rfl) (.inl rfl) with later | ⟨_, earlier⟩
  · exact getElem?_of_prefix later found
  · rwa [← earlier, entryAt, List.getElem?_append_left applied] at found

end Core.Run.Twin
