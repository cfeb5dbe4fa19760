module raftdriver

go 1.25
