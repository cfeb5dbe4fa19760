package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline sends requests without waiting for earlier ones, and hands over their answers in the same order.
type pipeline struct {
	transport *transport
	to        raft.ServerID
	answers   chan raft.AppendFuture
	queue     []*appendFuture // those that have not been handed over
	latest    chan struct{}   // closed once all requests so far have been handed over
	closed    chan struct{}
}

func (t *transport) AppendEntriesPipeline(to raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	if !*pipelines {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	p := &pipeline{transport: t, to: to, answers: make(chan raft.AppendFuture),
		latest: make(chan struct{}), closed: make(chan struct{})}
	close(p.latest)
	t.pipelines = append(t.pipelines, p)
	return p, nil
}

func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest,
	answer *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	future := &appendFuture{request: request, answer: answer, start: time.Now(), ended: make(chan struct{})}
	earlier, handedOver := p.latest, make(chan struct{})
	p.latest, p.queue = handedOver, append(p.queue, future)
	go func() {
		defer close(handedOver)
		future.err = p.transport.callAsLeader(request.Term, p.to, appendKind, request, answer)
		close(future.ended)
		<-earlier
		p.queue = p.queue[1:]
		select {
		case p.answers <- future: // also after an error, as in NetworkTransport
		case <-p.closed:
		}
	}()
	return future, nil
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

func (p *pipeline) Close() error {
	close(p.closed)
	p.transport.pipelines = slices.DeleteFunc(p.transport.pipelines, func(open *pipeline) bool { return open == p })
	return nil
}

// String shows the queue. Equal requests in a row count as one, as their calls do.
func (p *pipeline) String() string {
	var all []string
	for _, it := range p.queue {
		all = append(all, fmt.Sprint(requestText(appendKind, it.request), it.answer.Term, it.answer.Success, it.err))
	}
	return fmt.Sprint(slices.Compact(all))
}

type appendFuture struct {
	request *raft.AppendEntriesRequest
	answer  *raft.AppendEntriesResponse
	start   time.Time
	err     error
	ended   chan struct{}
}

func (f *appendFuture) Start() time.Time                      { return f.start }
func (f *appendFuture) Request() *raft.AppendEntriesRequest   { return f.request }
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.answer }

func (f *appendFuture) Error() error {
	<-f.ended
	return f.err
}
