package eventloop

import (
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// A request that arrives behind other connections' bursts waits for their shares only, and the bursts are still served in order.
func TestBurstsDoNotStarveOthers(t *testing.T) {
	const flooders, frames = 32, 1500
	r := start(t, func(c *Config, _ *fakeHost) { c.Loops = 1 })
	var burst []byte
	for owner := range uint64(frames) {
		burst = append(burst, acquire(owner, "k")...)
	}
	clients := make([]*client, flooders+1)
	for i := range clients {
		clients[i] = r.dial()
	}
	until(t, "all to be authenticated", 5*time.Second, func() bool { return r.e.Stats().Authenticated == flooders+1 })

	sent := make(chan struct{})
	r.e.onLoops(func(l *loop) { // on the loop, so that it finds everything in one pass
		defer close(sent)
		for _, c := range clients[:flooders] {
			_, _ = c.Write(burst)
		}
		_, _ = clients[flooders].Write(acquire(1, "light"))
		for _, s := range l.sessions() {
			_, _ = unix.Poll([]unix.PollFd{{Fd: int32(s.c.Fd()), Events: unix.POLLIN}}, int(realtime.Hang.Milliseconds()))
		}
	})
	<-sent
	clients[flooders].granted(1, "light")
	for _, c := range clients[:flooders] {
		for owner := range uint64(frames) {
			c.granted(owner, "k")
		}
	}
	if at := slices.IndexFunc(r.h.all("acquire"), func(e event) bool { return e.key == "light" }); at > 2*passRequests {
		t.Errorf("the single request waited for %d others, want at most %d", at, 2*passRequests)
	}
}

func TestDeferredReleasesOutliveTheConnection(t *testing.T) {
	const releases = 20_000 // several times maxDeferred
	r := start(t, func(c *Config, _ *fakeHost) { c.Loops = 1 })
	r.h.set(func() { r.h.mute = true })
	for range 100 {
		r.dial()
	}
	c := r.dial()
	c.send(slices.Repeat(release(1, "k"), releases))
	_ = c.Close()
	until(t, "the disconnect", 5*time.Second, func() bool { return len(r.h.all("disconnected")) == 1 })
	if got := len(r.h.all("release")); got != releases {
		t.Errorf("%d releases were carried out, want %d", got, releases)
	}
}
