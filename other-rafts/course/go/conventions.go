package harness

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// A solution may be right for a tester that the harness does not know. What goes wrong for that reason is no verdict.

// obstacle is the reason why a stage, and those after it, cannot be checked.
type obstacle struct {
	Stage string `json:"stage"`
	Text  string `json:"text"`
}

func messageOf(solution Solution) reflect.Type {
	return pointee(reflect.TypeOf(solution.Make).In(3).Elem())
}

// unknownMake says why Make cannot be called; nothing if it can.
func unknownMake(solution Solution) *obstacle {
	if t := reflect.TypeOf(solution.Make); t.NumIn() != 4 && (t.NumIn() != 5 || !t.IsVariadic()) || t.In(3).Kind() != reflect.Chan {
		return &obstacle{"3A", fmt.Sprintf("Make has type %v, but must take peers, me, persister and applyCh. "+
			"For any extra parameter, the package's tester must pass a literal, such as 0 or nil.", t)}
	} else if peers := t.In(0); peers.Kind() != reflect.Slice || peers.Elem().Kind() != reflect.Pointer {
		return &obstacle{"3A", fmt.Sprintf("Make takes its peers as %v. raftcheck can connect only the course's "+
			"[]*labrpc.ClientEnd.", peers)}
	}
	return nil
}

// deadlockBeforeElection tells a silent server that has locked itself from one whose elections are not written.
func deadlockBeforeElection() *obstacle {
	if waiting := whereabouts(ownStacks(), "(*lock).wait(", "waits for a lock"); waiting != "" {
		return &obstacle{"3A", "A server sends no RPC within five seconds. It looks like a deadlock:" + waiting}
	}
	return nil
}

// misreadMessages says why a run without faults may have failed by the service's reading of ApplyMsg.
func misreadMessages(solution Solution, broken *failure) *obstacle {
	t := messageOf(solution)
	if hasFields(t, "CommandValid", "Command", "CommandIndex") || hasFields(t, "Index", "Command", "UseSnapshot") {
		return nil
	}
	const text = "raftcheck has to guess what the fields of %v mean, and a run without faults fails: %s " +
		"Name the fields CommandValid, Command and CommandIndex."
	return &obstacle{"3A", fmt.Sprintf(text, t, broken.Text)}
}

// otherSnapshots says why the snapshots of a solution are not those of the lab of 2021 and later; nothing if they are,
// or if it has none.
func otherSnapshots(s *server) string {
	has := func(name string) bool { _, ok := methodsOf(reflect.TypeOf(s.raft))[name]; return ok }
	_, takes := s.raft.(snapshotter)
	_, asks := s.raft.(installer)
	switch {
	case !has("Snapshot"):
		return ""
	case !takes:
		return "Snapshot lacks the course's signature func(index int, snapshot []byte), so it is never called"
	case !carriesSnapshots(messageOf(s.Solution)):
		return "ApplyMsg lacks SnapshotValid, SnapshotIndex or Snapshot, which carry snapshots in the labs since 2021"
	case has("CondInstallSnapshot") && !asks && !s.Unasked:
		return "CondInstallSnapshot lacks the course's signature func(term, index int, snapshot []byte) bool"
	}
	return ""
}

// misreadSnapshots lets a server install a snapshot, and another one restart from its own. It says why a failure in
// that may be one only for the testers of some years.
func misreadSnapshots(c *cluster) *obstacle {
	c.take(Step{Do: "agree-without"})
	for _, s := range c.servers {
		c.take(Step{Server: s.me, Do: "snapshot"})
	}
	given := encodeSnapshot(c.servers[1].service.commands)
	if c.take(Step{Do: "agree"}); c.failure != nil {
		if service := c.servers[0].service; service.refused && service.snapshot == 0 {
			return &obstacle{"3D", "CondInstallSnapshot rejects a snapshot that its service needs: " + c.failure.Text +
				" That is a bug if your tester calls it, as in 2021 and 2022. If it does not, remove the method."}
		} else if strings.EqualFold(plain(snapshotIndexField(messageOf(c.Solution)).name), "SnapshotId") {
			return &obstacle{"3D", "raftcheck has to guess that SnapshotId is an index, and a run without faults fails: " +
				c.failure.Text + " Name the field SnapshotIndex."}
		}
		return nil
	}
	stored := c.servers[1].disk.ReadSnapshot()
	c.take(Step{Server: 1, Do: "crash"})
	if c.take(Step{Do: "agree"}); c.failure != nil && bytes.Index(stored, given) > 0 {
		return &obstacle{"3D", "The persisted snapshot is wrapped in other data, so a restarting service " +
			"cannot read it. The course's testers since 2022 read it too: save the snapshot unmodified."}
	}
	return nil
}

var isReplay = matcher(`replay|reapply|^get(all|applied|committed)?(logs?|(log)?entries)$`)

// ownReplay says why a server that restarts may be right to send no earlier command on applyCh.
func ownReplay(c *cluster) *obstacle {
	methods := slices.Sorted(maps.Keys(methodsOf(reflect.TypeOf(c.servers[0].raft))))
	i := slices.IndexFunc(methods, isReplay)
	if c.take(Step{Do: "agree"}); i < 0 || c.failure != nil {
		return nil
	}
	c.take(Step{Do: "agree"}) // saves that the first command is applied
	c.take(Step{Do: "crash"})
	if c.take(Step{Do: "agree"}); c.failure == nil || c.failure.Property != "applied-in-order" {
		return nil
	}
	return &obstacle{"3C", "After a restart, " + c.failure.Text + " That is a bug, unless your service asks for the " +
		"earlier commands through " + methods[i] + ". raftcheck's service does not. Figure 2 does not save lastApplied."}
}
