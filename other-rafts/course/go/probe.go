package harness

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftdriver"
)

// profile is what a run without faults shows of a solution.
type profile struct {
	Solution
	features
	Elections bool `json:"elections"`
	// Whether the fields that were found by their names hold what the paper's would.
	ShowsLog      bool `json:"shows_log"`
	ShowsEnd      bool `json:"shows_end"`
	ShowsVote     bool `json:"shows_vote"`
	ShowsMatch    bool `json:"shows_match"`
	ShowsBase     bool `json:"shows_base"`
	ShowsBaseTerm bool `json:"shows_base_term"`
	ShowsSnapshot bool `json:"shows_snapshot"`
	// Placeholder says that the first entry of the log stands for the snapshot.
	Placeholder bool `json:"placeholder"`
	// Zeros has the value of each index while the log is empty. Some solutions count from -1, or send lengths.
	Zeros map[string]int `json:"zeros,omitempty"`
	// Roles has the role for each value of the field that holds it.
	Roles map[string]raftdriver.Role `json:"roles,omitempty"`
	// Counters are the fields that rise in a cluster which has nothing to do.
	Counters []string `json:"counters,omitempty"`
	// FirstIndex is the index that Start returns for the first command of a cluster.
	FirstIndex int `json:"first_index"`
	// Shared is the place that starts a goroutine for all servers together.
	Shared string `json:"shared"`
	// OtherSnapshots says why the solution's snapshots are none of the lab.
	OtherSnapshots string    `json:"other_snapshots"`
	Obstacle       *obstacle `json:"obstacle"`
}

// probe finds out which parts of the lab are written, and how the state can be read.
// It reports each part as written before it tries it: a panic there is a mistake, which later runs will show.
// It returns the failure that has kept it from trying the rest.
func probe(fresh func(Solution) *cluster, p profile, report func(profile)) *failure {
	defer func() { report(p) }()
	p.Elections = true
	if p.Obstacle = unknownMake(p.Solution); p.Obstacle != nil {
		return nil
	}
	report(p)
	p.Shared = sharedGoroutine(func() { fresh(p.Solution) })
	c := fresh(p.Solution)
	if p.probeElection(c); !p.Elections {
		c.clocks[1].run(func() { p.Obstacle = deadlockBeforeElection() })
		return nil
	}
	c = fresh(p.Solution)
	if c.take(Step{Do: "elect"}); c.failure != nil {
		return c.failure
	}
	leader := leaderOf(c.servers)
	p.Commands = true
	report(p)
	p.Counters = counters(fresh(p.Solution))
	p.noteZeros(fresh(p.Solution))
	c.take(Step{Server: leader.me, Do: "start"})
	if len(c.promises) > 0 {
		p.FirstIndex = c.promises[0].index
	}
	if p.Commands = c.failure != nil || len(c.promises) > 0; p.Commands {
		c.take(Step{Do: "agree"})
	}
	p.Crashes = slices.ContainsFunc(c.servers, func(s *server) bool { return len(s.disk.ReadRaftState()) > 0 })
	if !p.Commands || c.failure != nil {
		_, log := p.log(leader)
		p.ShowsLog = p.Commands && len(log) > 0
		if c.failure != nil {
			p.Obstacle = misreadMessages(p.Solution, c.failure)
		}
		return c.failure
	}
	p.dropFalseZeros(leader)
	p.ShowsLog, p.OtherSnapshots = p.showsLog(leader), otherSnapshots(leader)
	raft := reflect.ValueOf(leader.raft)
	end, _ := endField.number(raft)
	owner := func(m meaning) string { name, _, _ := strings.Cut(m(raft.Type()).name, "."); return name }
	p.ShowsEnd = p.ShowsLog && end == p.commit(leader) && owner(endField) == owner(entriesField)
	p.ShowsMatch = p.ShowsLog && slices.Max(append(indexes(leader, matchField), 0)) == p.commit(leader)
	if p.Snapshots = p.OtherSnapshots == ""; p.Snapshots {
		report(p)
		p.probeSnapshot(c, leader)
	}
	report(p)
	p.Pauses = goesOnWithoutService(fresh(p.Solution))
	if report(p); p.Crashes {
		p.Obstacle = ownReplay(fresh(p.Solution))
	}
	if p.Snapshots && p.Obstacle == nil {
		p.Obstacle = misreadSnapshots(fresh(p.Solution))
	}
	return nil
}

