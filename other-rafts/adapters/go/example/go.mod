module example-driver

go 1.27

require raftdriver v0.0.0

replace raftdriver => ../../../languages/go/raftdriver
