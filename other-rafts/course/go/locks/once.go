package sync

import (
	"os"
	"sync"
	"unsafe"
)

// outside starts functions outside of virtual time. It is nil unless the checker asks for it.
var outside chan func()

func init() {
	if os.Getenv("RAFTCHECK_ONCE_OUTSIDE") != "" {
		outside = make(chan func())
		go func() {
			for f := range outside {
				go f()
			}
		}()
	}
}

// Once is [sync.Once]. A channel belongs to the virtual time of the server that makes it, and no other one may use it.
// So the function of a package's Once, which typically starts a logger for all servers, can run outside of any.
type Once struct{ once sync.Once }

// Do is [sync.Once.Do].
func (o *Once) Do(f func()) {
	if outside == nil || !o.isOfAPackage() {
		o.once.Do(f)
		return
	}
	o.once.Do(func() {
		var done sync.Mutex // unlike a channel, it belongs to no virtual time
		done.Lock()
		outside <- func() { defer done.Unlock(); f() }
		done.Lock()
	})
}

// isOfAPackage relies on the linker, which puts the variables of all packages side by side, far from the heap.
func (o *Once) isOfAPackage() bool {
	const near = 1 << 24
	own, known := uintptr(unsafe.Pointer(o)), uintptr(unsafe.Pointer(&outside))
	return max(own, known)-min(own, known) < near
}

// OnceFunc is [sync.OnceFunc].
func OnceFunc(f func()) func() { return sync.OnceFunc(f) }

// OnceValue is [sync.OnceValue].
func OnceValue[T any](f func() T) func() T { return sync.OnceValue(f) }

// OnceValues is [sync.OnceValues].
func OnceValues[A, B any](f func() (A, B)) func() (A, B) { return sync.OnceValues(f) }
