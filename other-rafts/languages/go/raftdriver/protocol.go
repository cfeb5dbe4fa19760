//go:build go1.25

package raftdriver

// Kind says what an [Input] is.
type Kind string

// The kinds of inputs, with the fields of [Input] that they use.
const (
	Receive         Kind = "receive"          // Message arrives, sent by From.
	Answer          Kind = "answer"           // The call Answers has returned Message, sent by From.
	Fail            Kind = "fail"             // The call Message to the server To has failed.
	Disconnect      Kind = "disconnect"       // The connection to the server To has broken; see [Driver.Ordered].
	ElectionTimeout Kind = "election_timeout" // The server has heard no leader for too long.
	Heartbeat       Kind = "heartbeat"        // The timer of a leader runs out.
	Propose         Kind = "propose"          // A client proposes Command.
	Read            Kind = "read"             // A client begins the read with this ID.
	Transfer        Kind = "transfer"         // A leader should hand over to the server To.
	EndTransfer     Kind = "end_transfer"     // The time for a transfer is over.
	ChangeMembers   Kind = "change_members"   // Voters and Learners should be the members.
	Snapshot        Kind = "snapshot"         // The server replaces what it has applied by a snapshot.
	CheckQuorum     Kind = "check_quorum"     // A leader checks whether a majority has answered.
	LeaderSilent    Kind = "leader_silent"    // A follower may vote against its leader from now on.
	Restart         Kind = "restart"          // The server crashes. Its Step never gets this input.
)

// Input is an input of a server. Requests share its slices, so they must not be changed.
type Input struct {
	Kind     Kind     `json:"input"`
	From     uint64   `json:"from"`
	To       uint64   `json:"to"`
	Message  string   `json:"message"`
	Answers  string   `json:"answers"`
	Command  string   `json:"command"`
	ID       uint64   `json:"id"`
	Voters   []uint64 `json:"voters"`
	Learners []uint64 `json:"learners"`
	// Writes is the number of writes of the last input that survive a Restart; nil if all do.
	Writes *uint64 `json:"writes"`
}

// Sent is a message that leaves a server.
type Sent struct {
	To uint64 `json:"to"`
	// Message is what the receiver gets. It must be UTF-8: use JSON or Base64 for bytes.
	Message string `json:"message"`
	// Answers is the request, if the receiver waits for this message in [Host.Call].
	Answers string `json:"answers,omitempty"`
	// Term is the present term of the sender. The search is faster if it knows the term.
	Term uint64 `json:"term,omitempty"`
	// Text is the message for people, such as "vote? t1 log start".
	Text string `json:"text,omitempty"`
	// AfterWrites counts the writes of this input before the message left. The [Host] sets it.
	AfterWrites int `json:"after_writes,omitempty"`
}

// Role is the role of a server.
type Role string

// The roles.
const (
	Follower     Role = "follower"
	PreCandidate Role = "pre_candidate"
	Candidate    Role = "candidate"
	Leader       Role = "leader"
	Learner      Role = "learner"
	Stopped      Role = "stopped"
)

// View is everything that decides what a server does later. Servers with equal views must behave the same.
type View struct {
	Term     uint64 `json:"term"`
	VotedFor uint64 `json:"voted_for,omitempty"` // 0 for nobody
	Role     Role   `json:"role,omitempty"`
	Leader   uint64 `json:"leader,omitempty"` // 0 for nobody
	// Snapshot is the last entry that a snapshot replaces. Log has the entries after it.
	Snapshot Position `json:"snapshot,omitzero"`
	Log      []Entry  `json:"log,omitempty"`
	Commit   uint64   `json:"commit,omitempty"`
	Applied  uint64   `json:"applied,omitempty"`
	// Commands is the state machine: all that it has applied or restored.
	Commands []string `json:"commands,omitempty"`
	// Followers is what a leader knows of the others.
	Followers map[uint64]Progress `json:"followers,omitempty"`
	// More is everything else, by name. See [Fields] and [Text].
	More map[string]string `json:"more,omitempty"`
	// Disk is the stable storage. If it is empty, the [Host] shows what it has stored.
	Disk string `json:"disk"`
	// Calls are the calls that wait for an answer. The [Host] sets them.
	Calls []Call `json:"calls,omitempty"`

	snapshotMembers Entry
}

// SetSnapshotMembers shows the members that the snapshot stores, as an entry has them. A hunt compares them with
// the entries that the snapshot replaces.
func (v *View) SetSnapshotMembers(members Entry) { v.snapshotMembers = members }

// shownView is a view as the protocol has it.
type shownView struct {
	View
	Snapshot shownSnapshot `json:"snapshot,omitzero"`
}

type shownSnapshot struct {
	Position
	Voters    []uint64 `json:"voters,omitempty"`
	OldVoters []uint64 `json:"old_voters,omitempty"`
	Learners  []uint64 `json:"learners,omitempty"`
}

func (v View) shown() *shownView {
	members := v.snapshotMembers
	return &shownView{v, shownSnapshot{v.Snapshot, members.Voters, members.OldVoters, members.Learners}}
}

// Position is a position in a log.
type Position struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// Entry is an entry of a log: a command, a change of the members, or a leader's blank entry.
type Entry struct {
	Term      uint64   `json:"term"`
	Command   string   `json:"command,omitempty"`
	Voters    []uint64 `json:"voters,omitempty"`
	OldVoters []uint64 `json:"old_voters,omitempty"` // in a joint configuration
	Learners  []uint64 `json:"learners,omitempty"`
	// WhenApplied says that these members count once the entry is applied, and not once it is in the log.
	WhenApplied bool `json:"when_applied,omitempty"`
}

// Progress is what a leader knows of a follower.
type Progress struct {
	Match uint64 `json:"match"`
	Next  uint64 `json:"next"`
}

// Call is a request that waits for its answer.
type Call struct {
	To      uint64 `json:"to"`
	Message string `json:"message"`
}

// greeting is the first line of a driver.
type greeting struct {
	Protocol    int      `json:"protocol"`
	Name        string   `json:"name,omitempty"`
	Limits      []string `json:"limits,omitempty"`
	ExitIsPanic bool     `json:"exit_is_panic"`
	Ordered     bool     `json:"ordered,omitempty"`
	MostStarts  int      `json:"most_starts,omitempty"`
}

// request is a line of the checker. Without a start, the server of the last request goes on.
type request struct {
	Start  *start  `json:"start"`
	Inputs []Input `json:"inputs"`
}

type start struct {
	ID      uint64   `json:"id"`
	Servers []uint64 `json:"servers"`
}

// response is the line that answers a request: a panic, or a view and what the last input did.
type response struct {
	Panic        string       `json:"panic,omitempty"`
	View         *shownView   `json:"view,omitempty"`
	Sent         []Sent       `json:"sent,omitempty"`
	Writes       int          `json:"writes,omitempty"`
	Reads        []readAnswer `json:"reads,omitempty"`
	RefusedReads []uint64     `json:"refused_reads,omitempty"`
	Broken       *broken      `json:"broken,omitempty"`
}

type readAnswer struct {
	ID    uint64 `json:"id"`
	Index uint64 `json:"index"`
}

type broken struct {
	Property string `json:"property,omitempty"`
	Check    string `json:"check,omitempty"`
	Text     string `json:"text"`
}
