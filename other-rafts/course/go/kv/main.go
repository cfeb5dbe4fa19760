// Package harness runs a solution of the key/value lab of MIT's 6.5840, with its Raft and its clerks, in virtual time.
//
// It knows the solution only by reflection. A generated test contains all files but main.go, jobs.go, tap.go,
// spin.go, message.go and stacks.go. The links in this folder are the files that it shares with the Raft lab.
package harness

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// job is a line of the checker.
type job struct {
	Script
	// Detailed asks for the requests of the clerks, and for each event at once, since a panic may follow.
	Detailed bool `json:"detailed"`
	// Tapped asks for what Start returns, and for what is sent on applyCh.
	Tapped bool `json:"tapped"`
}

var (
	// checker is a descriptor of its own, because solutions print to standard output, even before main.
	checker = bufio.NewWriter(os.NewFile(3, "checker"))
	// running is the world of the present job.
	running atomic.Pointer[world]
)

func tell(e event) { must(json.NewEncoder(checker).Encode(e)) }

// end tells the result of a job.
func end(broken *failure) {
	if broken != nil {
		tell(event{Kind: "broken", Op: broken.Property, Text: broken.Text})
	}
	tell(event{Kind: "end"})
	must(checker.Flush())
}

// Main does the jobs on standard input.
func Main(start, makeClerk any) {
	must(os.Setenv("GODEBUG", os.Getenv("GODEBUG")+goSettings))
	service := Service{start, makeClerk}
	serveJobs(watch, func(t *testing.T, j job) {
		if text := service.unknown(); text != "" {
			end(&failure{"harness", text})
		} else {
			end(j.run(t, service))
		}
	})
}

// unknown says why the service cannot be started; nothing if it can.
func (s Service) unknown() string {
	start, clerk := reflect.TypeOf(s.Start), reflect.TypeOf(s.MakeClerk)
	count := start.NumIn()
	if count != 3+clerk.NumIn() || count < 4 || count > 5 || start.NumOut() != 1 || clerk.NumOut() != 1 ||
		!start.In(count-2).Implements(reflect.TypeFor[persister]()) {
		return fmt.Sprintf("StartKVServer has type %v, and MakeClerk %v. These match no year of the course.", start, clerk)
	}
	for _, name := range []string{"Get", "Put", "Append"} {
		if _, has := clerk.Out(0).MethodByName(name); !has && !(name == "Append" && s.isVersioned()) {
			return fmt.Sprintf("The clerk has no method %s, which the course's tests call.", name)
		}
	}
	return ""
}

func (j job) run(t *testing.T, service Service) *failure {
	if !j.Detailed { // debug output would take most of the time
		log.SetOutput(io.Discard)
		os.Stdout = nil
	}
	w := &world{Service: service, Script: j.Script, listener: tell, detailed: j.Detailed, patience: virtualPatience}
	if j.Detailed {
		w.listener = func(e event) { tell(e); must(checker.Flush()) }
	}
	if service.isVersioned() {
		tell(event{Kind: "can", Text: "versions"})
	}
	isTapped.Store(j.Tapped)
	running.Store(w)
	defer running.Store(nil)
	newClock(t).run(func() {
		w.run()
		synctest.Wait() // nothing of this run goes on in the next one
		if w.servers[0].disk.RaftStateSize() > 0 {
			tell(event{Kind: "can", Text: "restart"})
		}
		if j.Detailed && w.failure != nil && w.failure.Property == "calls-end" {
			tell(event{Kind: "waiting", Text: waiting()})
		}
	})
	return w.failure
}

// waiting says where the goroutines of a run wait that a call may depend on.
func waiting() string {
	all := stacks()
	bubble := bubblePattern.FindString(all[0])
	all = slices.DeleteFunc(all, func(stack string) bool { return !strings.Contains(stack, bubble) })
	const atLock = "(*lock).wait("
	handlers := slices.DeleteFunc(slices.Clone(all), func(it string) bool { return strings.Contains(it, atLock) })
	return whereabouts(handlers, ".(*server).handle(", "has not answered a request") +
		whereabouts(all, "[chan send", "waits to send on a channel") +
		whereabouts(all, atLock, "waits for a lock")
}

// watch ends the process if virtual time stands still. It counts its own turns, so that a busy machine is no reason.
func watch() {
	const looks = 20
	var last *world
	for messages, same := 0, 0; same < looks; same++ {
		time.Sleep(2 * longestStall / looks)
		w := running.Load()
		if w == nil || w != last || w.messages != messages {
			if last, same = w, 0; w != nil {
				messages = w.messages
			}
		}
	}
	// A loop without a pause passes the course's tests. So it is an obstacle here, and no violation.
	end(&failure{"harness", standstill().Text})
	os.Exit(0)
}
