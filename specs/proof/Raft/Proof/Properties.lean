import Raft.Proof.Reads

/-! # The properties of `Safety.lean`

The proof has no ghost state: all its notions are read off the run. The files, in order:

* `Logs`: two logs that know of each other's changes have overlapping configurations.
* `Events`, `Steps`, `Disks`, `Messages`: what a message promises is durable, and what is durable
  only moves forward.
* `Elections`, `Entries`, `Commits`: every leader, entry and commit has its justification, in
  earlier steps. Up to here, two leaders might still share a term or contradict each other.
* `Completeness`: they do not.
* `Reads`: a confirmed read has missed no commit.
* `Stored`, which only `Core.durable` needs: what is chosen stays on the disks of a quorum. -/

namespace Raft.Proof

variable (r : Lawful)

theorem electionSafety : r.ElectionSafety := by
  intro i j m n t hm hn
  obtain ⟨_, -, a, _, ha, rfl, rfl, -⟩ := reign_of_leads hm
  obtain ⟨_, -, b, _, hb, rfl, term, -⟩ := reign_of_leads hn
  rw [(agree hb.won ha.won).unique term]

theorem leaderAppendOnly : r.LeaderAppendOnly := by
  intro i j n t le hi hj
  obtain ⟨k, lt, a, s, acts, rfl, rfl, eq⟩ := reign_of_leads hi
  exact eq ▸ (acts.grows (by omega) hj.2 (by simp [hj.1])).2.2.1

theorem logMatching : r.LogMatching := by
  intro i j m n x y hx hy length term
  by_cases ne : x = []
  · subst ne; exact (List.eq_nil_of_length_eq_zero length.symm).symm
  obtain ⟨a, ha, _, -⟩ := created_state r i m x hx ne
  obtain ⟨b, hb, _, -⟩ := created_state r j n y hy (by rintro rfl; exact ne (by simpa using length))
  cases (agree ha.won hb.won).unique (by omega)
  exact ((ha.comparable hb).prefix (by omega)).eq_of_length length

theorem leaderCompleteness : r.LeaderCompleteness := by
  intro i j m n t later x ⟨hm, term, raised, hx⟩ hn lt
  refine hx.trans ?_
  cases change r i m with
  | quiet state => simp [state] at raised
  | crash left _ mem state =>
    rw [state] at raised
    exact absurd (snapshot_le_commit mem) (Nat.not_le.2 raised)
  | step s does =>
    rw [Run.Leads, does.before] at hm
    rw [does.after] at term raised ⊢
    obtain ⟨a, ha, -⟩ := does.acts (.inl ⟨hm.1, by omega⟩)
    obtain ⟨-, l, -, commit, -⟩ := ha.raises (does.before ▸ raised)
    obtain ⟨_, -, b, s', hb, -, rfl, eq⟩ := reign_of_leads hn
    have base := (agree hb.won ha.won).complete (by have := ha.term; omega) commit
    exact eq ▸ (base.trans hb.base_prefix).trans (hb.does.appends hb.leads)

theorem chosen_of_decided {i n x} (decided : r.Decided i n x) : Chosen r i x := by
  rcases decided with rfl | rfl
  · exact (settled r i n).machine.mono (Nat.le_refl i) (List.take_prefix ..)
  · exact (settled r i n).committed

theorem stateMachineSafety : r.StateMachineSafety := fun _ _ _ _ _ _ hx hy =>
  (chosen_of_decided r hx).comparable (chosen_of_decided r hy)

theorem linearizableReads : r.LinearizableReads := by
  rintro i j _ ⟨rfl, _, _, event, mem⟩
  exact (served event mem).imp_right fun sees _ le _ x hx =>
    sees x ((chosen_of_decided r hx).mono le List.prefix_rfl)

theorem commitsAreReal : r.CommitsAreReal := fun _ _ _ decided =>
  (chosen_of_decided r decided).imp_right fun ⟨k, lt, a, _, _, acts, raised, _, hx⟩ =>
    ⟨k, lt, a.leader, a.term, acts.commits raised hx⟩

theorem safe : r.Safe :=
  ⟨electionSafety r, leaderAppendOnly r, logMatching r, leaderCompleteness r, stateMachineSafety r,
    linearizableReads r, commitsAreReal r⟩

end Raft.Proof
