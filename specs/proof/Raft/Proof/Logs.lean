import Raft.Server

/-! # Logs, quorums and configurations

Nothing here speaks of a run. The main lemma is `overlaps_latest`. -/

namespace Raft.Proof

variable {x y z l l' : Log} {e : Entry} {c d founders : Config}

/-- One log is a prefix of the other: they do not conflict. -/
def Comparable (x y : Log) : Prop := x <+: y ∨ y <+: x

theorem Comparable.symm (h : Comparable x y) : Comparable y x := Or.symm h

theorem comparable_of_prefix (hx : x <+: l) (hy : y <+: l) : Comparable x y :=
  List.prefix_or_prefix_of_prefix hx hy

theorem Comparable.mono (h : Comparable l l') (hx : x <+: l) (hy : y <+: l') : Comparable x y :=
  h.elim (fun h => comparable_of_prefix (hx.trans h) hy)
    fun h => comparable_of_prefix hx (hy.trans h)

theorem Comparable.prefix (h : Comparable x y) (le : x.length ≤ y.length) : x <+: y :=
  h.elim id fun h => h.eq_of_length_le le ▸ List.prefix_rfl

theorem prefix_common (h : x <+: l) (h' : x <+: l') : x <+: common l l' := by
  obtain ⟨u, rfl⟩ := h
  obtain ⟨v, rfl⟩ := h'
  induction x with
  | nil => exact List.nil_prefix
  | cons e x ih => simpa [common] using ih

theorem take_eq_of_prefix {i : Nat} (h : x <+: y) (le : i ≤ x.length) : y.take i = x.take i := by
  obtain ⟨u, rfl⟩ := h
  exact List.take_append_of_le_length le

theorem exists_concat (h : x ≠ []) : ∃ y e, x = y ++ [e] :=
  ⟨_, _, (List.dropLast_concat_getLast h).symm⟩

/-- A prefix that ends in `e` lies within `y`, or `y` ends before `e`. -/
theorem concat_prefix_or (h : x ++ [e] <+: l) (hy : y <+: l) : x ++ [e] <+: y ∨ y <+: x := by
  rcases comparable_of_prefix h hy with h | h
  · exact .inl h
  · exact (List.prefix_concat_iff.1 h).imp_left fun h => by simp [h]

@[simp] theorem lastTerm_nil : lastTerm [] = 0 := rfl

@[simp] theorem lastTerm_concat : lastTerm (x ++ [e]) = e.term := by simp [lastTerm]

theorem ne_nil_of_lastTerm (h : 0 < lastTerm x) : x ≠ [] := by rintro rfl; simp at h

/-- Section 5.4.1: `l` is at least as up-to-date as `x`. -/
def UpToDate (l x : Log) : Prop :=
  lastTerm x < lastTerm l ∨ lastTerm x = lastTerm l ∧ x.length ≤ l.length

/-! ## Quorums -/

theorem majorities_meet {voters : List ServerId} {p q : ServerId → Bool}
    (hp : Majority voters p) (hq : Majority voters q) : ∃ n, p n ∧ q n := by
  refine Classical.byContradiction fun apart => ?_
  have : voters.countP q ≤ voters.countP fun n => ¬p n :=
    List.countP_mono_left fun n _ h => by grind
  have := List.length_eq_countP_add_countP p (l := voters)
  unfold Majority at hp hq
  omega

theorem overlaps_self (c : Config) : c.Overlaps c := fun _ _ hp hq => majorities_meet hp.1 hq.1

theorem overlaps_symm (h : c.Overlaps d) : d.Overlaps c :=
  fun p q hp hq => (h q p hq hp).imp fun _ => And.symm

/-! ## Configurations -/

@[simp] theorem configs_append : configs (x ++ y) = configs x ++ configs y := by simp [configs]

theorem configs_singleton (h : e.config = some c) : configs [e] = [c] := by simp [configs, h]

theorem configs_mono (h : x <+: y) : configs x <+: configs y := h.filterMap _

theorem configs_between (hx : x <+: y) (hy : y <+: z) (h : configs z = configs x) :
    configs y = configs x :=
  (h ▸ configs_mono hy).eq_of_length_le (configs_mono hx).length_le

theorem latestConfig_congr (h : configs x = configs y) :
    latestConfig founders x = latestConfig founders y := by simp [latestConfig, h]

/-- A log has no configuration entry, or a last one. -/
theorem last_config (l : Log) : configs l = [] ∨
    ∃ x e c, x ++ [e] <+: l ∧ e.config = some c ∧ configs l = configs (x ++ [e]) := by
  induction l with
  | nil => exact .inl rfl
  | cons a l ih =>
    have cons (l : Log) : configs (a :: l) = configs [a] ++ configs l := configs_append (x := [a])
    rcases ih with h | ⟨x, e, c, hx, he, h⟩
    · cases ha : a.config with
      | none => exact .inl (by rw [cons, h]; simp [configs, ha])
      | some c => exact .inr ⟨[], a, c, by simp, ha, by rw [cons, h]; simp⟩
    · exact .inr ⟨a :: x, e, c, by simpa using hx, he, by rw [cons, h, ← cons]; rfl⟩

/-- The terms of the entries never fall. -/
def Sorted (l : Log) : Prop := ∀ x y, x <+: y → y <+: l → lastTerm x ≤ lastTerm y

/-- Each configuration in `l` overlaps the former one, and comes after an entry of its own term
that `l'` has too, and that is not before the former configuration. -/
def ChangesKnown (founders : Config) (l l' : Log) : Prop :=
  ∀ x e c, x ++ [e] <+: l → e.config = some c → (latestConfig founders x).Overlaps c ∧
    ∃ y, y <+: x ∧ y <+: l' ∧ lastTerm y = e.term ∧ configs y = configs x

/-- If `l` has all configurations of `l'`, it is at most one change ahead. -/
theorem overlaps_of_ahead (known : ChangesKnown founders l l') (hz : z <+: l) (hz' : z <+: l')
    (all : configs l' = configs z) :
    (latestConfig founders l).Overlaps (latestConfig founders l') := by
  have same (h : configs l <+: configs l') :
      (latestConfig founders l).Overlaps (latestConfig founders l') := by
    rw [latestConfig_congr (h.eq_of_length_le (all ▸ configs_mono hz).length_le)]
    exact overlaps_self _
  rcases last_config l with h | ⟨x, e, c, hx, he, h⟩
  · exact same (h ▸ List.nil_prefix)
  rcases concat_prefix_or hx hz with within | before
  · exact same (h ▸ configs_mono (within.trans hz'))
  obtain ⟨overlap, y, -, hy, -, former⟩ := known x e c hx he
  have : configs x = configs l' :=
    (former ▸ configs_mono hy).eq_of_length_le (all ▸ configs_mono before).length_le
  have latest : latestConfig founders l = c := by simp [latestConfig, h, configs_singleton he]
  rw [latest, ← latestConfig_congr this]
  exact overlaps_symm overlap

/-- Two logs that know of each other's changes have the same latest configuration, or adjacent
ones. They cannot both have a configuration that the other lacks: these would be of one term. -/
theorem overlaps_latest (known : ChangesKnown founders l l') (known' : ChangesKnown founders l' l)
    (sorted : Sorted l) (sorted' : Sorted l')
    (matching : ∀ x y, x <+: l → y <+: l' → x ≠ [] → y ≠ [] → lastTerm x = lastTerm y →
      Comparable x y) :
    (latestConfig founders l).Overlaps (latestConfig founders l') := by
  rcases last_config l' with h' | ⟨x', e', c', hx', he', h'⟩
  · exact overlaps_of_ahead known List.nil_prefix List.nil_prefix h'
  rcases last_config l with h | ⟨x, e, c, hx, he, h⟩
  · exact overlaps_symm (overlaps_of_ahead known' List.nil_prefix List.nil_prefix h)
  by_cases lacks : x' ++ [e'] <+: l
  · exact overlaps_of_ahead known lacks hx' h'
  by_cases lacks' : x ++ [e] <+: l'
  · exact overlaps_symm (overlaps_of_ahead known' lacks' hx h)
  obtain ⟨-, y, hyx, hy, term, -⟩ := known x e c hx he
  obtain ⟨-, y', hyx', hy', term', -⟩ := known' x' e' c' hx' he'
  have le := sorted y' _ ((comparable_of_prefix hy' hx).resolve_right
    fun h => lacks' (h.trans (hyx'.trans ((List.prefix_append ..).trans hx')))) hx
  have ge := sorted' y _ ((comparable_of_prefix hy hx').resolve_right
    fun h => lacks (h.trans (hyx.trans ((List.prefix_append ..).trans hx)))) hx'
  rcases matching _ _ hx hx' (by simp) (by simp) (by simp at le ge ⊢; omega) with h | h
  · exact (lacks' (h.trans hx')).elim
  · exact (lacks (h.trans hx)).elim

end Raft.Proof
