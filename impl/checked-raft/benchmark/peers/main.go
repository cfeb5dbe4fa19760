// Command peers measures the Rafts that people embed, as examples/throughput measures ours.
package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const usage = `usage: peers FOLDER hashicorp|dragonboat SECONDS BYTESxCLIENTS..
       peers FOLDER hashicorp|dragonboat slow SCENARIO_JSON
       peers proxy ROUND_TRIP_MS
With PROXY in the environment, the servers reach each other through the proxy.`

// A server's port is one of these plus its id.
const ports, proxyPorts = 26400, 26500

// propose returns when a command is applied at the leader.
type propose func(command []byte) error

func main() {
	clusters := map[string]func(folder string) propose{"hashicorp": hashicorp, "dragonboat": dragonboat}
	if len(os.Args) == 3 && os.Args[1] == "proxy" {
		proxy(must(time.ParseDuration(os.Args[2]+"ms")) / 2)
		return
	}
	if len(os.Args) < 5 || clusters[os.Args[2]] == nil {
		log.Fatal(usage)
	}
	if os.Args[3] == "slow" {
		slow(os.Args[1], os.Args[2], os.Args[4])
		return
	}
	leader, length := clusters[os.Args[2]](os.Args[1]), must(time.ParseDuration(os.Args[3]+"s"))
	for _, text := range os.Args[4:] {
		var bytes, clients int
		must(fmt.Sscanf(text, "%dx%d", &bytes, &clients))
		// Connections are opened before the clock starts. An error here would show in the load too.
		_ = leader([]byte{0})
		check(json.NewEncoder(os.Stdout).Encode(load(leader, bytes, clients, length)))
	}
}

// load returns the commands that succeed in a second, and the latencies in milliseconds.
func load(leader propose, bytes, clients int, length time.Duration) map[string]float64 {
	var failed atomic.Int64
	var running sync.WaitGroup
	command := make([]byte, bytes)
	must(rand.Read(command))
	ofClient, began := make([][]time.Duration, clients), time.Now()
	for client := range clients {
		running.Go(func() {
			for sent := time.Now(); sent.Sub(began) < length; sent = time.Now() {
				err := leader(command)
				ofClient[client] = append(ofClient[client], time.Since(sent))
				if err != nil {
					failed.Add(1)
					time.Sleep(5 * time.Millisecond)
				}
			}
		})
	}
	running.Wait()
	seconds, errors := time.Since(began).Seconds(), float64(failed.Load())
	all := slices.Concat(ofClient...)
	slices.Sort(all)
	seen := map[string]float64{"rate": (float64(len(all)) - errors) / seconds, "errors": errors}
	for name, percent := range map[string]int{"median": 50, "p99": 99, "longest": 100} {
		seen[name] = all[(len(all)-1)*percent/100].Seconds() * 1e3
	}
	return seen
}

func loopback(port uint64) string {
	return fmt.Sprint("127.0.0.1:", port)
}

// address returns where the others reach a server.
func address(id uint64) string {
	if _, isSet := os.LookupEnv("PROXY"); isSet {
		return loopback(proxyPorts + id)
	}
	return loopback(ports + id)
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
