import Raft.Safety
