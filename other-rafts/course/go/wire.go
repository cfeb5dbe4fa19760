package harness

import (
	"bytes"
	"encoding/base64"
	"encoding/gob"
	"io"
	"reflect"
	"strings"
	"sync"

	"raftdriver"
)

// A message of the search is its method, a space, and its value in gob without the description of its type.

// numberTypes lets gob number the types of all handlers in the same order in every process.
func numberTypes(raft reflect.Type) {
	for i := range raft.NumMethod() {
		if handler := raft.Method(i).Type; handler.NumIn() == 3 && handler.NumOut() == 0 {
			for _, t := range []reflect.Type{handler.In(1), handler.In(2)} {
				_ = gob.NewEncoder(io.Discard).EncodeValue(reflect.New(pointee(t))) // fails if it is no handler
			}
		}
	}
	must(gob.NewEncoder(io.Discard).Encode([]any{}))
}

var encodings sync.Map // from the text of a value to its raftdriver.Sent

// encode returns a value as a message. It clears the fields that only tell messages apart in a debug log.
func encode(method string, value reflect.Value) raftdriver.Sent {
	for _, f := range allFields(value.Type()) {
		if v := f.of(value); v.CanSet() && isTag(f.name) {
			v.SetZero()
		}
	}
	key := method + raftdriver.Text(value)
	if known, ok := encodings.Load(key); ok {
		return known.(raftdriver.Sent)
	}
	var data bytes.Buffer
	encoder := gob.NewEncoder(&data)
	must(encoder.EncodeValue(reflect.New(value.Type().Elem())))
	data.Reset()
	must(encoder.EncodeValue(value))
	sent := raftdriver.Sent{Message: method + " " + base64.RawStdEncoding.EncodeToString(data.Bytes())}
	sent.Text = value.Type().Elem().Name() + " " + showMessage(value)
	encodings.Store(key, sent)
	return sent
}

type encoded struct {
	message string
	typ     reflect.Type
}

// decode returns a pointer to the value of a message. The value must not be changed.
var decode = memoized(func(it encoded) reflect.Value {
	var data bytes.Buffer
	value := reflect.New(pointee(it.typ))
	must(gob.NewEncoder(&data).EncodeValue(value))
	_, text, _ := strings.Cut(it.message, " ")
	data.Write(raftdriver.Must(base64.RawStdEncoding.DecodeString(text)))
	decoder := gob.NewDecoder(&data)
	must(decoder.DecodeValue(value))
	must(decoder.DecodeValue(value))
	return value
})

func methodOf(message string) string {
	method, _, _ := strings.Cut(message, " ")
	return method
}
