package rehearse

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

func TestWhereBuyersWait(t *testing.T) {
	const plainLimit = 2048 // default waiters per key without the extensions
	server := build(t, daemon.Product)
	for _, extensions := range []string{"on", "off"} {
		t.Run("extensions "+extensions, func(t *testing.T) {
			t.Parallel()
			p, err := daemon.StartProduct(daemon.Options{Bin: server, Env: []string{"EXTENSIONS=" + extensions}})
			if err != nil {
				t.Fatal(err)
			}
			defer p.Kill()
			o := sale(t)
			o.Stage.Target, o.Admin = load.Target{Addr: p.Addr}, p.Admin
			o.Buyers, o.Sections, o.Over, o.Die, o.Lease = 4000, 1, 0, 0, time.Minute
			out, err := Drill(t.Context(), o)
			if err != nil || out.Served != o.Buyers || out.PeakWaiters == nil {
				t.Fatalf("%+v, %v", out, err)
			}
			if out.AllQueued == nil {
				t.Errorf("no time until all were queued: %s", out.Text())
			}
			inside := extensions == "on"
			if inside != (out.Outside == 0) || inside != (*out.PeakWaiters > plainLimit) || inside == strings.Contains(out.Text(), "not in FIFO order") {
				t.Error(out.Text())
			}
		})
	}
}

// tap relays connections to a server. sent stops it, and returns all that the clients have sent, once they have closed.
func tap(t *testing.T, server string) (addr string, sent func() []byte) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var streams []*bytes.Buffer
	var relays sync.WaitGroup
	relays.Go(func() { // ends with the listener
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			upstream, err := net.Dial("tcp", server)
			if err != nil {
				t.Error(err)
				return
			}
			stream := new(bytes.Buffer)
			streams = append(streams, stream)
			relays.Go(func() { // ends with the client's connection
				_, _ = io.Copy(upstream, io.TeeReader(client, stream))
				_ = upstream.Close()
			})
			relays.Go(func() { // ends with upstream
				_, _ = io.Copy(client, upstream)
				_ = client.Close()
			})
		}
	})
	return l.Addr().String(), func() (all []byte) {
		_ = l.Close()
		relays.Wait()
		for _, stream := range streams {
			all = append(all, stream.Bytes()...)
		}
		return all
	}
}

// With 255 s, the last of ten million buyers would time out and lose their positions.
func TestBuyersAskToWaitForAnHour(t *testing.T) {
	p, err := daemon.StartProduct(daemon.Options{Bin: build(t, daemon.Product)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	addr, sent := tap(t, p.Addr)
	o := sale(t)
	o.Stage.Target, o.Buyers, o.Conns, o.Die = load.Target{Addr: addr}, 3, 1, 0
	drillAloud(t, o)
	acquire := binary.BigEndian.AppendUint32([]byte{byte(frames.Timed)}, 3_600_000)
	if n := bytes.Count(sent(), acquire); n != o.Buyers {
		t.Errorf("%d of %d acquires wait for an hour", n, o.Buyers)
	}
}
