package harness

import (
	"cmp"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	locks "harness/locks"
	"raftdriver"
)

// mostRecorded limits the steps that are recorded. A healing that fails has thousands.
const mostRecorded = 800

// stepRecord describes a step, and its server afterwards. What is not found in the solution is nil.
type stepRecord struct {
	Fields    [][2]string         `json:"fields,omitempty"`
	Term      int                 `json:"term"`
	Leads     bool                `json:"leads"`
	Role      raftdriver.Role     `json:"role,omitempty"`
	VotedFor  *int                `json:"voted_for"`
	Commit    *int                `json:"commit"`
	Log       []raftdriver.Entry  `json:"log"`
	Snapshot  raftdriver.Position `json:"snapshot"`
	Match     []int               `json:"match_index,omitempty"`
	Applied   *int                `json:"last_applied"`
	Changes   map[string][]change `json:"changes,omitempty"` // by the paper's name of what is changed
	Contended string              `json:"contended"`         // the place that has taken a lock for which a goroutine had to wait
	Commands  []string            `json:"commands,omitempty"`
	Started   *[2]int             `json:"started"` // the command and its index
	Request   *message            `json:"request"`
	Reply     *message            `json:"reply"`
	Sent      []*message          `json:"sent,omitempty"`
	Place     string              `json:"place"` // of the code that takes the step
}

// message is a request or a reply, in the solution's words and in the paper's.
type message struct {
	To      int                `json:"to"`
	Method  string             `json:"method"`
	Text    string             `json:"text"`
	Place   string             `json:"place"` // of the call
	Term    *int               `json:"term"`
	Index   *int               `json:"index"` // lastLogIndex, prevLogIndex or lastIncludedIndex
	LogTerm *int               `json:"log_term"`
	Commit  *int               `json:"commit"`
	Success *int               `json:"success"`
	Entries []raftdriver.Entry `json:"entries"`
}

// recorder tells the checker about a run while it happens, because a panic may end the process at any step.
type recorder struct {
	job
	cluster  *cluster
	steps    int
	promises int
	boots    bool    // whether the present step is a crash
	made     []*call // in the present step
	places   map[*call]string
	changes  changes
}

// note gives a statement to the server whose clock runs; to none while Make runs.
func (n *recorder) note(statement string, frames [12]uintptr) {
	var s *server
	if c := n.cluster; c != nil {
		if me := slices.IndexFunc(c.clocks, func(it clock) bool { return it.number == turn.Load() }); me >= 0 && !n.boots {
			s = c.servers[me]
		}
	}
	n.changes.note(s, statement, frames)
}

func (n *recorder) begins(step Step) {
	stepsBegun.Add(1)
	n.boots = step.Do == "crash"
	if n.steps++; n.WithSteps && n.steps <= mostRecorded {
		tell("step", step)
	}
}

func (n *recorder) calls(it *call) {
	if n.WithRecords {
		n.made, n.places[it] = append(n.made, it), placeIn(string(debug.Stack()))
	}
}

func (n *recorder) ends(step Step, it *call) {
	if !n.WithRecords || n.steps > mostRecorded {
		return
	}
	s := n.cluster.servers[step.Server]
	n.boots = false
	now := n.describe(s)
	if promises := n.cluster.promises; len(promises) > n.promises {
		now.Started = &[2]int{firstCommand + n.promises, promises[n.promises].index}
		n.promises++
	}
	if it != nil {
		now.Request, now.Reply, now.Place = n.message(it, it.args), n.message(it, it.reply), n.places[it]
	}
	if step.Do == "request" {
		now.Place = placeOfMethod(s, it.method)
	}
	tell("record", now)
}

func placeOfMethod(s *server, name string) string {
	raft := reflect.TypeOf(s.raft)
	if pointee(raft).Name() == "cmuPeer" { // it only embeds the solution; see new_peer.go.txt
		raft = raft.Elem().Field(0).Type
	}
	return placeOf(stack{methodsOf(raft)[name].Func.Pointer() + 1})
}

