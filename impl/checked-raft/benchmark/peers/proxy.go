package main

import (
	"bytes"
	"io"
	"net"
	"os"
	"time"
)

// proxy passes connections on to the three servers, with a delay in each direction, until its input ends.
func proxy(delay time.Duration) {
	for id := uint64(1); id <= 3; id++ {
		go serve(must(net.Listen("tcp", loopback(proxyPorts+id))), loopback(ports+id), delay)
	}
	must(io.Copy(io.Discard, os.Stdin))
}

func serve(listener net.Listener, server string, delay time.Duration) {
	for {
		caller := must(listener.Accept())
		callee, err := net.Dial("tcp", server)
		if err != nil {
			caller.Close()
			continue
		}
		go relay(callee, caller, delay)
		go relay(caller, callee, delay)
	}
}

type packet struct {
	sent time.Time
	data []byte
}

// wire holds what is on its way.
type wire chan packet

func (w wire) Write(data []byte) (int, error) {
	w <- packet{time.Now(), bytes.Clone(data)}
	return len(data), nil
}

// relay ignores errors, because a server sees the end of its connection.
func relay(to, from net.Conn, delay time.Duration) {
	underWay := make(wire, 4096)
	go func() {
		_, _ = io.Copy(underWay, from)
		close(underWay)
	}()
	for next := range underWay {
		time.Sleep(delay - time.Since(next.sent))
		_, _ = to.Write(next.data)
	}
	to.Close()
}
