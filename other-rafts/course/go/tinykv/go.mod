// raftcheck builds these files as a part of the solution's module. This file lets tools see them with the subject of
// the tests in its place.
module tinykvdriver

go 1.27

require (
	github.com/pingcap-incubator/tinykv v0.0.0
	raftdriver v0.0.0
)

replace github.com/pingcap-incubator/tinykv => ../../tests/subjects/tinykv

replace raftdriver => ../../../languages/go/raftdriver
