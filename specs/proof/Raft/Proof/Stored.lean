import Raft.Proof.Completeness

/-! # What is chosen stays on the disks of a quorum

A leader counts by the latest configuration in its log, which may lie beyond the entries that it
commits. `Held.descend` goes back from that configuration to the one at those entries. -/

namespace Raft.Proof

variable {r : Lawful} {i t : Nat} {a : Reign} {l x y : Log} {c founders : Config}

/-- At time `i`, a quorum of `c` has `x` in every image that a crash can leave. -/
def Held (r : Lawful) (i : Nat) (x : Log) (c : Config) : Prop :=
  ∃ q, c.Quorum q ∧ ∀ n, q n → ∀ d ∈ disk r i n, x <+: d.log

theorem Held.refines {d : Config} (h : Held r i x c) (refines : c.Refines d) : Held r i x d :=
  h.imp fun q => .imp_left (refines q)

theorem CommitBy.held (h : CommitBy r i a y l) (hx : x <+: y) :
    Held r i x (latestConfig r.founders l) := by
  obtain ⟨commit, q, quorum, counts⟩ := h
  have agrees (j) : AgreesUntil r a j := fun _ won _ => ⟨agree won commit.won, agree commit.won won⟩
  refine ⟨q, quorum, fun n counted _ mem => ?_⟩
  obtain ⟨d, durable, term, held⟩ :=
    (agrees (i + 1)).held commit (uniqueUntil r _) (counts n counted) (.inl (by omega))
  exact hx.trans ((agrees i).kept commit (durable.follows mem) term held)

/-- The log changes its voters only by joint consensus. -/
def Gradual (founders : Config) (l : Log) : Prop :=
  ∀ x e c, x ++ [e] <+: l → e.config = some c → Succeeds c (latestConfig founders x)

theorem Gradual.prefix (h : Gradual founders l) (hy : y <+: l) : Gradual founders y :=
  fun x e c hx => h x e c (hx.trans hy)

theorem Gradual.grow (h : Gradual founders y) (grows : y <+: l)
    (new : ∀ c ∈ configs (l.drop y.length),
      configs (l.drop y.length) = [c] ∧ Succeeds c (latestConfig founders y)) :
    Gradual founders l := by
  intro x e c hx config
  rcases concat_prefix_or hx grows with old | ⟨v, rfl⟩
  · exact h x e c old config
  obtain ⟨w, hw⟩ := hx
  have added : configs (l.drop y.length) = configs v ++ c :: configs w := by
    simp [← hw, configs, config]
  obtain ⟨single, succeeds⟩ := new c (by simp [added])
  have none : configs v = [] := by
    have := congrArg List.length (added.symm.trans single)
    simp at this; exact List.eq_nil_of_length_eq_zero (by omega)
  rwa [latestConfig_congr (y := y) (by simp [none])]

/-- A majority of the latest voters in `x` holds `x`. If `x` ends in a configuration, then a whole
quorum of that configuration does. -/
structure Replicated (r : Lawful) (i : Nat) (x : Log) : Prop where
  voters : Held r i x ⟨(latestConfig r.founders x).voters, []⟩
  config : ∀ y e c, x = y ++ [e] → e.config = some c → Held r i x c

/-- A configuration beyond `x` was enabled by a commit of the former one. Either that commit covers
`x`, or the former configuration is the latest in `x`. -/
theorem Held.descend (h : Held r i x (latestConfig r.founders l)) (hx : x <+: l)
    (created : Created r i t l) (gradual : Gradual r.founders l) : Replicated r i x := by
  induction length : l.length using Nat.strongRecOn generalizing l with | _ _ ih
  by_cases same : x = l
  · subst same
    refine ⟨h.refines fun _ quorum => ⟨quorum.1, .inl rfl⟩, ?_⟩
    rintro y e c rfl config
    rwa [latestConfig_concat, config] at h
  obtain ⟨z, e, rfl⟩ := exists_concat (x := l) (by rintro rfl; exact same (List.prefix_nil.1 hx))
  replace hx := (List.prefix_concat_iff.1 hx).resolve_left same
  have hz := List.prefix_append z [e]
  have shorter (h : Held r i x (latestConfig r.founders z)) := ih _ (by simp [← length]) h hx
    (created.mono (Nat.le_refl _) (Nat.le_refl _) hz) (gradual.prefix hz) rfl
  rcases config : e.config with _ | c <;> rw [latestConfig_concat, config] at h
  · exact shorter h
  obtain ⟨a, led, own, -⟩ := created _ List.prefix_rfl (by simp)
  rcases led.enabled (own.trans lastTerm_concat) config with refines | ⟨-, y, w, commit, hw, former⟩
  · exact shorter (h.refines refines)
  by_cases covers : x <+: y
  · have counted := (configs_between commit.1.within hw former.symm).trans former
    exact shorter (latestConfig_congr counted ▸ commit.held covers)
  have hy := (comparable_of_prefix hx (commit.1.within.trans hw)).resolve_left covers
  have latest := configs_between hy hx former.symm
  constructor
  · rw [latestConfig_congr (latest.trans former)]
    exact h.refines fun q quorum => ⟨gradual z e c List.prefix_rfl config q quorum, .inl rfl⟩
  · rintro v last d rfl isConfig
    have before := (List.prefix_concat_iff.1 hy).resolve_left fun h => covers (h ▸ List.prefix_rfl)
    have := (latest ▸ configs_mono before).length_le
    simp [configs, isConfig] at this; omega

theorem Chosen.replicated (h : Chosen r i x) (ne : x ≠ [])
    (gradual : ∀ k n, Gradual r.founders (r.state k n).log) : Replicated r i x := by
  obtain ⟨k, lt, a, s, -, acts, raised, -, hx⟩ := h.resolve_left ne
  obtain ⟨-, l, hl, commit⟩ := acts.raises raised
  exact ((commit.mono (Nat.le_of_lt lt)).held hx).descend (hx.trans commit.1.within)
    ((acts.led hl).mono lt).created ((acts.does.after ▸ gradual (k + 1) a.leader).prefix hl)

end Raft.Proof
