module etcd-3.5-driver

go 1.27

require (
	go.etcd.io/etcd/raft/v3 v3.5.16
	raftdriver v0.0.0
)

require (
	github.com/gogo/protobuf v1.3.2 // indirect
	github.com/golang/protobuf v1.5.4 // indirect
	google.golang.org/protobuf v1.33.0 // indirect
)

replace raftdriver => ../../../languages/go/raftdriver
