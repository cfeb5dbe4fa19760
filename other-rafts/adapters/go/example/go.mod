module example-driver

go 1.25

require raftdriver v0.0.0

replace raftdriver => ../../../languages/go/raftdriver
