package cli

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func TestEveryRoomKeepsItsWaitersThroughARecovery(t *testing.T) {
	later := time.Now().Add(time.Hour).Format(time.RFC3339)
	args := ownServerArgs(t) + " --places-per-address 10 --rooms " +
		writeCalendar(t, "rock,/rock/,,,,", "jazz,/jazz/,,,,", "folk,/folk/,"+later+",,,")
	dir := t.TempDir()
	g := startGate(t, args+" --data-dir "+dir)
	for _, room := range []string{"rock", "jazz", "folk"} {
		console{}.exits(t, exitGood, room, "semaphore set "+room+" --capacity 0 --data-dir "+dir)
	}
	await := func(b *gatetest.Browser, room, state string) (p gatetest.Place) {
		t.Helper()
		eventually(t, "the buyer is "+state+" in "+room, realtime.Hang, func() bool {
			p = b.Visit("/" + room + "/").Place()
			return p.State == state
		})
		return p
	}
	ann, bob := g.browser(""), g.browser("")
	queues := map[string][]*gatetest.Browser{"rock": {ann, bob}, "jazz": {bob, ann}}
	ids := map[string][]string{}
	for room, queue := range queues {
		for _, b := range queue {
			ids[room] = append(ids[room], await(b, room, "waiting").ID)
		}
	}

	lost, backup := lostGate{t: t}, filepath.Join(t.TempDir(), "backup")
	lost.ticketingd("backup", dir, backup)
	g.stop()
	dir = lost.recover(backup)
	g = startGate(t, args+" --data-dir "+dir)
	ann.URL, bob.URL = g.printed("room"), g.printed("room")
	for room, queue := range queues {
		for _, i := range []int{1, 0} {
			if p := await(queue[i], room, "paused"); p.ID != ids[room][i] || p.Ahead == nil || *p.Ahead != i {
				t.Errorf("%s: the place %s with %d ahead has become %+v", room, ids[room][i], i, p)
			}
		}
	}
	console{}.exits(t, exitGood, "paused", "semaphore show folk --data-dir "+dir)

	console{}.exits(t, exitGood, "rock", "semaphore set rock --capacity 1 --data-dir "+dir)
	console{}.exits(t, exitGood, "rock", "semaphore resume rock --data-dir "+dir)
	await(bob, "rock", "waiting")
	eventually(t, "the first buyer enters", realtime.Hang, func() bool { return !ann.Visit("/rock/").FromGate() })
	await(bob, "jazz", "paused")
	g.stop()
}
