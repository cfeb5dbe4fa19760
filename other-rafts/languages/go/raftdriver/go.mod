module raftdriver

go 1.27
