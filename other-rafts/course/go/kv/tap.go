package harness

import (
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
)

// The checker's copy of a solution reports what passes between the service and Raft. That tells whose mistake a
// violation is. The tap gives applyCh room for one more message, so only runs that are explained have it.
var isTapped atomic.Bool

// Tapped returns the function Make of a Raft, with a tap on its applyCh.
func Tapped[F any](makeRaft F) F {
	own := reflect.ValueOf(makeRaft)
	return reflect.MakeFunc(own.Type(), func(in []reflect.Value) []reflect.Value {
		if isTapped.Load() && len(in) >= 4 && in[1].CanInt() && in[3].Kind() == reflect.Chan {
			w, service := running.Load(), in[3]
			in[3] = reflect.MakeChan(reflect.ChanOf(reflect.BothDir, service.Type().Elem()), 0)
			go w.tap(w.servers[in[1].Int()], in[3], service)
		}
		if own.Type().IsVariadic() {
			return own.CallSlice(in)
		}
		return own.Call(in)
	}).Interface().(F)
}

func (w *world) tap(s *server, raft, service reflect.Value) {
	for message := range raft.Seq() {
		if inner := reflect.Indirect(message); inner.Kind() == reflect.Struct && !s.hasCrashed() {
			e := event{Kind: "snapshot", Server: s.me} // before 2021, each solution has its own form for it
			if index, command, ok := commandIn(inner); ok {
				e.Kind, e.Number, e.Text = "applied", index, describe(reflect.ValueOf(command), 0)
			} else {
				e.Number, _ = snapshotIndexField.number(inner)
			}
			if e.Kind == "snapshot" || e.Number > 0 { // some send the empty entry with which their log begins
				w.locked(func() { w.tell(e) })
			}
		}
		service.Send(message)
	}
	service.Close()
}

// Started is told what Start has returned.
func Started(raft, command any, index int, leads bool) {
	if w := running.Load(); isTapped.Load() && leads {
		w.locked(func() {
			if me := slices.IndexFunc(w.servers, func(s *server) bool { return s != nil && s.raft == raft }); me >= 0 {
				w.tell(event{Kind: "started", Server: me, Number: index, Text: describe(reflect.ValueOf(command), 0), Place: callersOfStart()})
			}
		})
	}
}

func callersOfStart() string {
	_, callers, _ := strings.Cut(string(debug.Stack()), ").Start(")
	return placeIn(callers)
}

// describe returns the same text for a command and for its copy on another server. So it leaves out what gob does.
func describe(v reflect.Value, depth int) string {
	const deepest = 12
	var parts []string
	switch kind := v.Kind(); {
	case !v.IsValid() || v.IsZero() || kind == reflect.Chan || kind == reflect.Func || depth > deepest:
		return ""
	case kind == reflect.Pointer || kind == reflect.Interface:
		return describe(v.Elem(), depth+1)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && describe(v.Field(i), depth+1) != "" {
				parts = append(parts, f.Name+":"+describe(v.Field(i), depth+1))
			}
		}
	case kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map:
		for key, element := range v.Seq2() {
			parts = append(parts, describe(key, depth+1)+":"+describe(element, depth+1))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprint(v)
	}
	if len(parts) == 0 {
		return ""
	}
	return "{" + strings.Join(parts, " ") + "}"
}