func (n *recorder) describe(s *server) (now stepRecord) {
	if s.raft == nil { // Make has not returned
		return now
	}
	raft, p := reflect.ValueOf(s.raft), &n.Profile
	now = stepRecord{Fields: p.fields(s), Term: s.term, Leads: s.leads, Role: p.Roles[s.roleText()]}
	now.Changes = n.changes.take(s)
	if holder := locks.Contended.Load(); holder != nil {
		now.Contended = placeOf(holder.TakenAt)
	}
	now.Applied = p.number(appliedField, raft)
	if p.ShowsVote {
		now.VotedFor = p.number(voteField, raft)
	}
	if p.ShowsLog {
		if now.Snapshot, now.Log = p.log(s); now.Log == nil {
			now.Snapshot, now.Log = n.placed(s, now.Snapshot)
		}
		now.Commit = p.number(commitField, raft)
	}
	if p.ShowsMatch {
		now.Match = indexes(s, matchField)
	}
	for _, command := range s.service.commands {
		now.Commands = append(now.Commands, raftdriver.Text(command))
	}
	n.made = slices.DeleteFunc(n.made, func(it *call) bool {
		if it.from == s.me {
			now.Sent = append(now.Sent, n.message(it, it.args))
		}
		return it.from == s.me
	})
	return now
}

// placed returns a log that need not begin at the stored snapshot. Start has told the index of its first command.
func (n *recorder) placed(s *server, stored raftdriver.Position) (raftdriver.Position, []raftdriver.Entry) {
	slice := entriesField.of(reflect.ValueOf(s.raft))
	if !slice.IsValid() {
		return stored, nil
	}
	entries, promises := entriesOf(slice), n.cluster.promises
	for i, entry := range entries {
		// An entry that stands for a snapshot may have kept an older command.
		command, _ := strconv.Atoi(entry.Command)
		if nth := command - firstCommand; nth >= 0 && nth < len(promises) && promises[nth].term == int(entry.Term) {
			return raftdriver.Position{Index: uint64(max(promises[nth].index-1, 0))}, entries[i:]
		}
	}
	if len(entries) > 1 {
		return stored, nil
	}
	index := s.service.snapshot
	if own, _ := baseField.number(reflect.ValueOf(s.raft)); n.Profile.ShowsBase {
		index = max(index, min(own, len(promises)))
	}
	return raftdriver.Position{Index: cmp.Or(stored.Index, uint64(index))}, entries[:0]
}

func (n *recorder) message(it *call, v reflect.Value) *message {
	if !v.IsValid() {
		return nil
	}
	p := &n.Profile
	m := &message{To: it.to, Method: it.method, Text: showMessage(v), Place: n.places[it]}
	m.Term, m.Success, m.Commit = p.number(termField, v), p.number(successField, v), p.number(commitField, v)
	m.Success = cmp.Or(m.Success, p.number(onlyFlag, v))
	m.Index, m.LogTerm = p.number(indexField, v), p.number(logTermField, v)
	if entries := entriesField.of(v); entries.IsValid() {
		m.Entries = entriesOf(entries)
	}
	if data := dataField.of(v); data.IsValid() && data.Len() > 0 { // solutions count its index in many ways
		index := len(decodeSnapshot(string(data.Bytes())))
		m.Index = &index
	}
	return m
}

// stack has the innermost frames of a goroutine.
type stack [12]uintptr

func callers() (frames stack) {
	runtime.Callers(3, frames[:])
	return frames
}

// placeOf names the frames that belong to the solution.
var placeOf = memoized(func(of stack) string {
	var places []string
	frames := runtime.CallersFrames(of[:])
	for more := true; more && len(places) < mostFrames; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if name := frame.Function; strings.HasPrefix(name, "course/") && !strings.Contains(name, "/labrpc.") {
			_, name, _ = strings.Cut(path.Base(name), ".")
			name = strings.TrimPrefix(name, "(*Raft).")
			places = append(places, fmt.Sprintf("%s (%s:%d)", name, path.Base(frame.File), frame.Line))
		}
	}
	return strings.Join(places, ", from ")
})
