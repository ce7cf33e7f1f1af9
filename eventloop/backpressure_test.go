package eventloop

import (
	"bytes"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// Without room a session stands still and goes on in order; a pause is not slowness.
func TestPaused(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(_ *Config, h *fakeHost) { h.noRoom = true })
		c := r.dial()
		var all []byte
		const n = 30000 // more than the bound of slow connections
		for i := range n {
			all = append(all, acquire(uint64(i), "k")...)
		}
		if len(all) < maxKeptSlow+1<<16 {
			t.Fatalf("%d bytes test nothing", len(all))
		}
		c.send(all)
		until(t, "all bytes to arrive", 30*time.Second, func() bool { return r.e.Stats().BytesIn >= uint64(len(all)) })
		r.h.set(func() { h := r.h; h.noRoom = false; h.quiet = true })
		for i := range n {
			c.granted(uint64(i), "k")
		}
		if st := r.e.Stats(); st.SlowCloses != 0 || st.Paused == 0 {
			t.Errorf("slow closes %d, pauses %d", st.SlowCloses, st.Paused)
		}
	})
}

// Releases that were kept for room when their connection ended are carried out once there is room; acquires are not; the
// Host hears of the end after them, once.
func TestReleasesOutliveTheConnection(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(_ *Config, h *fakeHost) { h.noRoom = true })
		c := r.dial()
		var all []byte
		for i := range uint64(100) {
			all = append(append(all, acquire(i, "k")...), release(i, "k")...)
		}
		c.send(all)
		until(t, "the pause", 5*time.Second, func() bool { return r.e.Stats().Paused > 0 })
		c.Close()
		until(t, "the close", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
		if n := len(r.h.all("disconnected")); n != 0 {
			t.Fatalf("Disconnected came %d times before the releases", n)
		}
		r.h.set(func() { r.h.noRoom = false })
		until(t, "Disconnected", 5*time.Second, func() bool { return len(r.h.all("disconnected")) == 1 })
		if a, b := len(r.h.all("acquire")), len(r.h.all("release")); a != 0 || b != 100 {
			t.Errorf("%d acquires and %d releases were carried out, want 0 and 100", a, b)
		}
		if last := r.h.events[len(r.h.events)-1]; last.what != "disconnected" {
			t.Errorf("the last event is %q", last.what)
		}
	})
}

// What a paused connection may send is bounded.
func TestPausedWithoutEnd(t *testing.T) {
	r := start(t, func(_ *Config, h *fakeHost) { h.noRoom = true })
	c := r.dial()
	piece := bytes.Repeat(acquire(1, "k"), 1000)
	var err error
	sent := 0
	for ; err == nil && sent < 4*maxKeptPaused; sent += len(piece) {
		_, err = c.Write(piece)
	}
	if err == nil {
		t.Fatalf("%d bytes were taken", sent)
	}
	until(t, "the close", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
	r.h.set(func() { r.h.noRoom = false })
	if st := r.e.Stats(); st.Overruns != 1 || st.SlowCloses != 0 {
		t.Errorf("overruns %d, slow closes %d, want 1 and 0", st.Overruns, st.SlowCloses)
	}
}

// What all paused connections of a loop may send is bounded: who keeps the most goes, who keeps little stays.
func TestAllPausedWithoutEnd(t *testing.T) {
	r := start(t, func(c *Config, h *fakeHost) { c.Loops = 1; h.noRoom = true })
	modest := r.dial()
	modest.send(release(1, "modest"))
	until(t, "the pause", 5*time.Second, func() bool { return r.e.Stats().Paused > 0 })
	piece := bytes.Repeat(release(1, strings.Repeat("k", 128)), 1<<13) // few and long: all of them are carried out in the end
	const each = maxKeptPaused / 2
	for range 2 * maxKeptLoop / each {
		c := r.dial()
		for sent := 0; sent < each; sent += len(piece) {
			if _, err := c.Write(piece); err != nil { // it was this one's turn to go
				break
			}
		}
	}
	kept := make(chan int, 1)
	until(t, "the bound", 10*time.Second, func() bool {
		r.e.onLoops(func(l *loop) { kept <- l.kept })
		return <-kept <= maxKeptLoop && r.e.Stats().Overruns > 0
	})
	r.h.set(func() { r.h.noRoom = false; r.h.quiet = true })
	if got, err := modest.reply(); err != nil || got[0] != 'R' {
		t.Errorf("who kept one release got %q (%v)", got, err)
	}
	until(t, "nothing to be kept", 30*time.Second, func() bool {
		r.e.onLoops(func(l *loop) { kept <- l.kept })
		return <-kept == 0
	})
}

// A client that sends for ever and reads nothing is closed, having cost a bounded amount of memory.
func TestNeverReads(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(_ *Config, h *fakeHost) { h.quiet = true })
		c := r.dial()
		piece := bytes.Repeat(acquire(1, strings.Repeat("k", 128)), 100)
		var err error
		sent := 0
		for ; err == nil && sent < 64<<20; sent += len(piece) {
			_, err = c.Write(piece)
		}
		if !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
			t.Fatalf("after %d bytes: %v", sent, err)
		}
		until(t, "the close", 5*time.Second, func() bool { return r.e.Stats().SlowCloses == 1 })
		if st := r.e.Stats(); st.Pressed == 0 || st.BytesOut > 4<<20 {
			t.Errorf("back-pressure came %d times, %d bytes were given to the socket", st.Pressed, st.BytesOut)
		}
	})
}

