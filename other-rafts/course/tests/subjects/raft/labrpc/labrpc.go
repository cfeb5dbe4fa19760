// Package labrpc has the shape of the course's package, as far as a solution and the harness use it.
package labrpc

import (
	"bytes"
	"encoding/gob"
)

type request struct {
	svcMeth string
	args    []byte
	replyCh chan response
}

type response struct {
	ok    bool
	reply []byte
}

// ClientEnd is the way to another server.
type ClientEnd struct {
	ch chan request
}

// Call sends a request, and reports whether a reply has arrived.
func (e *ClientEnd) Call(method string, args, reply any) bool {
	var data bytes.Buffer
	if err := gob.NewEncoder(&data).Encode(args); err != nil {
		panic(err)
	}
	responses := make(chan response)
	e.ch <- request{method, data.Bytes(), responses}
	got := <-responses
	return got.ok && gob.NewDecoder(bytes.NewReader(got.reply)).Decode(reply) == nil
}
