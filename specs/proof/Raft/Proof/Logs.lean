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

theorem common_prefix (l l' : Log) : common l l' <+: l ∧ common l l' <+: l' := by
  fun_induction common l l' <;> simp [*]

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

theorem overlaps_of_refines {c' : Config} (h : c.Overlaps d) (refines : c'.Refines d) :
    c.Overlaps c' := fun p q hp hq => h p q hp (refines q hq)

/-- Every quorum of `c` has a majority of the voters of `former`. So it is from C_old to C_old,new,
and from there to C_new. The obligations ask for less, since they allow single-server changes too. -/
def Succeeds (c former : Config) : Prop := ∀ p, c.Quorum p → Majority former.voters p

theorem Succeeds.overlaps (h : Succeeds c d) : d.Overlaps c :=
  fun _ q hp hq => majorities_meet hp.1 (h q hq)

/-! ## Configurations -/

@[simp] theorem configs_append : configs (x ++ y) = configs x ++ configs y := by simp [configs]

theorem configs_mono (h : x <+: y) : configs x <+: configs y := h.filterMap _

theorem configs_between (hx : x <+: y) (hy : y <+: z) (h : configs z = configs x) :
    configs y = configs x :=
  (h ▸ configs_mono hy).eq_of_length_le (configs_mono hx).length_le

theorem latestConfig_congr (h : configs x = configs y) :
    latestConfig founders x = latestConfig founders y := by simp [latestConfig, h]

theorem latestConfig_concat :
    latestConfig founders (x ++ [e]) = e.config.getD (latestConfig founders x) := by
  cases h : e.config <;> simp [latestConfig, configs, h]

/-- The terms of the entries never fall. -/
def Sorted (l : Log) : Prop := ∀ x y, x <+: y → y <+: l → lastTerm x ≤ lastTerm y

/-- Each configuration in `l` refines the former one. Or it overlaps that one, and comes after an
entry of its own term that `l'` has too, and that is not before the former configuration. -/
def ChangesKnown (founders : Config) (l l' : Log) : Prop :=
  ∀ x e c, x ++ [e] <+: l → e.config = some c → c.Refines (latestConfig founders x)
    ∨ (latestConfig founders x).Overlaps c
      ∧ ∃ y, y <+: x ∧ y <+: l' ∧ lastTerm y = e.term ∧ configs y = configs x

/-- Let `z` have all that `l` shares with `l'`. Beyond `z`, the configurations of `l` only refine,
except perhaps the first: that one overlaps, and is of the term in which `z` ends. -/
theorem ChangesKnown.branch (known : ChangesKnown founders l l') (sorted : Sorted l) (hz : z <+: l)
    (shared : ∀ {y}, y <+: l → y <+: l' → y <+: z) :
    (latestConfig founders l).Refines (latestConfig founders z)
      ∨ (latestConfig founders z).Overlaps (latestConfig founders l)
        ∧ ∃ w, w <+: l ∧ ¬w <+: z ∧ lastTerm w = lastTerm z := by
  induction length : l.length generalizing l with
  | zero => exact .inl (hz.eq_of_length_le (by omega) ▸ fun _ => id)
  | succ n ih =>
  obtain ⟨x, e, rfl⟩ := exists_concat (List.ne_nil_of_length_eq_add_one length)
  rcases List.prefix_concat_iff.1 hz with rfl | hzx
  · exact .inl fun _ => id
  have hx := List.prefix_append x [e]
  have earlier := ih (fun x e c h => known x e c (h.trans hx))
    (fun x y h h' => sorted x y h (h'.trans hx)) hzx (fun h => shared (h.trans hx))
    (by simpa using length)
  have change : (latestConfig founders (x ++ [e])).Refines (latestConfig founders x)
      ∨ (latestConfig founders z).Overlaps (latestConfig founders (x ++ [e]))
        ∧ e.term ≤ lastTerm z := by
    rw [latestConfig_concat]
    cases config : e.config with
    | none => exact .inl fun _ => id
    | some c =>
      refine (known x e c List.prefix_rfl config).imp_right ?_
      intro ⟨overlap, y, hyx, hy, term, former⟩
      have hyz := shared (hyx.trans hx) hy
      rw [latestConfig_congr ((configs_between hyz hzx former.symm).trans former)]
      exact ⟨overlap, term ▸ sorted y z hyz hz⟩
  rcases change with refines | ⟨overlap, le⟩
  · exact earlier.imp (fun h p hp => h p (refines p hp)) fun ⟨overlap, w, hw, rest⟩ =>
      ⟨overlaps_of_refines overlap refines, w, hw.trans hx, rest⟩
  refine .inr ⟨overlap, _, List.prefix_rfl, fun h => ?_, ?_⟩
  · have := (h.trans hzx).length_le
    simp at this; omega
  · exact Nat.le_antisymm (by simpa using le) (sorted _ _ hz List.prefix_rfl)

/-- Quorums of two logs meet if they know of each other's changes. Beyond their common prefix, they
cannot both have a configuration that does not refine: these would be of one term. -/
theorem overlaps_latest (known : ChangesKnown founders l l') (known' : ChangesKnown founders l' l)
    (sorted : Sorted l) (sorted' : Sorted l')
    (matching : ∀ x y, x <+: l → y <+: l' → x ≠ [] → y ≠ [] → lastTerm x = lastTerm y →
      Comparable x y) :
    (latestConfig founders l).Overlaps (latestConfig founders l') := by
  have ours := known.branch sorted (common_prefix l l').1 prefix_common
  have theirs := known'.branch sorted' (common_prefix l l').2 fun h' h => prefix_common h h'
  rcases ours with refines | ⟨overlap, w, hw, beyond, term⟩
  · have overlap := theirs.elim (overlaps_of_refines (overlaps_self _)) (·.1)
    exact overlaps_symm (overlaps_of_refines (overlaps_symm overlap) refines)
  rcases theirs with refines | ⟨-, w', hw', beyond', term'⟩
  · exact overlaps_of_refines (overlaps_symm overlap) refines
  rcases matching w w' hw hw' (fun h => beyond (h ▸ List.nil_prefix))
    (fun h => beyond' (h ▸ List.nil_prefix)) (term.trans term'.symm) with h | h
  · exact (beyond (prefix_common hw (h.trans hw'))).elim
  · exact (beyond' (prefix_common (h.trans hw) hw')).elim

end Raft.Proof
