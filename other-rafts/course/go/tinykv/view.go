//go:build go1.27

package main

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	pb "github.com/pingcap-incubator/tinykv/proto/pkg/eraftpb"
	"github.com/pingcap-incubator/tinykv/raft"

	rd "raftdriver"
)

// highest is the largest number in a view. An index that has fallen below 0 is no reason to end a check.
const highest = 1 << 19

// View shows a new peer as if it had the initial state of its region, on which all servers agree.
func (s *server) View() rd.View {
	disk, hard := s.disk, s.hardState()
	view := rd.View{
		Term: min(max(hard.Term, initial), highest), Role: rd.Follower, Commit: min(max(hard.Commit, initial), highest),
		Snapshot: rd.Position{Index: max(disk.truncated, initial), Term: max(disk.truncatedTerm, initial)},
		Applied:  max(disk.applied, initial), Commands: disk.Commands, Disk: "not shown", More: map[string]string{},
	}
	if slices.Contains(s.host.Servers, hard.Vote) && hard.Term > initial {
		view.VotedFor = hard.Vote
	}
	// For the checker, all servers vote until an entry says otherwise.
	if view.Snapshot.Index == initial && s.region.Members < s.region.Servers {
		view.Snapshot.Index--
		view.Log = []rd.Entry{{Term: initial, Voters: s.region.members(), WhenApplied: true}}
	}
	view.Log = append(view.Log, s.shownLog()...)
	if s.node != nil {
		s.showRole(&view)
	}
	if disk.destroyed {
		view.More["destroyed"] = "true"
	}
	if setup.Search {
		s.showRest(&view)
	}
	if setup.Trace {
		view.More["trace"] = rd.JSON(s.trace)
	}
	return view
}

// shownLog returns the log with the members that each change leads to.
func (s *server) shownLog() (shown []rd.Entry) {
	log, members := s.log(), slices.Clone(s.disk.Members)
	toggle := func(entry pb.Entry, forwards bool) bool {
		change := changeIn(entry)
		if change.NodeId == 0 {
			return false
		}
		members = slices.DeleteFunc(slices.Clone(members), func(id uint64) bool { return id == change.NodeId })
		if (change.ChangeType == pb.ConfChangeType_AddNode) == forwards {
			members = append(members, change.NodeId)
		}
		return true
	}
	// The members that are known are those at the applied index.
	for _, entry := range slices.Backward(s.disk.entries) {
		if entry.Index <= s.disk.applied {
			toggle(entry, false)
		}
	}
	for _, entry := range log {
		if toggle(entry, true) {
			shown = append(shown, rd.Entry{Term: entry.Term, Voters: members, WhenApplied: true})
		} else {
			shown = append(shown, rd.Entry{Term: entry.Term, Command: commandIn(entry)})
		}
	}
	return shown
}

func (s *server) showRole(view *rd.View) {
	r := s.node.Raft
	if slices.Contains(s.host.Servers, r.Lead) {
		view.Leader = r.Lead
	}
	switch r.State {
	case raft.StateFollower:
	case raft.StateCandidate:
		view.Role, view.VotedFor = rd.Candidate, s.id
	case raft.StateLeader:
		// Some solutions clear Vote here. The checker judges an election only if the winner has its own vote.
		view.Role, view.VotedFor, view.Followers = rd.Leader, s.id, map[uint64]rd.Progress{}
		for id, progress := range s.progress() {
			if id != s.id && progress != nil && slices.Contains(s.host.Servers, id) {
				// No damage follows from Next itself. A search has it among the fields.
				match := min(progress.Match, highest)
				view.Followers[id] = rd.Progress{Match: match, Next: match + 1}
			}
		}
	default:
		view.Role = rd.PreCandidate
	}
}

// showRest adds all else that decides what the server does, under the solution's names.
func (s *server) showRest(view *rd.View) {
	d := s.disk
	view.Disk = fmt.Sprint(d.hard.Term, d.hard.Vote, d.hard.Commit, d.truncated, d.truncatedTerm, d.applied,
		d.machine, d.destroyed, entriesText(d.entries))
	view.More["peer"] = fmt.Sprint(d.generating, s.failure != nil, s.node != nil)
	if s.node != nil {
		for _, part := range []any{s.node, s.node.Raft, s.node.Raft.RaftLog} {
			for name, text := range rd.Fields(part, isLeftOut) {
				view.More[name] += text
			}
		}
	}
}

// isLeftOut chooses what is shown elsewhere, and timers. A search tests that these make no difference.
func isLeftOut(name string, value reflect.Value) bool {
	if value.Kind() == reflect.Interface && !value.IsNil() {
		value = value.Elem()
	}
	switch value.Type() {
	case reflect.TypeFor[*storage](), reflect.TypeFor[*raft.Raft](), reflect.TypeFor[*raft.RaftLog]():
		return true
	}
	isTimer := value.CanInt() && (strings.Contains(name, "lapsed") || strings.Contains(name, "imeout"))
	return isTimer || strings.HasPrefix(name, "XXX_") || slices.Contains(setup.Ignored, name)
}

