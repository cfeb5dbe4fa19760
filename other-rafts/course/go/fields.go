package harness

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// field is a field of a struct of the solution, or of a struct inside it.
type field struct {
	name  string // such as "log.entries"
	index []int
	typ   reflect.Type
}

// memoized returns a function that computes each result once.
func memoized[K comparable, V any](compute func(K) V) func(K) V {
	var known sync.Map
	return func(key K) V {
		value, ok := known.Load(key)
		if !ok {
			value, _ = known.LoadOrStore(key, compute(key))
		}
		return value.(V)
	}
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

func module(t reflect.Type) string {
	name, _, _ := strings.Cut(t.PkgPath(), "/")
	return name
}

// fieldsOf returns the fields of a struct. The solution's own structs are replaced by their fields.
func fieldsOf(t reflect.Type, outer ...reflect.Type) (all []field) {
	if t = pointee(t); t.Kind() != reflect.Struct || t.Name() == "Persister" || slices.Contains(outer, t) {
		return nil
	}
	for i := range t.NumField() {
		f := t.Field(i)
		if inner := pointee(f.Type); inner.Kind() != reflect.Struct || module(inner) != module(t) {
			all = append(all, field{f.Name, f.Index, f.Type})
			continue
		}
		for _, part := range fieldsOf(f.Type, append(outer, t)...) {
			if !f.Anonymous {
				part.name = f.Name + "." + part.name
			}
			all = append(all, field{part.name, slices.Concat(f.Index, part.index), part.typ})
		}
	}
	return all
}

var allFields = memoized(func(t reflect.Type) []field { return fieldsOf(t) })

// of returns the field of a value. The result is not valid if a pointer on the way is nil.
func (f field) of(v reflect.Value) (found reflect.Value) {
	if v = reflect.Indirect(v); f.index != nil && v.IsValid() {
		found, _ = v.FieldByIndexErr(f.index)
	}
	return found
}

// meaning finds the field of a type that stands for something of the paper.
type meaning func(reflect.Type) field

// plain returns a name as patterns see it.
func plain(name string) string { return strings.ReplaceAll(name, "_", "") }

func named(pattern string) meaning {
	name := regexp.MustCompile(`(?i)(^|\.)(` + pattern + `)$`)
	return memoized(func(t reflect.Type) (best field) {
		for _, f := range fieldsOf(t) {
			isSignal := f.typ.Kind() == reflect.Chan || pointee(f.typ).PkgPath() == "sync"
			if name.MatchString(plain(f.name)) && !isSignal && (best.index == nil || len(f.index) < len(best.index)) {
				best = f
			}
		}
		return best
	})
}

func firstField(is func(field) bool) meaning {
	return memoized(func(t reflect.Type) (found field) {
		if i := slices.IndexFunc(allFields(t), is); i >= 0 {
			found = allFields(t)[i]
		}
		return found
	})
}

// or takes another meaning for a type that lacks the first.
func (m meaning) or(other meaning) meaning {
	return func(t reflect.Type) field {
		if found := m(t); found.index != nil {
			return found
		}
		return other(t)
	}
}

func (m meaning) of(v reflect.Value) reflect.Value { return m(v.Type()).of(v) }

// number returns the field as a number, with 1 for true.
func (m meaning) number(of reflect.Value) (n int, ok bool) {
	v := reflect.Indirect(m.of(of))
	if v.Kind() == reflect.Struct && v.Type().PkgPath() == "sync/atomic" {
		v = v.FieldByName("v")
	}
	switch {
	case !v.IsValid() && m.of(of).IsValid(): // a nil pointer, as for no vote
		return -1, true
	case v.CanInt():
		return int(v.Int()), true
	case v.CanUint():
		return int(v.Uint()), true
	case v.Kind() == reflect.Bool && v.Bool():
		return 1, true
	}
	return 0, v.Kind() == reflect.Bool
}

var (
	commitField  = named(`\w*commit+(ed)?(index|idx)|commit+(ed)?|leadercommit`).or(named(`\w*commit\w*(ptr|id|ind|pos|len|length)`))
	successField = named(`\w*(success|grant(ed)?)|accept(ed)?|agree|ok|(is)?voted?`)
)
