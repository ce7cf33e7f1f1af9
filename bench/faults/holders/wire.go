package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/ticketing-go/ticketing/codec"
)

// wire reads along what a client writes to its servers, and counts how often each acquire was sent.
type wire struct {
	mu       sync.Mutex
	acquires map[uint64]int // frames by owner; a broker gives each call another one
	joins    map[uint64]int // likewise; these may be sent again
	releases map[uint64]int // frames by token; likewise
	err      error          // what no server would read; nil: nothing
}

func newWire() *wire {
	return &wire{acquires: map[uint64]int{}, joins: map[uint64]int{}, releases: map[uint64]int{}}
}

func (w *wire) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &tapped{TCPConn: conn.(*net.TCPConn), tap: tap{wire: w}}, nil
}

// tapped is a connection whose writes are read along.
type tapped struct {
	*net.TCPConn
	tap tap
}

func (c *tapped) Write(p []byte) (int, error) {
	n, err := c.TCPConn.Write(p)
	c.tap.read(p, n)
	return n, err
}

// tap is what was written to one connection. wire.mu guards it.
type tap struct {
	wire     *wire
	answered bool   // the answer to the server's challenge has passed
	rest     []byte // an unfinished frame
}

// read notes a write of p, of which the system has taken the first n bytes. A frame counts as sent as soon as one byte of it is.
func (t *tap) read(p []byte, n int) {
	t.wire.mu.Lock()
	defer t.wire.mu.Unlock()
	t.rest = append(t.rest, p...)
	taken, at := len(t.rest)-len(p)+n, 0
	for at < taken && t.wire.err == nil {
		var r codec.Request
		var used int
		var err error
		if string(t.rest[at:]) == codec.VersionCheck { // invalid by design, and the last frame of its connection
			used = len(codec.VersionCheck)
		} else if t.answered {
			used, err = codec.V1Places.Decode(t.rest[at:], &r)
		} else {
			_, used, err = codec.V1Places.DecodeAnswer(t.rest[at:])
			t.answered = used > 0
		}
		if err != nil {
			t.wire.err = fmt.Errorf("a client has sent %q: %w", t.rest[at:], err)
		}
		if used == 0 {
			break
		}
		at += used
		t.wire.note(&r)
	}
	t.rest = t.rest[:copy(t.rest, t.rest[at:])]
}

func (w *wire) note(r *codec.Request) {
	switch {
	case r.Op == codec.Release:
		w.releases[r.Token]++
	case r.Op != codec.Acquire:
	case r.Flags&codec.Placed == 0:
		w.acquires[r.ID]++
	case r.Lease > 0: // else it calls a join off
		w.joins[r.ID]++
	}
}

// sent is how many frames there were, and how many of their owners had more than one.
func sent(byOwner map[uint64]int) (frames, again int) {
	for _, n := range byOwner {
		if frames += n; n > 1 {
			again++
		}
	}
	return frames, again
}

// unexplained are the tokens of releases that were sent once. If such a one is answered with "not held", its holder had lost the
// key; one that was sent again may have been released by the first frame.
func (w *wire) unexplained(notHeld []uint64) []uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(notHeld, func(token uint64) bool { return w.releases[token] > 1 })
}

// verdict says what was sent for so many calls that say that they were sent, of which granted got their key. The faults are
// those of rule 10: an acquire is sent once.
func (w *wire) verdict(calls, granted int) (said string, faults []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	acquires, twice := sent(w.acquires)
	joins, again := sent(w.joins)
	said = fmt.Sprintf("on the wire: %d acquires, %d of them more than once; %d joins, %d of them more than once", acquires, twice, joins, again)
	if twice > 0 {
		faults = append(faults, fmt.Sprintf("%d acquires were sent more than once", twice))
	}
	if all := len(w.acquires) + len(w.joins); all > calls || all < granted {
		faults = append(faults, fmt.Sprintf("%d calls, %d of them with a grant, were sent under %d owners", calls, granted, all))
	}
	if w.err != nil {
		faults = append(faults, w.err.Error())
	}
	return said, faults
}
