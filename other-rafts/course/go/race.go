package harness

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
)

const (
	raceServers = 3
	raceTime    = 12 * time.Second // virtual
	cutOffTime  = 1500 * time.Millisecond
	mostDelay   = 27 * time.Millisecond // as in labrpc
)

type nobody struct{}

func (nobody) applied(int, int, any) {}
func (nobody) broken(string, string) {}

// race lets a cluster run freely for Go's race detector. Steps would hide races: each happens before the next one.
// One server after the other is cut off, and a tenth of the other calls fail.
func race(t *testing.T, p profile) {
	newClock(t).run(func() {
		servers, ready, began := make([]*server, raceServers), make(chan struct{}), time.Now()
		for me := range servers {
			time.Sleep(rand.N(mostDelay))
			servers[me] = newServer(p.Solution, me, raceServers, nil, func(to int, method string, args reflect.Value) (reply reflect.Value) {
				<-ready
				time.Sleep(rand.N(mostDelay).Truncate(healingTick)) // so that many things happen at once
				if cutOff := int(time.Since(began)/cutOffTime) % (raceServers + 1); cutOff != me && cutOff != to && rand.N(10) > 0 {
					reply = servers[to].handle(method, args)
				}
				return reply
			}, nobody{})
		}
		close(ready)
		for command := firstCommand; time.Since(began) < raceTime; command++ {
			stepsBegun.Add(1)
			s := servers[rand.N(raceServers)]
			go s.raft.GetState()
			if p.Commands {
				go s.propose(command)
			}
			if p.Snapshots && command%10 == 0 {
				go s.service.do(s.service.takeSnapshot)
			}
			time.Sleep(rand.N(4 * mostDelay))
		}
	})
}
