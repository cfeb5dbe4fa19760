package harness

import (
	"fmt"
	"hash/crc32"
	"math/rand"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	"raftdriver"
)

// search says what an exhaustive search or a hunt sees of a solution.
type search struct {
	Profile profile `json:"profile"`
	// LateReplies keeps all calls open. Otherwise a reply arrives only for the newest call of its kind, and only
	// as long as the caller has the same term and role.
	LateReplies bool `json:"late_replies"`
	// Hunts says that nobody compares views. They show votes and followers then, and nothing but the paper's state.
	Hunts bool `json:"hunts"`
	// MostHeartbeats is for a server whose fields do not show how far its timers are. Its state has those that it
	// had at each heartbeat then, and so their number needs a limit. 0 is none.
	MostHeartbeats int `json:"most_heartbeats"`
	// Ignored are fields that count without end, or are random. "disk" is the stored bytes of Raft: what it had
	// when it stored them stands for them then.
	Ignored []string `json:"ignored"`
}

// waiter is a goroutine in a call.
type waiter struct {
	raftdriver.Call
	site      stack
	term      int
	forgotten bool   // its reply is delayed for ever
	others    string // the replies of other voters, which solutions count in local variables
}

// driven is a server under the search.
type driven struct {
	*search
	*server
	host    *raftdriver.Host
	mu      sync.Mutex
	waiters []*waiter
	past    []uint32 // its states at the heartbeats
	stored  uint32   // the checksum of Raft's stored bytes
	saved   string   // what stands for them in a view
}

var numbered sync.Once

func (config *search) start(host *raftdriver.Host) raftdriver.Server {
	rand.Seed(1) // deprecated, but the only way to repeat the solution's timeouts
	time.Sleep(time.Until(epoch))
	d := &driven{search: config, host: host}
	disk := raftdriver.Load[persister](host, "disk")
	ready := make(chan struct{})
	send := func(to int, method string, args reflect.Value) reflect.Value {
		<-ready
		return d.call(to, shortName(method), args)
	}
	d.server = newServer(config.Profile.Solution, int(host.ID)-1, len(host.Servers), disk, send, d)
	numbered.Do(func() { numberTypes(reflect.TypeOf(d.raft)) })
	close(ready)
	if raftdriver.Rest(); disk == nil { // the search lets nobody send at a first start
		d.forget(func(*waiter) bool { return true })
	}
	d.finishStep()
	return d
}

func (d *driven) applied(int, int, any) {}

func (d *driven) broken(property, text string) {
	if property == "comes-to-rest" {
		d.host.Broken("nobody-halts", text)
	} else {
		d.host.Broken("state-machine-safety", text)
	}
}

func (d *driven) call(to int, method string, args reflect.Value) (reply reflect.Value) {
	request := encode(method, args)
	term, _ := termField.number(args)
	request.To, request.Term = uint64(to+1), uint64(max(term, 0))
	w := &waiter{Call: raftdriver.Call{To: request.To, Message: request.Message}, site: callers(), term: term}
	d.forget(func(old *waiter) bool {
		isAlike := old.To == w.To && old.site == w.site && methodOf(old.Message) == method
		return isAlike && (old.Message == w.Message || !d.LateReplies)
	})
	d.mu.Lock()
	d.waiters = append(d.waiters, w)
	d.mu.Unlock()
	answer, ok := d.host.Call(method, request)
	if w.forgotten {
		select {}
	}
	d.forget(func(it *waiter) bool { return it == w })
	if ok {
		reply = decode(encoded{answer, d.handler(method).Type.In(2)})
	}
	return reply
}

func (d *driven) forget(choose func(*waiter) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiters = slices.DeleteFunc(d.waiters, func(w *waiter) bool {
		w.forgotten = choose(w)
		return w.forgotten
	})
}

// Step implements [raftdriver.Server].
func (d *driven) Step(in raftdriver.Input) {
	if d.stuck {
		return
	}
	switch method := methodOf(in.Message); in.Kind {
	case raftdriver.ElectionTimeout:
		d.electionTimeout()
	case raftdriver.Heartbeat:
		if d.MostHeartbeats > 0 {
			if len(d.past) == d.MostHeartbeats {
				return
			}
			d.past = append(d.past, crc32.ChecksumIEEE(fmt.Append(nil, d.more())))
		}
		d.heartbeat()
	case raftdriver.Propose:
		d.await("Start", func() { d.propose(firstCommand + int(in.Command[0]-'a')) })
	case raftdriver.Snapshot:
		if !d.Hunts || d.Profile.ShowsSnapshot {
			d.await("Snapshot", func() { d.service.do(d.service.takeSnapshot) })
		}
	case raftdriver.Receive:
		d.receive(method, decode(encoded{in.Message, d.handler(method).Type.In(1)}), func(reply reflect.Value) {
			if !d.host.Replaying() {
				sent := encode(method, reply)
				sent.To, sent.Answers = in.From, in.Message
				d.host.Send(sent)
			}
		})
	case raftdriver.Answer:
		reply := decode(encoded{in.Message, d.handler(method).Type.In(2)})
		for _, w := range d.waiters {
			if granted, _ := successField.number(reply); isVote(method) && w.Message == in.Answers {
				w.others = strconv.Itoa(granted)
			}
		}
		d.replied(method, reply)
	}
	d.finishStep()
}

