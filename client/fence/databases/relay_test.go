package databases

import (
	"bytes"
	"io"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
)

var loopbackAddress = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// relay stands between a driver and its database. It counts round trips, which are the responses that follow a request.
type relay struct {
	source     string // the data source name that leads through the relay
	roundTrips atomic.Int64
	asked      atomic.Bool
}

// startRelay relays connections to the database of source. If name is not empty, the server receives alias instead, and vice versa.
func startRelay(t *testing.T, source, name, alias string) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	r := &relay{source: loopbackAddress.ReplaceAllString(source, listener.Addr().String())}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			driver, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", loopbackAddress.FindString(source))
			if err != nil {
				t.Error(err)
				_ = driver.Close()
				return
			}
			running.Go(func() { forward(server, driver, name, alias, func() { r.asked.Store(true) }) })
			running.Go(func() { forward(driver, server, alias, name, r.answered) })
		}
	})
	return r
}

func (r *relay) answered() {
	asked := r.asked.Swap(false)
	if asked {
		r.roundTrips.Add(1)
	}
}

// count returns the round trips that f takes.
func (r *relay) count(f func()) int64 {
	before := r.roundTrips.Load()
	f()
	return r.roundTrips.Load() - before
}

func forward(to io.WriteCloser, from io.Reader, text, replacement string, received func()) {
	defer func() { _ = to.Close() }()
	buffer := make([]byte, 1<<16)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		received()
		_, _ = to.Write(bytes.ReplaceAll(buffer[:n], []byte(text), []byte(replacement)))
	}
}
