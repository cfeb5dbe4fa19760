package harness

import (
	"bytes"
	"encoding/gob"
	"reflect"
	"sync"
)

// network carries a call of a server, and waits for the reply. That is not valid if the call fails.
// Arguments and replies are pointers to copies.
type network func(to int, method string, args reflect.Value) (reply reflect.Value)

// connect makes the calls of a labrpc.ClientEnd go to a network.
func (s *server) connect(end reflect.Value, to int, send network) {
	// The explorer adds this field to its copy of labrpc, which saves most of the time of a call.
	if shortcut := end.Field(0); shortcut.Kind() == reflect.Func {
		shortcut.Set(reflect.ValueOf(func(method string, args, reply any) bool {
			answer := send(to, method, clone(reflect.ValueOf(args), reflect.TypeOf(args)))
			if answer.IsValid() {
				transmit(answer, reflect.ValueOf(reply))
			}
			return answer.IsValid()
		}))
		return
	}
	requests := private(end, "ch")
	requests.Set(reflect.MakeChan(requests.Type(), 0))
	go func() {
		<-s.made
		for {
			received, _ := requests.Recv()
			request := reflect.New(received.Type()).Elem()
			request.Set(received)
			go s.forward(request, to, send)
		}
	}()
}

// forward does with a request of labrpc what labrpc.Network would do.
func (s *server) forward(request reflect.Value, to int, send network) {
	method, replies := private(request, "svcMeth").String(), private(request, "replyCh")
	args := reflect.New(pointee(s.handler(method).Type.In(1)))
	must(gob.NewDecoder(bytes.NewReader(private(request, "args").Bytes())).DecodeValue(args))
	result := reflect.New(replies.Type().Elem()).Elem()
	if reply := send(to, method, args); reply.IsValid() {
		var encoded bytes.Buffer
		must(gob.NewEncoder(&encoded).EncodeValue(reply))
		private(result, "ok").SetBool(true)
		private(result, "reply").SetBytes(encoded.Bytes())
	}
	replies.Send(result)
}

func private(of reflect.Value, name string) reflect.Value { return exported(of.FieldByName(name)) }

func exported(f reflect.Value) reflect.Value {
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// One stream carries all values, because gob is slow only at the first value of a type.
var (
	streamLock    sync.Mutex
	stream        bytes.Buffer
	streamEncoder = gob.NewEncoder(&stream)
	streamDecoder = gob.NewDecoder(&stream)
)

// transmit copies a value as labrpc does: without private fields, and without those that are zero.
func transmit(from, to reflect.Value) {
	streamLock.Lock()
	defer streamLock.Unlock()
	must(streamEncoder.EncodeValue(from))
	must(streamDecoder.DecodeValue(to))
}

// clone returns a pointer to a transmitted copy.
func clone(value reflect.Value, as reflect.Type) reflect.Value {
	for as.Kind() == reflect.Pointer {
		as = as.Elem()
	}
	copied := reflect.New(as)
	transmit(value, copied)
	return copied
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
