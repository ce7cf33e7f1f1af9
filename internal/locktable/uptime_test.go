package locktable

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestPausesMatchTheReadings(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var u uptime
	readings := []time.Duration{0} // by time
	for now := time.Duration(1); now < 40*maxPauses; now++ {
		if random.IntN(8) == 0 {
			u.run(now)
			u.pausesAt = now + time.Duration(random.IntN(8))
		}
		readings = append(readings, u.read(now))
		if step := readings[now] - readings[now-1]; step < 0 || step > 1 {
			t.Fatalf("at %d, the reading moves by %d", now, step)
		}
		then := time.Duration(random.Int64N(int64(now)))
		got, want := u.pausedSince(then, now), now-then-(readings[now]-readings[then])
		forgotten := len(u.pauses) == maxPauses && then < u.pauses[0].from
		if got < want || got > now-then || (got > want && !forgotten) {
			t.Fatalf("from %d to %d: paused for %d, want %d", then, now, got, want)
		}
	}
	if len(u.pauses) != maxPauses {
		t.Errorf("%d pauses are remembered, want %d", len(u.pauses), maxPauses)
	}
}
