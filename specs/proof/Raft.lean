import Raft.NotVacuous
