module hashicorp-driver

go 1.25

require (
	github.com/hashicorp/raft v1.5.0
	raftdriver v0.0.0
)

replace raftdriver => ../../../model/driver/go
