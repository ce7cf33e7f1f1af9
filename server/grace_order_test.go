package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/eventloop"
)

// Joins wait for the end of a grace period, and are then granted in the order of their places, not of their return.
func TestJoinsKeepTheirOrderThroughAGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const grace, early, late = 8 * time.Second, 1, 2
		end := time.Now().Add(grace)
		d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16, grace: grace})
		d.run()
		join := func(owner int, ago time.Duration) offer {
			o := acquireOf(eventloop.NewSessionID(0, owner, 1), uint64(owner), "k", time.Minute, time.Minute)
			o.r.Flags, o.r.Place = codec.Placed, uint64(time.Now().Add(-ago).UnixMicro())
			return o
		}
		l := &simLoop{d: d, todo: []offer{join(late, time.Second), join(early, 2*time.Second)}}
		got := l.must(3)
		wantSaid(t, got[0], codec.Queued, late)
		wantSaid(t, got[1], codec.Queued, early)
		first := got[2]
		wantSaid(t, first, codec.Granted, early)
		if first.at.Before(end) {
			t.Errorf("granted %v before the end of the grace period", end.Sub(first.at))
		}
		l.todo = []offer{releaseOf(first.session, 3, first.token, "k")}
		got = l.must(5)
		wantSaid(t, got[3], codec.Released, 3)
		wantSaid(t, got[4], codec.Granted, late)
	})
}
