package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestADelayNeverSetsTheWallClockAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := locktable.Limits{MaxKeys: 100, MaxWaiters: 10, MaxTotalWaiters: 10}
		d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16, limits: limits}).decider
		clock := d.now
		d.now = func() time.Duration {
			defer time.Sleep(time.Second) // the thread is suspended after its reading
			return clock()
		}
		d.setWallClock()

		d.table.Acquire(clock(), &locktable.Acquire{
			Session: d.operators.session, ID: 1, Keys: locktable.KeySet{1, 'k'}, Lease: time.Hour, Flags: locktable.InOrder,
		})
		record := d.table.Propose(clock())
		if wall := uint64(time.Now().UnixMicro()); record.Micros == 0 || record.Micros > wall {
			t.Errorf("the table's clock shows %d, want at most %d", record.Micros, wall)
		}
	})
}