func (p *profile) probeSnapshot(c *cluster, leader *server) {
	c.take(Step{Server: leader.me, Do: "start"})
	_, before := p.log(leader)
	length := func() int { return entriesField.of(reflect.ValueOf(leader.raft)).Len() }
	value := func(m meaning) int { n, _ := m.number(reflect.ValueOf(leader.raft)); return n }
	index, term := value(baseField), value(baseTermField)
	c.take(Step{Server: leader.me, Do: "snapshot"})
	if p.ShowsBase, p.ShowsBaseTerm = value(baseField) > index, value(baseTermField) > term; p.ShowsLog {
		p.ShowsSnapshot, p.Placeholder = true, length() == 2
		base, after := p.log(leader)
		p.ShowsSnapshot = base.Index > 0 && len(after) == 1 && len(before) == int(base.Index)+1 &&
			after[0].Command == before[base.Index].Command && base.Term == before[base.Index-1].Term
	}
	c.on(leader.me, func() { leader.passTime(longestPoll, func() bool { return false }) })
	p.Snapshots = c.failure != nil || len(leader.disk.ReadSnapshot()) > 0 || (p.ShowsLog && length() < len(before))
}

func (p *profile) probeElection(c *cluster) {
	candidate, voter := c.servers[1], c.servers[2]
	c.take(Step{Server: candidate.me, Do: "timeout"})
	if p.Elections = len(c.calls) > 0 || c.failure != nil; c.failure != nil {
		return
	}
	roles := map[string]raftdriver.Role{candidate.roleText(): raftdriver.Candidate}
	for range 2 { // pre-votes, and votes
		for _, it := range slices.Clone(c.calls) {
			if it.from == candidate.me && !candidate.leads {
				c.advance(it, "request")
			}
		}
		for _, it := range slices.Clone(c.calls) {
			c.advance(it, "reply")
		}
	}
	if p.PollsVotes = !candidate.leads; p.PollsVotes {
		c.take(Step{Server: candidate.me, Do: "timeout"})
	}
	roles[voter.roleText()], roles[candidate.roleText()] = raftdriver.Follower, raftdriver.Leader
	if len(roles) == 3 && candidate.leads {
		p.Roles = roles
	}
	vote, _ := voteField.number(reflect.ValueOf(voter.raft))
	p.ShowsVote = vote == candidate.me
}

// idle lets some time pass on a cluster without faults.
func (c *cluster) idle(left time.Duration) {
	for ; left > 0 && c.failure == nil; left -= healingTick {
		c.tick(c.servers, earlyExchanges)
	}
}

// counters returns the numbers that rise twice in a row while a leader only sends heartbeats.
func counters(c *cluster) (names []string) {
	c.take(Step{Do: "elect"})
	term, last, rises := c.servers[0].term, map[[2]any]int{}, map[[2]any]int{}
	for look := range 3 {
		c.idle(longestHeartbeat)
		for _, s := range c.servers {
			if c.failure != nil || s.term != term {
				return nil
			}
			for name, value := range s.state {
				key := [2]any{s, name}
				n, err := strconv.Atoi(raftdriver.Text(value))
				if look > 0 && err == nil && n > last[key] {
					rises[key]++
				}
				if last[key] = n; rises[key] == 2 && !slices.Contains(names, name) {
					names = append(names, name)
				}
			}
		}
	}
	return names
}