// press has a client that reads nothing ask for a key until it is under back-pressure, and returns how many acquires it has sent,
// with rising ids, and a time just before the last of them. It sends one piece after the other: what is sent ahead of a busy
// server would be too much to keep, and the end at once.
func (c *client) press(e *Engine, key string) (sent uint64, before time.Time) {
	c.t.Helper()
	for e.Stats().Pressed == 0 {
		before = time.Now()
		var piece []byte
		for range 100 {
			piece = append(piece, acquire(sent, key)...)
			sent++
		}
		c.send(piece)
		until(c.t, "the requests", 5*time.Second, func() bool { st := e.Stats(); return st.Requests == sent || st.Pressed > 0 })
	}
	return sent, before
}

// Room that comes a little at a time goes round: one connection that always has more to send keeps nobody else waiting.
func TestRoomGoesRound(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(c *Config, h *fakeHost) { c.Loops = 1; h.rationed = true; h.mute = true })
		blocked := func() int { // after all that the loop was told before
			n := make(chan int, 1)
			r.e.onLoops(func(l *loop) { n <- len(l.blocked) })
			return <-n
		}
		const others, ration = 3, 8
		for i := range 1 + others {
			frames := release(1, "modest")
			if i == 0 {
				frames = bytes.Repeat(release(1, "greedy"), 4000)
			}
			r.dial().send(frames)
			until(t, "the pause", 5*time.Second, func() bool { return blocked() == 1+i })
		}
		for range 2 { // the first may have the first ration
			r.h.set(func() { r.h.room = ration })
			blocked()
		}
		taken := map[string]int{}
		for _, e := range r.h.all("release") {
			taken[e.key]++
		}
		if taken["modest"] != others || taken["greedy"] != 2*ration-others {
			t.Errorf("taken of each: %v, want %d of the modest", taken, others)
		}
		r.h.set(func() { r.h.rationed = false })
	})
}

// A client that reads is never closed for what falls due, however much at once, and gets it all.
func TestReadsLate(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(c *Config, h *fakeHost) { h.mute = true; h.quiet = true })
		c := r.dial()
		c.send(acquire(1, "k"))
		until(t, "the acquire", 5*time.Second, func() bool { return r.e.Stats().Requests == 1 })
		var id SessionID
		r.h.mu.Lock()
		for s := range r.h.live {
			id = s
		}
		r.h.mu.Unlock()
		const n = 60000
		key := bytes.Repeat([]byte("k"), 128)
		var qs []queued
		for i := range uint64(n) {
			qs = append(qs, queued{id, codec.Reply{Kind: codec.TimedOut, ID: i, Key: key}})
		}
		r.h.say(qs...)
		until(t, "back-pressure", 30*time.Second, func() bool { return r.e.Stats().Pressed > 0 })
		// Requests meanwhile are kept, and carried out when it is over.
		c.send(bytes.Repeat(acquire(2, "k"), 10000))
		until(t, "the kept requests", 30*time.Second, func() bool { return r.e.Stats().BytesIn > 100000 })
		if got := r.e.Stats().Requests; got != 1 {
			t.Errorf("%d requests were decoded under back-pressure", got-1)
		}
		for i := range n {
			got, err := c.reply()
			if err != nil || got[0] != 'T' {
				t.Fatalf("reply %d: got %q (%v)", i, got, err)
			}
		}
		until(t, "the requests", 5*time.Second, func() bool { return r.e.Stats().Requests == 10001 })
		if st := r.e.Stats(); st.SlowCloses != 0 {
			t.Errorf("slow closes: %d", st.SlowCloses)
		}
	})
}
