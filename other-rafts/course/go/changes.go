package harness

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// change is a statement that has changed a field, or sent on applyCh.
type change struct {
	Statement string `json:"statement"`
	Place     string `json:"place"`
	SavedIn   string `json:"saved_in,omitempty"` // the next call of the persister in the same step
	before    map[string]string
}

// changes has the statements that each server has run since its last record.
type changes map[*server][]change

var (
	changesLock sync.Mutex
	changeable  = map[string]meaning{"term": termField, "vote": voteField, "role": roleField, "leads": named(`isleader`),
		"log": entriesField, "commit": commitField, "match": matchField, "applied": appliedField}
	targetPattern = regexp.MustCompile(`^[^=]*`)
	wordPattern   = regexp.MustCompile(`\w+`)
	isApplication = matcher(`^[\w.]*appl[\w.]* ?<-|^(\w+|[\w.]*commit[\w.]*) ?<- ?\S*(msg|\*)|<- ?\S*ApplyMsg\{`)
	isStore       = matcher(`^atomic\.Store`)
	isSignal      = matcher(`<- ?(struct|true|\d)`)
)

// values returns the changeable fields of a server as texts; nothing before Make has returned.
func values(s *server) map[string]string {
	texts := map[string]string{}
	for name, m := range changeable {
		if s != nil && s.raft != nil && m.of(reflect.ValueOf(s.raft)).IsValid() {
			texts[name] = show(m.of(reflect.ValueOf(s.raft)))
		}
	}
	return texts
}

func (all changes) note(s *server, statement string, frames stack) {
	changesLock.Lock()
	defer changesLock.Unlock()
	if len(all[s]) < mostRecorded {
		all[s] = append(all[s], change{Statement: statement, Place: placeOf(frames), before: values(s)})
	}
}

// assigns reports whether the target of a statement is a field, or a struct that has it.
func assigns(statement, field string) bool {
	words := wordPattern.FindAllString(targetPattern.FindString(statement), -1)
	return slices.Contains(words, shortName(field)) || (len(words) == 2 && strings.HasPrefix(field, words[1]+"."))
}

// take returns the statements of a server by what they have changed.
func (all changes) take(s *server) map[string][]change {
	changesLock.Lock()
	defer changesLock.Unlock()
	sorted, own := map[string][]change{}, slices.Concat(all[nil], all[s])
	for name, m := range changeable {
		field, after, saved := m(reflect.TypeOf(s.raft)).name, values(s)[name], ""
		for _, it := range slices.Backward(own) {
			isTarget := assigns(it.Statement, field)
			// An atomic store may go through a pointer of any name.
			isKnown := it.before[name] != "" // nothing is known while Make runs
			if (isTarget || (isKnown && isStore(it.Statement))) && (!isKnown || it.before[name] != after) {
				it.SavedIn = saved
				sorted[name], after = slices.Insert(sorted[name], 0, it), it.before[name]
			} else if strings.HasPrefix(it.Place, "(*Persister)") {
				_, saved, _ = strings.Cut(it.Place, ", from ")
			}
		}
	}
	for _, it := range own {
		if isApplication(it.Statement) && !isSignal(it.Statement) {
			sorted["apply_ch"] = append(sorted["apply_ch"], it)
		}
	}
	delete(all, nil)
	delete(all, s)
	return sorted
}