// finishStep ends the calls whose replies the search leaves out, and keeps what the server has stored.
func (d *driven) finishStep() {
	d.look()
	isOver := func(method string, call raftdriver.Call) bool {
		i := slices.IndexFunc(d.waiters, func(w *waiter) bool { return w.Call == call })
		if i < 0 || d.LateReplies {
			return i < 0
		}
		term := d.waiters[i].term
		return (0 < term && term < d.term) || (isVote(method) && d.leads)
	}
	if d.host.FailCalls(isOver) {
		d.look()
	}
	d.host.Store("disk", copyOf(d.disk))
	if sum := crc32.ChecksumIEEE(d.disk.ReadRaftState()); sum != d.stored && !d.Hunts {
		if d.stored, d.saved = sum, fmt.Sprint(sum); slices.Contains(d.Ignored, "disk") {
			now := values(d.server)
			d.saved = fmt.Sprint(crc32.ChecksumIEEE([]byte(fmt.Sprint(d.term, now["vote"], now["log"], now["base"]))))
		}
	}
}

// View implements [raftdriver.Server].
func (d *driven) View() raftdriver.View {
	view := raftdriver.View{Term: uint64(max(d.term, 0)), Role: raftdriver.Follower, Disk: "-"}
	if d.leads {
		view.Role = raftdriver.Leader
	} else if d.Profile.Roles[d.roleText()] == raftdriver.Candidate {
		view.Role = raftdriver.Candidate
	}
	for _, command := range d.service.commands {
		view.Commands = append(view.Commands, letter(raftdriver.Text(command)))
	}
	view.Applied = uint64(len(view.Commands))
	if d.Profile.ShowsLog {
		view.Snapshot, view.Log = d.Profile.log(d.server)
		view.Commit = view.Snapshot.Index + uint64(min(max(d.Profile.commit(d.server)-int(view.Snapshot.Index), 0), len(view.Log)))
		for i := range view.Log {
			view.Log[i].Command = letter(view.Log[i].Command)
		}
	}
	if d.Hunts {
		d.addVoteAndFollowers(&view)
		return view
	}
	view.More = d.more()
	view.Disk = fmt.Sprint(crc32.ChecksumIEEE(d.disk.ReadSnapshot()), " ", d.saved)
	return view
}

func (d *driven) addVoteAndFollowers(view *raftdriver.View) {
	if vote, _ := voteField.number(reflect.ValueOf(d.raft)); d.Profile.ShowsVote && 0 <= vote && vote < len(d.host.Servers) {
		view.VotedFor = uint64(vote + 1)
	}
	view.Followers = map[uint64]raftdriver.Progress{}
	for peer, match := range indexes(d.server, matchField) {
		if d.Profile.ShowsMatch && d.leads && peer != d.me {
			view.Followers[uint64(peer+1)] = raftdriver.Progress{Match: uint64(match), Next: uint64(match + 1)}
		}
	}
}

func (d *driven) more() map[string]string {
	more := map[string]string{"the service's snapshot": strconv.Itoa(d.service.snapshot), "past": fmt.Sprint(d.past)}
	for name, value := range d.state {
		if (d.leads || !leaderOnly(name)) && !slices.Contains(d.Ignored, name) {
			more["rf."+name] = raftdriver.Text(value, isNoise)
		}
	}
	if d.MostHeartbeats > 0 { // the other fields were not enough
		for _, f := range allFields(reflect.TypeOf(d.raft)) {
			more["signals"] += signals(f.of(reflect.ValueOf(d.raft)))
		}
	}
	var waiting []string
	for _, w := range d.waiters {
		waiting = append(waiting, fmt.Sprint(w.To, w.Message, crc32.ChecksumIEEE([]byte(placeOf(w.site))), " ", w.others))
	}
	slices.Sort(waiting)
	more["goroutines in calls"] = fmt.Sprint(waiting)
	return more
}

// signals says for a channel, or for each in a slice, whether it holds something.
func signals(v reflect.Value) (text string) {
	if v.Kind() == reflect.Chan {
		return strconv.Itoa(min(v.Len(), 1))
	}
	for i := 0; v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Chan && i < v.Len(); i++ {
		text += signals(v.Index(i))
	}
	return text
}

// letter returns the search's name for a command. Solutions get numbers, as from the course's tester.
func letter(command string) string {
	if n, err := strconv.Atoi(command); err == nil && n >= firstCommand && n <= firstCommand+'z'-'a' {
		return string(rune('a' + n - firstCommand))
	}
	return command
}
