package busypoll

import (
	"testing"
	"time"
)

func TestARarePreemptionDoesNotPausePolling(t *testing.T) {
	const timeSlice = 3 * time.Millisecond
	var k Lockstep
	for now := time.Second; now < time.Minute; now += 100 * time.Millisecond {
		k.Hit()
		k.answered = now
		k.Missed(now + timeSlice)
		if pause := k.resumeAt - now - timeSlice; pause > 0 {
			t.Fatalf("at %v, polling pauses for %v", now, pause)
		}
	}
}
