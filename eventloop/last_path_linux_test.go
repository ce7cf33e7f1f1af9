package eventloop

import (
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// holdLoopThen stops the only loop until resume is called, and has it call next before it reads again.
func (r recordedRig) holdLoopThen(next func(*loop)) (resume func()) {
	held, resumed := make(chan struct{}), make(chan struct{})
	r.e.onLoops(func(l *loop) {
		close(held)
		select {
		case <-resumed:
			next(l)
		case <-r.t.Context().Done():
		}
	})
	<-held
	return func() { close(resumed) }
}

// sessionOf returns the session of a connection, and its descriptor.
func (r recordedRig) sessionOf(c *client) (id SessionID, fd int) {
	before := len(r.host.taken())
	c.send(r.encode(keyed(anAcquire, "own/k")))
	r.awaitTaken(before + 1)
	acquires := r.h.all("acquire")
	id = acquires[len(acquires)-1].s
	r.e.onLoops(func(l *loop) { fd = l.find(id).c.Fd() })
	r.settled()
	return id, fd
}

func grantTo(s SessionID, id uint64) queued {
	return queued{s, codec.Reply{Kind: codec.Granted, ID: id, Token: id, Key: []byte("own/k")}}
}

// A grant that is given back is revoked, so a connected client's would have two holders.
func TestAnEndedSessionGivesBackOnlyItsOwnGrants(t *testing.T) {
	for _, secure := range []bool{false, true} {
		r := startRecorded(t, placesDialect, secure, webClient)
		leaver, stayer := r.login(webClient.Token), r.login(webClient.Token)
		leaverID, fd := r.sessionOf(leaver)
		stayerID, _ := r.sessionOf(stayer)
		r.h.say(grantTo(leaverID, 1))
		leaver.granted(1, "own/k")

		// The loop writes these before it has read the end of the stream, and what precedes that.
		own := keyed(aRelease, "own/k")
		resume := r.holdLoopThen((*loop).writeReplies)
		leaver.send(r.encode(own, keyed(aRelease, "own")))
		if err := socketOf(leaver).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		until(t, "the end has arrived", 5*time.Second, func() bool { return endedByPeer(fd) })
		r.h.say(grantTo(stayerID, 2), grantTo(leaverID, 3), grantTo(stayerID, 4), grantTo(leaverID, 5))
		resume()

		stayer.granted(2, "own/k")
		stayer.granted(4, "own/k")
		until(t, "the disconnect", 5*time.Second, func() bool { return len(r.h.all("disconnected")) == 1 })
		want := []event{{"undelivered", leaverID, 3, "own/k"}, {"undelivered", leaverID, 5, "own/k"}}
		if got := r.h.all("undelivered"); !slices.Equal(got, want) {
			t.Errorf("TLS %t: gave back %v, want %v", secure, got, want)
		}
		r.wantTaken(r.recorded(t, "web", keyed(anAcquire, "own/k"), keyed(anAcquire, "own/k"), own))
		_ = stayer.Close() // or the engine would linger
	}
}

func TestTheNextSessionInAPlaceInheritsNothing(t *testing.T) {
	r := startRecorded(t, placesDialect, false, webClient, Client{Token: twoTokens[1], Name: "app"})
	former := r.login(webClient.Token)
	formerID, _ := r.sessionOf(former)
	former.send([]byte("R"))
	endings["FIN"](r, former)
	until(t, "the disconnect", 5*time.Second, func() bool { return len(r.h.all("disconnected")) == 1 })
	r.settled()

	next := r.login(twoTokens[1])
	nextID, _ := r.sessionOf(next)
	if nextID.Place() != formerID.Place() {
		t.Fatalf("session %x has not taken the place of %x", nextID, formerID)
	}
	r.h.say(grantTo(formerID, 1), grantTo(nextID, 2))
	next.granted(2, "own/k")
	if got, want := r.h.all("undelivered"), []event{{"undelivered", formerID, 1, "own/k"}}; !slices.Equal(got, want) {
		t.Errorf("gave back %v, want %v", got, want)
	}
	r.wantTaken(slices.Concat(r.recorded(t, "web", keyed(anAcquire, "own/k")), r.recorded(t, "app", keyed(anAcquire, "own/k"))))
}
