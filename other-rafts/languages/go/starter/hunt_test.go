package main

import (
	"cmp"
	"os"
	"os/exec"
	"testing"
)

// A longer hunt goes further: RAFTCHECK_TIME=5m go test
func TestAHuntFindsNothing(t *testing.T) {
	run(t, "go", "build", "-buildvcs=false", "-o", "driver")
	run(t, "raftcheck", "hunt", "./driver", "--first", "--time", cmp.Or(os.Getenv("RAFTCHECK_TIME"), "30s"))
}

func run(t *testing.T, program string, arguments ...string) {
	t.Helper()
	if output, err := exec.Command(program, arguments...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, output)
	}
}
