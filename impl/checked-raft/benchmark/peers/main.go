// Command peers measures the Rafts that people embed, as examples/throughput.rs measures ours.
//
//	peers hashicorp|dragonboat FOLDER SECONDS
package main

import (
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const commandBytes = 128

// propose returns when a command is applied at the leader.
type propose func(command []byte) error

func main() {
	clusters := map[string]func(folder string) propose{"hashicorp": hashicorp, "dragonboat": dragonboat}
	if len(os.Args) != 4 || clusters[os.Args[1]] == nil {
		log.Fatal("usage: peers hashicorp|dragonboat FOLDER SECONDS")
	}
	name, length := os.Args[1], must(time.ParseDuration(os.Args[3]+"s"))
	leader := clusters[name](os.Args[2])
	for _, clients := range []int{1, 64, 256} {
		fmt.Printf("%s %d %.0f\n", name, clients, load(leader, clients, length))
	}
}

// load returns the commands that succeed in a second.
func load(leader propose, clients int, length time.Duration) float64 {
	var done atomic.Int64
	var running sync.WaitGroup
	began := time.Now()
	for range clients {
		running.Go(func() {
			command := make([]byte, commandBytes)
			for time.Since(began) < length {
				if leader(command) == nil {
					done.Add(1)
				}
			}
		})
	}
	running.Wait()
	return float64(done.Load()) / time.Since(began).Seconds()
}

func address(id uint64) string {
	return fmt.Sprint("127.0.0.1:", 26410+id)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
