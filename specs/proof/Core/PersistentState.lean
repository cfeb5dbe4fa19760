import Core.Effect

/-! # `persistent_state.rs`: the state that survives a crash -/

namespace Core

structure PersistentState where
  currentTerm : Term := 0
  votedFor : Option NodeId := none
  log : Log := {}
  deriving DecidableEq

def PersistentState.write (disk : PersistentState) (write : Write) : PersistentState where
  currentTerm := write.vote.elim disk.currentTerm (·.currentTerm)
  votedFor := write.vote.elim disk.votedFor (·.votedFor)
  log := match write.log with
    | some (.append first entries) => (disk.log.truncateFrom first).append entries
    | some (.compact snapshot) => disk.log.compact snapshot
    | some (.install snapshot) => disk.log.install snapshot
    | none => disk.log

end Core
