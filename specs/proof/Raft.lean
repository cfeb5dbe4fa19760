import Raft.EachIsNeeded
import Raft.Theorem
