package harness

import (
	"encoding/json"
	"reflect"
	"slices"
)

// WithArguments gives a Make with further parameters the course's four. The arguments are those of the call in the
// solution's tester, as texts. Only a literal is taken from there: a guess could lead to a false alarm.
func WithArguments(function any, arguments ...string) any {
	t := reflect.TypeOf(function)
	if t.NumIn() != len(arguments) || t.IsVariadic() {
		return function
	}
	var open []reflect.Type
	fixed := make([]reflect.Value, len(arguments))
	for i, text := range arguments {
		value := reflect.New(t.In(i))
		if json.Unmarshal([]byte(text), value.Interface()) == nil || text == "nil" {
			fixed[i] = value.Elem()
		} else {
			open = append(open, t.In(i))
		}
	}
	if len(open) != 4 {
		return function
	}
	return reflect.MakeFunc(reflect.FuncOf(open, []reflect.Type{t.Out(0)}, false), func(in []reflect.Value) []reflect.Value {
		all := slices.Clone(fixed)
		for i := range all {
			if !all[i].IsValid() {
				all[i], in = in[0], in[1:]
			}
		}
		return reflect.ValueOf(function).Call(all)
	}).Interface()
}