// text writes a message without the fields that are zero.
func text(m *pb.Message) string {
	var parts []string
	v := reflect.ValueOf(m).Elem()
	for i, name := range messageFields {
		switch value := v.Field(i); {
		case name == "" || value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0:
		case name == "Entries":
			var entries []pb.Entry
			for _, entry := range m.Entries {
				if entry != nil {
					entries = append(entries, *entry)
				}
			}
			parts = append(parts, "Entries:"+entriesText(entries))
		case name == "Snapshot":
			parts = append(parts, "Snapshot:"+snapshotText(m.Snapshot))
		case value.Kind() == reflect.Bool:
			parts = slices.Insert(parts, 0, name)
		default:
			parts = append(parts, name+":"+rd.Text(value))
		}
	}
	return m.MsgType.String() + " {" + strings.Join(parts, " ") + "}"
}

// messageFields are the names of the fields of a message; empty for those that a text leaves out.
var messageFields = func() []string {
	t := reflect.TypeFor[pb.Message]()
	names := make([]string, t.NumField())
	for i := range names {
		f := t.Field(i)
		isInAction := slices.Contains([]string{"MsgType", "To", "From"}, f.Name)
		if f.IsExported() && !strings.HasPrefix(f.Name, "XXX_") && !isInAction {
			names[i] = f.Name
		}
	}
	return names
}()

// entriesText writes each entry as index@term, with what it asks for: [6@6 7@6:a 8@6:remove(3)].
func entriesText(entries []pb.Entry) string {
	var parts []string
	for _, entry := range entries {
		part := fmt.Sprintf("%d@%d", entry.Index, entry.Term)
		switch change := changeIn(entry); {
		case change.NodeId != 0 && change.ChangeType == pb.ConfChangeType_AddNode:
			part += fmt.Sprintf(":add(%d)", change.NodeId)
		case change.NodeId != 0:
			part += fmt.Sprintf(":remove(%d)", change.NodeId)
		case compactsTo(entry) > 0:
			part += fmt.Sprintf(":compact(%d)", compactsTo(entry))
		case commandIn(entry) != "":
			part += ":" + commandIn(entry)
		}
		parts = append(parts, part)
	}
	return "[" + strings.Join(parts, " ") + "]"
}

func snapshotText(snapshot *pb.Snapshot) string {
	if snapshot == nil || snapshot.Metadata == nil {
		return "nil"
	}
	return fmt.Sprintf("%d@%d", snapshot.Metadata.Index, snapshot.Metadata.Term)
}

// progress returns Prs, or the map in it if the solution has wrapped that in a struct.
func (p *peer) progress() map[uint64]*raft.Progress {
	if all, ok := any(p.node.Raft.Prs).(map[uint64]*raft.Progress); ok {
		return all
	}
	wanted, wrapper := reflect.TypeFor[map[uint64]*raft.Progress](), reflect.Indirect(rd.Field(p.node.Raft, "Prs"))
	for i := 0; wrapper.Kind() == reflect.Struct && i < wrapper.NumField(); i++ {
		if wrapper.Field(i).CanConvert(wanted) {
			return *(*map[uint64]*raft.Progress)(wrapper.Field(i).Addr().UnsafePointer())
		}
	}
	return nil
}

// fields returns the fields of the skeleton that tables show. It calls no code of the solution.
func (p *peer) fields() [][2]string {
	if p.node == nil {
		return nil
	}
	r, hard, all := p.node.Raft, p.hardState(), p.progress()
	ids := slices.Sorted(maps.Keys(all))
	fields := [][2]string{
		{"State", cmp.Or(stateNames[int(r.State)], fmt.Sprint(int(r.State)))}, {"Term", fmt.Sprint(hard.Term)},
		{"Vote", fmt.Sprint(hard.Vote)}, {"entries", entriesText(p.entries())}, {"committed", fmt.Sprint(hard.Commit)},
		{"leadTransferee", fmt.Sprint(p.transferee())}, {"Prs", fmt.Sprint(ids)},
	}
	for _, id := range ids {
		if progress := all[id]; id != p.id && progress != nil {
			fields = append(fields, [2]string{fmt.Sprintf("Prs[%d].Match", id), fmt.Sprint(progress.Match)},
				[2]string{fmt.Sprintf("Prs[%d].Next", id), fmt.Sprint(progress.Next)})
		}
	}
	return fields
}

var stateNames = map[int]string{
	int(raft.StateFollower): "Follower", int(raft.StateCandidate): "Candidate", int(raft.StateLeader): "Leader",
}
