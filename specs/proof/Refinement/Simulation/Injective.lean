import Refinement.Log

/-! # `Entry.abs` forgets nothing

So what holds of the logs of the obligations holds of the entries themselves. -/

namespace Core

theorem code_injective {xs ys : List Nat} (h : code xs = code ys) : xs = ys := by
  have positive (a b : Nat) : 2 ^ a * (2 * b + 1) ≠ 0 := Nat.mul_ne_zero (by simp) (by simp)
  have factors {a b c d : Nat} (h : 2 ^ a * (2 * b + 1) = 2 ^ c * (2 * d + 1)) : a = c ∧ b = d := by
    induction a generalizing c with
    | zero => cases c <;> simp only [Nat.pow_zero, Nat.pow_succ', Nat.mul_assoc] at h <;> omega
    | succ a ih =>
      cases c <;> simp only [Nat.pow_succ', Nat.mul_assoc] at h
      · omega
      · exact (ih (Nat.eq_of_mul_eq_mul_left Nat.two_pos h)).imp_left (congrArg _)
  match xs, ys with
  | [], [] => rfl
  | [], _ :: _ => exact (positive _ _ h.symm).elim
  | _ :: _, [] => exact (positive _ _ h).elim
  | _ :: _, _ :: _ => rw [(factors h).1, code_injective (factors h).2]

theorem Payload.code_injective {p q : Payload} (h : p.code = q.code) : p = q := by
  have inj {xs ys} : Core.code xs = Core.code ys ↔ xs = ys := ⟨Core.code_injective, congrArg _⟩
  rcases p with _ | _ | ⟨⟨⟩⟩ <;> rcases q with _ | _ | ⟨⟨⟩⟩ <;> simp_all [Payload.code]

theorem Entry.abs_injective : ∀ a b : Entry, a.abs = b.abs → a = b
  | ⟨_, _⟩, ⟨_, _⟩, h => Entry.mk.injEq .. ▸ ⟨congrArg (·.term) h, Payload.code_injective (congrArg (·.command) h)⟩

variable {x y : List Entry}

theorem map_abs_inj : x.map Entry.abs = y.map Entry.abs ↔ x = y := List.map_inj_right Entry.abs_injective

theorem map_abs_prefix : x.map Entry.abs <+: y.map Entry.abs ↔ x <+: y := by
  rw [List.prefix_iff_eq_take, List.prefix_iff_eq_take, ← List.map_take, map_abs_inj, List.length_map]

theorem lastTerm_map_abs : Raft.lastTerm (x.map Entry.abs) = lastTermOf x := lastTerm_append_abs [] x

end Core