// noteZeros looks at a server and at the requests of a first election and a first command.
func (p *profile) noteZeros(c *cluster) {
	zeros := zeroListener{listener: c.listener, values: map[string]int{}, withEntries: map[string]bool{}, indexes: map[int]bool{}}
	c.listener = zeros
	zeros.note(commitField, reflect.ValueOf(c.servers[0].raft))
	zeros.note(appliedField, reflect.ValueOf(c.servers[0].raft))
	c.take(Step{Do: "elect"})
	for _, s := range c.servers {
		c.take(Step{Server: s.me, Do: "heartbeat"})
	}
	if leader := leaderOf(c.servers); leader != nil {
		c.take(Step{Server: leader.me, Do: "start"})
		c.idle(longestHeartbeat)
	}
	for name, zero := range zeros.values {
		if zero == -1 && zeros.indexes[1] && !zeros.indexes[0] {
			zeros.values[name] = 0 // -1 stands for no entry, and the first one has index 1
		}
	}
	p.Zeros = zeros.values
}

// dropFalseZeros looks at a leader that has applied commands. Its indexes may have begun at -1, and still count from 1.
func (p *profile) dropFalseZeros(leader *server) {
	for word, m := range map[string]meaning{"commit": commitField, "appl": appliedField} {
		if index, _ := m.number(reflect.ValueOf(leader.raft)); index == len(leader.service.commands) {
			maps.DeleteFunc(p.Zeros, func(name string, _ int) bool { return strings.Contains(strings.ToLower(shortName(name)), word) })
		}
	}
}

type zeroListener struct {
	listener
	values      map[string]int
	withEntries map[string]bool
	indexes     map[int]bool // all that requests have named
}

func (z zeroListener) calls(it *call) {
	// A heartbeat may have any index. The first entry has the right one before it.
	if entries := entriesField.of(it.args); entries.IsValid() && entries.Len() > 0 {
		name := nameOf(indexField, it.args)
		if index, _ := indexField.number(it.args); !z.withEntries[name] || index < z.values[name] {
			z.values[name], z.withEntries[name] = index, true
		}
	}
	if index, ok := indexField.number(it.args); ok {
		z.indexes[index] = true
	}
	z.note(indexField, it.args)
	z.note(commitField, it.args)
}

func (z zeroListener) note(m meaning, of reflect.Value) {
	if _, known := z.values[nameOf(m, of)]; !known {
		z.values[nameOf(m, of)], _ = m.number(of)
	}
}

func nameOf(m meaning, of reflect.Value) string { return of.Type().String() + "." + m(of.Type()).name }

// number returns a field as the paper would count it; nil if there is none.
func (p *profile) number(m meaning, of reflect.Value) *int {
	n, ok := m.number(of)
	if !ok {
		return nil
	}
	n -= p.Zeros[nameOf(m, of)]
	return &n
}

func (p *profile) commit(s *server) int {
	return max(0, *cmp.Or(p.number(commitField, reflect.ValueOf(s.raft)), new(int)))
}

func (p *profile) showsLog(s *server) bool {
	commit := p.commit(s)
	same := func(entry raftdriver.Entry, command any) bool { return entry.Command == raftdriver.Text(command) }
	commands := s.service.commands
	_, log := p.log(s)
	if slices.ContainsFunc(log, func(entry raftdriver.Entry) bool { return entry.Term == 0 }) {
		return false // room for later entries, or a field that is not their term
	}
	return commit == len(commands) && len(log) >= commit && slices.EqualFunc(log[:commit], commands, same)
}

// goesOnWithoutService reports whether servers still answer while nobody reads applyCh.
func goesOnWithoutService(c *cluster) bool {
	if c.take(Step{Do: "elect"}); c.failure != nil {
		return false
	}
	c.take(Step{Server: leaderOf(c.servers).me, Do: "start"})
	for _, s := range c.servers {
		c.take(Step{Server: s.me, Do: "pause"})
	}
	c.idle(2 * longestHeartbeat)
	return c.failure == nil
}

// longestField limits the bytes of a field in a report.
const longestField = 400

// fields returns the names and values of a server's state for people.
func (p *profile) fields(s *server) (all [][2]string) {
	for name, value := range s.state {
		text := show(value)
		if role, ok := p.Roles[text]; ok && name == roleField(reflect.TypeOf(s.raft)).name {
			text = string(role)
		}
		if len(text) > longestField {
			text = strings.ToValidUTF8(text[:longestField], "") + "..."
		}
		all = append(all, [2]string{name, text})
	}
	return all
}
