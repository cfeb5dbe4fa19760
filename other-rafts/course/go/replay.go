package harness

import (
	"os"
	"regexp"
	"runtime"
	"testing"
	"time"
)

const (
	// goSettings let seeds work in modules for any version of Go.
	goSettings = ",randseednop=0"
	// attempts is how often a test takes its run, with ten seeds for the random timeouts. Go also chooses at
	// random in a select, and between timers that run out together.
	attempts = 50
	// longestStep is the real time after which a step counts as endless.
	longestStep = 2 * time.Second
)

// progress reports each step that begins.
type progress chan Step

func (p progress) begins(step Step) { p <- step }
func (progress) calls(*call)        {}
func (progress) ends(Step, *call)   {}

// Replay takes the steps of a run, and fails if a property is broken.
func Replay(t *testing.T, solution Solution, servers int, seed int64, steps []Step) {
	t.Setenv("GODEBUG", os.Getenv("GODEBUG")+goSettings)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // goroutines take turns in the same order every time
	for attempt := range int64(attempts) {
		begun, result := make(progress), make(chan *failure)
		go func() {
			c := newCluster(t, solution, servers, seed+attempt%10, begun)
			for _, step := range steps {
				c.take(step)
			}
			result <- c.failure
		}()
		if step, broken := follow(begun, result); broken != nil && broken.Property == abandoned {
			t.Skipf("step %d: the run is no longer possible; rerun raftcheck lab", step.N)
		} else if broken != nil {
			t.Fatalf("step %d breaks %s: %s", min(step.N, len(steps)), broken.Property, broken.Text)
		}
	}
}

// follow returns the last step of a run, and its result.
func follow(begun progress, result chan *failure) (step Step, broken *failure) {
	paused := map[int]bool{}
	for {
		select {
		case step = <-begun:
			paused[step.Server] = step.Do == "pause" || (paused[step.Server] && step.Do != "resume" && step.Do != "crash")
		case broken = <-result:
			return step, broken
		case <-time.After(longestStep):
			if paused[step.Server] {
				return step, &failure{Property: abandoned}
			}
			return step, &failure{"comes-to-rest", "A goroutine is stuck on a lock, or in a busy loop." + runner()}
		}
	}
}

// runner returns the stack of a goroutine that is at work in virtual time; nothing if all wait.
func runner() string {
	all := make([]byte, 1<<20)
	return string(regexp.MustCompile(`\ngoroutine .*runnable.*synctest.*(\n.+)+`).Find(all[:runtime.Stack(all, true)]))
}
