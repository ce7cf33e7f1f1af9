package locktable

import (
	"testing"
	"time"
)

func TestPlacesSurviveFailoverAfterFutureSerial(t *testing.T) {
	c := newCrowdTable(t, true)
	serial := c.micros(24 * time.Hour)
	c.engine.sales.lastSerial, c.lastPlace = serial, serial // all that a new leader knows
	for i, tc := range []struct {
		place uint64
		kept  bool
	}{{serial + 1000, true}, {serial + 500, true}, {c.micros(25 * time.Hour), false}} {
		a := crowdAcquire(1, i+1, Forever)
		a.Place = tc.place
		c.Acquire(0, a)
		if got := c.replies[Queued][i].Place; (got == tc.place) != tc.kept {
			t.Errorf("place %d became %d, want kept = %v", tc.place, got, tc.kept)
		}
	}
}
