package harness

import (
	"reflect"
	"regexp"
	"slices"
)

// What the years and the universities call the fields of ApplyMsg.
var (
	isCommandField     = named(`(command|cmd|entry|log)?valid|is(command|cmd|valid)`)
	isSnapshotField    = named(`snapshotvalid|(use|is)snapshot`)
	commandIndexField  = named(`(command|cmd)(index|idx)`)
	plainIndexField    = named(`(log|entry|apply|applied|commit)?(index|idx)`).or(named(`(command|cmd)id`))
	snapshotIndexField = named(`Snapshot(Index|Idx)`).or(named(`SnapshotId`))
	snapshotTermField  = named(`SnapshotTerm`)

	commandName  = regexp.MustCompile(`(?i)(command|cmd)$`)
	commandField = firstField(func(f field) bool { return f.typ.Kind() == reflect.Interface })
	namedCommand = firstField(func(f field) bool {
		return f.typ.Kind() == reflect.Interface && commandName.MatchString(f.name)
	})
)

// hasFields reports whether a type has fields with exactly these names.
func hasFields(t reflect.Type, names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		return !slices.ContainsFunc(allFields(t), func(f field) bool { return f.name == name })
	})
}

// carriesSnapshots reports whether an ApplyMsg has snapshots in the form of 2021 and later. Before that, each solution
// had its own form, and a service of its own to read it.
var carriesSnapshots = memoized(func(t reflect.Type) bool {
	return hasFields(t, "SnapshotValid", "Snapshot") && snapshotIndexField(t).index != nil
})

// commandIn returns the command of an ApplyMsg, if it has one.
func commandIn(message reflect.Value) (index int, command any, ok bool) {
	index, _ = commandIndexField.number(message)
	if index == 0 {
		index, _ = plainIndexField.number(message)
	}
	valid, isStated := isCommandField.number(message)
	if snapshot, _ := isSnapshotField.number(message); !isStated && snapshot == 0 && index > 0 {
		valid = 1 // as before 2018
	}
	// A field that is not exported can be read only in a copy that has an address.
	copied := reflect.New(message.Type()).Elem()
	copied.Set(message)
	value := namedCommand.of(copied)
	if !value.IsValid() {
		value = commandField.of(copied)
	}
	if valid == 0 || !value.IsValid() {
		return 0, nil, false
	}
	return index, exported(value).Interface(), true
}
