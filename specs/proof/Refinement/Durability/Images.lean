import Refinement.Durability.Handlers
import Refinement.Simulation.Safety

/-! # Where the images of a disk come from

An image is what a crash can leave. Each event keeps some of the images, and a step adds the state of its node. -/

namespace Core

theorem Log.abs_eq (log : Log) (data : Data) : log.abs data = (log.whole data).map Entry.abs := List.map_append.symm

theorem Log.length_whole {log : Log} {data} (names : log.snapshot.Names data) : (log.whole data).length = log.lastIndex := by
  rw [← length_abs names, abs_eq, List.length_map]

theorem Log.whole_append (log : Log) (data entries) : (log.append entries).whole data = log.whole data ++ entries := by
  simp [whole, append]

namespace Run

variable {r : Run} {twin : Raft.Proof.Lawful} {i a : Nat}

theorem host_succ (r : Run) (i a) :
    r.host (i + 1) a = if a = r.server i then (r.host i a).next r.data a (r.event i) else r.host i a := by
  simp only [host, r.goesOn, Cluster.next]; grind

theorem images_zero (r : Run) (a) : (r.host 0 a).images = [{}] := by simp [host, r.starts, Host.images]

/-- At time `i`, the node of `a` takes a lawful step. -/
structure Steps (r : Run) (twin : Raft.Proof.Lawful) (i a : Nat) (node : Node) (input : Input) (cause : Raft.Input) : Prop where
  server : a = r.server i
  up : (r.host i a).node = some node
  event : r.event i = .step input
  lawful : Lawful ((r.host i a).context (r.world i) node cause) (Step.handle { node } input)
  sent : ∀ m, cause = .receive m → Raft.Proof.Sent twin i m

namespace Twin

variable (t : r.Twin twin)
include t

theorem newest_image (i a) : ∃ image, (r.host i a).images.getLast? = some image ∧ image.log = (r.host i a).log := by
  refine ⟨_, List.getLast?_scanl, ?_⟩
  cases up : (r.host i a).node
  · simp [Host.log, up, ((t.hosts i a).down up).1]
  · simp [Host.log, up, ((t.hosts i a).up _ up).newest, Node.persistent]

theorem images_succ (i a) : (r.host (i + 1) a).images.Sublist (r.host i a).images ∨ ∃ node input cause,
    r.Steps twin i a node input cause
    ∧ (r.host (i + 1) a).images = (r.host i a).images ++ [(Step.handle { node } input).node.persistent] := by
  rw [host_succ]; split
  case isFalse => exact .inl (.refl _)
  subst a
  cases event : r.event i <;> simp only [Host.next]
  case start | flush => exact .inl (.refl _)
  case apply => left; (repeat' split) <;> exact .refl _
  case sync => left; split <;> simp [Host.images, *]
  case crash => exact .inl (by rw [Host.images, List.scanl_nil]; exact List.singleton_sublist.2 Host.disk_mem_images)
  case step input =>
  split
  case h_2 => exact .inl (.refl _)
  rename_i node up
  have host := t.hosts i (r.server i)
  obtain ⟨cause, admits, sent, -⟩ := host.admits (world := r.world i) up (t.network i) (event ▸ r.allowed i)
  have lawful : Lawful _ (Step.handle { node } input) := step_lawful (host.valid (world := r.world i) up sent) admits
  have written : node.persistent.write _ = _ := lawful.sound.written
  have disk (effects) : ((r.host i (r.server i)).enqueue (r.server i) effects).disk = (r.host i (r.server i)).disk := rfl
  simp only [Host.images, step, lawful.enqueue_writes, disk]
  cases write : (Step.handle { node } input).write
  · simp
  · exact .inr ⟨node, input, cause, ⟨rfl, up, event, lawful, sent⟩,
      by simp [List.scanl_append, (host.up node up).newest, ← written, write]⟩

theorem of_images {p : Log → Prop} (all : ∀ image ∈ (r.host i a).images, p image.log) : p (r.host i a).log :=
  have ⟨image, last, log⟩ := t.newest_image i a
  log ▸ all image (List.mem_of_getLast? last)

/-- A property holds of the log of every image, if each step derives it from all logs of the past. -/
theorem images_induction {p : Nat → List Entry → Prop} (empty : p 0 []) (stays : ∀ {i x}, p i x → p (i + 1) x)
    (step : ∀ {i a node input cause}, r.Steps twin i a node input cause → (∀ k ≤ i, ∀ b, p k (r.log k b)) →
      p (i + 1) ((Step.handle { node } input).node.log.whole r.data))
    (i a) : ∀ image ∈ (r.host i a).images, p i (image.log.whole r.data) := by
  induction i using Nat.strongRecOn generalizing a with | _ i ih
  cases i with
  | zero => simpa [images_zero, Log.whole, r.noSnapshot]
  | succ i =>
    have old (image mem) := stays (ih i (by omega) a image mem)
    rcases t.images_succ i a with fewer | ⟨node, input, cause, steps, images⟩
    · exact fun image mem => old image (fewer.mem mem)
    · rw [images, List.forall_mem_append, List.forall_mem_singleton]
      exact ⟨old, step steps fun k _ b => t.of_images (p := (p k <| ·.whole r.data)) (ih k (by omega) b)⟩

/-- A node that does not lead ends its step with a prefix of a log of the past. -/
theorem copies {node input cause} (steps : r.Steps twin i a node input cause)
    (follows : ¬(((r.host i a).context (r.world i) node cause).step (Step.handle { node } input)).Leads) :
    ∃ k ≤ i, ∃ b, (Step.handle { node } input).node.log.whole r.data <+: r.log k b := by
  have kept {log : Log} (within : log.abs r.data <+: node.log.abs r.data) : ∃ k ≤ i, ∃ b, log.whole r.data <+: r.log k b :=
    ⟨i, Nat.le_refl _, a, by rw [Log.abs_eq, Log.abs_eq, map_abs_prefix] at within; rwa [Run.log, steps.up]⟩
  rcases steps.lawful.keeps .followerKeepsWhatAgrees follows with same | ⟨o, offer, -, taken | cut, -⟩
  · exact kept ⟨[], (List.append_nil _).trans same⟩
  · obtain ⟨_, _, received⟩ : ∃ sender term, cause = .receive ⟨sender, term, .offer o⟩ := by
      simp only [Raft.Step.offer, Raft.Step.heard, Context.step, Host.context, Option.mem_def] at offer
      grind
    obtain ⟨k, earlier, reign, _, acts, -, offered, -⟩ := (steps.sent _ received).offer
    refine ⟨k + 1, earlier, reign.leader, ?_⟩
    rw [← map_abs_prefix, ← Log.abs_eq, ← t.log, acts.does.after]
    exact taken.trans offered
  · exact kept cut

theorem decided_prefix {x} (decided : r.Decided i a x) : x <+: r.log i a := by
  obtain rfl | rfl := decided
  case inr => exact List.take_prefix ..
  obtain ⟨image, last, log⟩ := t.newest_image i a
  obtain ⟨j, found⟩ := List.getElem?_of_mem (List.mem_map_of_mem (f := (·.abs r.data)) (List.mem_of_getLast? last))
  have within : _ <+: image.log.abs r.data := (t.hosts i a).machine j _ found (Nat.zero_le _)
  rwa [Log.abs_eq, map_abs_prefix, log] at within

end Core.Run.Twin
