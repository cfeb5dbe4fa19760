//go:build go1.27

package main

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
	"github.com/pingcap-incubator/tinykv/raft"

	"tinykvdriver/notes"
)

// mostNotes limits the notes of one input that are looked at.
const mostNotes = 5000

// trace is what one input has done in the solution.
type trace struct {
	// Fields are the fields after it.
	Fields [][2]string `json:"fields,omitempty"`
	// Changes are the changes of those, and the messages, in their order.
	Changes []change `json:"changes,omitempty"`
	// Sent has the receiver and the text of each message that has left, in their order.
	Sent [][2]any `json:"sent,omitempty"`
	// Unsaved names a field that the disk lacks after it.
	Unsaved string `json:"unsaved,omitempty"`
	// Panic has the text of a panic as its value. Its field is the property, if the peer has raised it.
	Panic *change `json:"panic,omitempty"`

	peer       *peer
	statements []change
	seen       [][2]string
	messages   int
}

// change is a new value of a field, and the statement that has assigned it.
type change struct {
	Field     string  `json:"field"`
	Value     string  `json:"value"`
	Statement string  `json:"statement"`
	Stack     []frame `json:"stack,omitempty"`
	// Position has LogTerm and Index of a message.
	Position []uint64 `json:"position,omitempty"`
}

// frame is a place in the solution.
type frame struct {
	Function string `json:"function"`
	File     string `json:"file"`
	Line     int    `json:"line"`
}

func (t *trace) begin(p *peer) {
	*t = trace{peer: p, seen: p.fields()}
	notes.Listener = t.note
}

func (t *trace) note(statement string) {
	if notes.Count > mostNotes {
		return
	}
	t.look()
	if statement != "" {
		t.statements = append(t.statements, change{Statement: statement, Stack: stack()})
	}
}

// look puts what has changed since the last note down to the last statement that names it, or else to the last one.
func (t *trace) look() {
	if t.peer.node == nil {
		return
	}
	changed := func(name, value string) {
		short := name[strings.LastIndex(name, ".")+1:]
		var c change
		for _, statement := range slices.Backward(t.statements) {
			if names := strings.Contains(statement.Statement, short); names || c.Stack == nil {
				if c = statement; names {
					break
				}
			}
		}
		c.Field, c.Value = name, value
		t.Changes = append(t.Changes, c)
	}
	fields := t.peer.fields()
	for _, f := range fields {
		if t.seen != nil && !slices.Contains(t.seen, f) {
			changed(f[0], f[1])
		}
	}
	messages := *(*[]pb.Message)(field(t.peer.node.Raft, "msgs").Addr().UnsafePointer())
	for _, m := range messages[min(t.messages, len(messages)):] {
		changed("msgs", text(&m))
		t.Changes[len(t.Changes)-1].Position = []uint64{m.LogTerm, m.Index}
	}
	t.seen, t.messages = fields, len(messages)
}

func (t *trace) notePanic(value any) {
	if t.peer == nil {
		return
	}
	t.look()
	t.Panic = &change{Value: fmt.Sprint(value), Stack: stack()}
	if f, ok := value.(fault); ok {
		t.Panic.Field, t.Panic.Value = f.property, f.text
	}
}

func (t *trace) end() {
	notes.Listener = nil
	t.look()
	t.Fields = t.seen
	p := t.peer
	for _, e := range p.outbox {
		t.Sent = append(t.Sent, [2]any{e.Message.To, text(&e.Message)})
	}
	log, hard, stored := p.log(), p.hardState(), p.disk.entries
	switch {
	case hard.Term != p.disk.hard.Term:
		t.Unsaved = "Term"
	case hard.Vote != p.disk.hard.Vote:
		t.Unsaved = "Vote"
	case entriesText(log) != entriesText(stored[:min(len(log), len(stored))]):
		t.Unsaved = "entries"
	}
}

// stack returns the frames of the package raft, the innermost first.
func stack() (frames []frame) {
	prefix, counters := reflect.TypeFor[raft.Raft]().PkgPath()+".", make([]uintptr, 40)
	for all, more := runtime.CallersFrames(counters[:runtime.Callers(2, counters)]), true; more; {
		var f runtime.Frame
		f, more = all.Next()
		if name, ok := strings.CutPrefix(f.Function, prefix); ok {
			name, _, _ = strings.Cut(strings.TrimSuffix(name, "-fm"), ".func")
			frames = append(frames, frame{name[strings.LastIndex(name, ".")+1:], path.Base(f.File), f.Line})
		}
	}
	return frames
}
