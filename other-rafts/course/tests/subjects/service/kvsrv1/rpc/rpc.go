// Package rpc has the types of the course's package that the tester needs.
package rpc

type (
	Err      string
	Tversion uint64
)
