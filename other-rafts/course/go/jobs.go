package harness

import (
	"encoding/json"
	"os"
	"runtime"
	"runtime/debug"
	"syscall"
	"testing"

	locks "harness/locks"
)

// serveJobs does the jobs on standard input, and then ends the process. watch runs beside them, in real time.
func serveJobs[Job any](watch func(), do func(*testing.T, Job)) {
	// Only a test gets virtual time.
	test := testing.InternalTest{Name: "Lab", F: func(t *testing.T) {
		runtime.GOMAXPROCS(1)
		debug.SetGCPercent(400)
		locks.Turn = &turn
		go watch()
		_, _ = syscall.Write(3, []byte("null\n")) // says that the solution's init is over
		for jobs := json.NewDecoder(os.Stdin); jobs.More(); {
			var job Job
			must(jobs.Decode(&job))
			do(t, job)
		}
		os.Exit(0)
	}}
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{test}, nil, nil)
}
