package client

import (
	"testing"
	"testing/synctest"
	"time"
)

// Without the system's clock, a lease would outlast the correction of a wrong date.
func TestAWrongDateIsNoBubble(t *testing.T) {
	for _, now := range []time.Time{time.Now(), time.Date(1800, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)} {
		if isFromBubble(now) {
			t.Errorf("%v counts as the time of a bubble", now)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		if !isFromBubble(time.Now()) {
			t.Error("a bubble is not recognized")
		}
	})
}
