package harness

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"raftdriver"
)

// What solutions call the things of Figure 2.
var (
	voteField      = named(`voted?(for|to)|vote`)
	roleField      = named(`(cur|current|raft|server|node)?(state|role|status)|identity`)
	matchField     = named(`match(ed)?(index|idx)(es)?`).or(named(`\w*match\w*`))
	appliedField   = named(`lastapplied(index|idx)?|appl(y|ied)(index|idx)?`)
	baseTermField  = named(`\w*(included?|snap(shot)?)(log)?term`)
	baseField      = named(`(last)?(included?|snap(shot(ted)?)?(last)?(included?)?)(log)?(index|idx)`).or(named(`(log)?(base|offset|(base|first|start)(log)?(index|idx))`))
	termField      = named(`(cur+|current|leader|candidate|follower|reply|response)?term(id|num|number|no)?`)
	entryTermField = named(`\w*term\w*`)
	indexField     = named(`\w*(last|prev?|previous)(log|included?)?\.?(index|idx)`)
	logTermField   = named(`\w*(last|prev?|previous)(log|included?)?\.?term`)
	// A log of its own type may keep entries beyond its end.
	endField = named(`\w*log\w*\.last(log)?(index|idx)`)

	leaderOnly = matcher(`(next|match(ed)?)(index|idx)(es)?$`)
	isLogName  = matcher(`log|entr`)
	// Timers are inputs, and need not be part of a state.
	isIncidental = matcher(`time|elapsed|tick($|[^e]|er)|deadline|heartbeat|expire|interval|logger|^dead$|^me$`)
	isTag        = matcher(`^(rpc|trace|event|request|req|msg|debug)id$|time(stamp)?$|^createts$`)
)

func matcher(pattern string) func(string) bool {
	compiled := regexp.MustCompile("(?i)" + pattern)
	return memoized(func(text string) bool { return compiled.MatchString(plain(text)) })
}

// isMachinery reports whether a type holds nothing of the protocol.
var isMachinery = memoized(func(t reflect.Type) bool {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, t.Kind()) && t.Name() == "" {
		t = t.Elem()
	}
	isData := slices.Contains([]string{"", "course", "container"}, module(t)) || t.PkgPath() == "sync/atomic"
	return !isData || t.Kind() == reflect.Chan || t.Kind() == reflect.Func ||
		slices.Contains([]string{"ClientEnd", "Persister", "Raft"}, t.Name())
})

// leastTime is less than any time since 1970 in seconds, and more than any index or term.
const leastTime = 1e8

func isNoise(name string, v reflect.Value) bool {
	return isIncidental(name) || isMachinery(v.Type()) || (v.CanInt() && v.Int() > leastTime)
}

// state yields the fields of a server that belong to the protocol.
func (s *server) state(yield func(string, reflect.Value) bool) {
	raft := reflect.ValueOf(s.raft)
	for _, f := range allFields(raft.Type()) {
		if v := f.of(raft); v.IsValid() && !isNoise(f.name, v) && !yield(f.name, v) {
			return
		}
	}
}

var entriesField = firstField(func(f field) bool { return isLogName(f.name) && holdsEntries(f.typ) })

// onlyFlag finds the success of a reply under any name.
var onlyFlag meaning = func(t reflect.Type) (only field) {
	flags := slices.DeleteFunc(slices.Clone(allFields(t)), func(f field) bool { return f.typ.Kind() != reflect.Bool })
	if len(flags) == 1 && !isComplaint(flags[0].name) {
		only = flags[0]
	}
	return only
}

var isComplaint = matcher(`fail|reject|conflict|err|stale|out|deny|denied|refus|expire`)

var dataField = firstField(func(f field) bool { return f.typ == reflect.TypeFor[[]byte]() })

func holdsEntries(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && commandField(t.Elem()).index != nil && entryTermField(t.Elem()).index != nil
}

func entriesOf(slice reflect.Value) []raftdriver.Entry {
	entries := make([]raftdriver.Entry, slice.Len())
	for i := range entries {
		term, _ := entryTermField.number(slice.Index(i))
		entries[i] = raftdriver.Entry{Term: uint64(max(term, 0)), Command: raftdriver.Text(commandField.of(slice.Index(i)))}
	}
	return entries
}

// log returns the end of the stored snapshot, and the entries after it; nil if they are not found.
// The term of that end is 0 if it is not found.
func (p *profile) log(s *server) (base raftdriver.Position, entries []raftdriver.Entry) {
	slice := entriesField.of(reflect.ValueOf(s.raft))
	base.Index = uint64(len(decodeSnapshot(string(s.disk.ReadSnapshot()))))
	if !slice.IsValid() || (!p.ShowsSnapshot && base.Index > 0) || uint64(s.service.snapshot) > base.Index {
		return base, nil
	}
	entries = entriesOf(slice)
	if term, _ := baseTermField.number(reflect.ValueOf(s.raft)); p.ShowsBaseTerm && base.Index > 0 {
		base.Term = uint64(max(term, 0))
	}
	if len(entries) > 0 && (entries[0].Term == 0 || (base.Index > 0 && p.Placeholder)) {
		base.Term, entries = cmp.Or(base.Term, entries[0].Term), entries[1:]
	} else if len(entries) > 0 && entries[0].Command == "nil" { // it stands for a snapshot that is lost
		return base, nil
	}
	if end, _ := endField.number(reflect.ValueOf(s.raft)); p.ShowsEnd && end >= int(base.Index) {
		entries = entries[:min(len(entries), end-int(base.Index))]
	}
	return base, entries
}

// indexes returns matchIndex or nextIndex; nil if it is not found.
func indexes(s *server, m meaning) (all []int) {
	for slice := m.of(reflect.ValueOf(s.raft)); slice.Kind() == reflect.Slice && len(all) < slice.Len(); {
		if !slice.Index(len(all)).CanInt() {
			return nil
		}
		all = append(all, max(0, int(slice.Index(len(all)).Int())))
	}
	return all
}

func (s *server) roleText() string {
	return raftdriver.Text(roleField.of(reflect.ValueOf(s.raft)), isNoise)
}

// show writes a value for people. An entry is its command and its term: 101@2.
func show(v reflect.Value) string {
	switch {
	case holdsEntries(v.Type()):
		var texts []string
		for _, entry := range entriesOf(v) {
			texts = append(texts, fmt.Sprintf("%s@%d", entry.Command, entry.Term))
		}
		return fmt.Sprint(texts)
	case v.Type() != reflect.TypeFor[[]byte]():
		return raftdriver.Text(v, isNoise)
	case v.Len() == 0 || decodeSnapshot(string(v.Bytes())) != nil:
		return fmt.Sprint(decodeSnapshot(string(v.Bytes())))
	}
	return fmt.Sprintf("(%d bytes)", v.Len())
}

// showMessage writes arguments or a reply with the names of their fields.
func showMessage(message reflect.Value) string {
	var texts []string
	for _, f := range allFields(message.Type()) {
		if v := f.of(message); v.IsValid() && !isTag(f.name) {
			texts = append(texts, f.name+":"+show(v))
		}
	}
	return "{" + strings.Join(texts, " ") + "}"
}
