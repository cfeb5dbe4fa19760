package harness

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"time"
)

type peer interface {
	GetState() (term int, isLeader bool)
}

type persister interface {
	RaftStateSize() int
	ReadSnapshot() []byte
}

// server is a key/value server with its Raft, from a start to the next crash.
//
// A crash does not call Kill, which the lab of 2026 has not. The old server runs on, but no call of it ever returns.
type server struct {
	me       int
	disk     persister
	services map[string]reflect.Value // by the names of their types, as in labrpc
	raft     peer
	term     int // as GetState has last returned it
	leads    bool

	made    chan struct{} // closed when StartKVServer has returned
	crashed chan struct{}
	active  chan struct{} // makes it worth asking GetState again
}

// boot starts a server, with a copy of the disk that it has had before.
func (w *world) boot(me int) {
	w.sleep(w.between(time.Millisecond, 2*time.Millisecond))
	start := reflect.ValueOf(w.Start)
	parameter, count := start.Type().In, start.Type().NumIn()
	s := &server{me: me, made: make(chan struct{}), crashed: make(chan struct{}), active: make(chan struct{}, 1)}
	disk := reflect.New(parameter(count - 2).Elem())
	if old := w.servers[me]; old != nil {
		disk = copyOf(reflect.ValueOf(old.disk))
	}
	s.disk, w.servers[me] = disk.Interface().(persister), s
	w.tell(event{Kind: "boot", Server: me, Number: len(s.disk.ReadSnapshot())})
	in := []reflect.Value{s.ends(parameter(0), w.Servers, w.networkOfServer(s))}
	if count == 5 { // the group, since 2025
		in = append(in, reflect.Zero(parameter(1)))
	}
	in = append(in, reflect.ValueOf(me).Convert(parameter(count-3)), disk)
	in = append(in, reflect.ValueOf(w.MaxRaftState).Convert(parameter(count-1)))
	go func() {
		made := start.Call(in)[0]
		runtime.GOMAXPROCS(max(1, w.threads)) // some solutions ask for more
		w.locked(func() { s.register(made) })
		close(s.made)
		w.follow(s)
	}()
	if !w.until(w.patience, func() bool { return s.services != nil }) {
		w.broken("calls-end", fmt.Sprintf("StartKVServer does not return on S%d.", me))
	} else if s.raft == nil {
		w.broken("harness", "The result of StartKVServer has no Raft. The course's KVServer has one in its field rf.")
	}
}

func copyOf(disk reflect.Value) reflect.Value {
	for _, name := range []string{"Copy", "Checkpoint"} {
		if method := disk.MethodByName(name); method.IsValid() {
			return method.Call(nil)[0]
		}
	}
	copied := reflect.New(disk.Type().Elem())
	copied.Elem().Set(disk.Elem())
	return copied
}

// ends returns a slice with a labrpc.ClientEnd for each server.
func (s *server) ends(slice reflect.Type, servers int, send network) reflect.Value {
	ends := reflect.MakeSlice(slice, servers, servers)
	for to := range servers {
		ends.Index(to).Set(reflect.New(slice.Elem().Elem()))
		s.connect(ends.Index(to).Elem(), to, send)
	}
	return ends
}

// register takes what StartKVServer has returned: a server with its Raft in a field, or since 2025 a slice of both.
func (s *server) register(made reflect.Value) {
	s.services = map[string]reflect.Value{}
	add := func(service reflect.Value) {
		if service.Kind() == reflect.Interface {
			service = service.Elem()
		}
		if service.Kind() == reflect.Pointer && !service.IsNil() {
			s.services[service.Type().Elem().Name()] = service
			if raft, ok := service.Interface().(peer); ok {
				s.raft = raft
			}
		}
	}
	if made.Kind() == reflect.Slice {
		for _, service := range made.Seq2() {
			add(service)
		}
	} else if add(made); !made.IsNil() {
		for _, f := range reflect.VisibleFields(made.Type().Elem()) {
			if f.Type.Implements(reflect.TypeFor[peer]()) {
				if field, err := made.Elem().FieldByIndexErr(f.Index); err == nil {
					add(exported(field))
				}
			}
		}
	}
}

// follow keeps term and leads up to date. It has a goroutine of its own, because GetState may never return.
func (w *world) follow(s *server) {
	for s.raft != nil {
		<-s.active
		term, leads := s.raft.GetState()
		w.locked(func() {
			if leads && (!s.leads || term != s.term) && !s.hasCrashed() {
				w.tell(event{Kind: "leads", Server: s.me, Number: term})
			}
			s.term, s.leads = term, leads && !s.hasCrashed()
		})
	}
}

func (s *server) hasCrashed() bool {
	select {
	case <-s.crashed:
		return true
	default:
		return false
	}
}

var methodsOf = memoized(func(t reflect.Type) map[string]reflect.Method {
	methods := map[string]reflect.Method{}
	for i := range t.NumMethod() {
		methods[t.Method(i).Name] = t.Method(i)
	}
	return methods
})

func (s *server) handler(method string) reflect.Method {
	service, name, _ := strings.Cut(method, ".")
	if receiver, ok := s.services[service]; ok {
		if handler, ok := methodsOf(receiver.Type())[name]; ok && handler.Type.NumIn() == 3 {
			return handler
		}
	}
	panic("labrpc: unknown method " + method)
}

// handle runs the handler of a request, and sends a copy of its reply.
func (s *server) handle(method string, args reflect.Value, replies chan<- reflect.Value) {
	<-s.made
	handler := s.handler(method)
	if wanted := handler.Type.In(1); args.Type() != wanted {
		if args = clone(args, wanted); wanted.Kind() != reflect.Pointer {
			args = args.Elem()
		}
	}
	service, _, _ := strings.Cut(method, ".")
	reply := reflect.New(handler.Type.In(2).Elem())
	handler.Func.Call([]reflect.Value{s.services[service], args, reply})
	signal(s.active)
	replies <- clone(reply, reply.Type())
}
