import Raft.NotVacuous
import Raft.Theorem
