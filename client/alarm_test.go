package client

import (
	"math/rand/v2"
	"testing"
)

func TestAlarmHeapHasTheEarliestFirst(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var h alarmHeap
	alarms := make([]alarm, 200)
	want := map[*alarm]instant{}
	for step := range 20_000 {
		a := &alarms[random.IntN(len(alarms))]
		switch choice := random.IntN(5); {
		case choice == 0 && len(h) > 0:
			a = h[0].alarm
			fallthrough
		case choice == 1:
			h.remove(a)
			delete(want, a)
		default:
			at := instant(random.IntN(1000))
			h.set(a, at)
			if old, isSet := want[a]; !isSet || at < old {
				want[a] = at
			}
		}
		if len(h) != len(want) {
			t.Fatalf("step %d: %d alarms, want %d", step, len(h), len(want))
		}
		for i, e := range h {
			if e.at != want[e.alarm] || e.alarm.position != i+1 || e.at < h[0].at {
				t.Fatalf("step %d: entry %d is %+v, want %v, and none before the first", step, i, e, want[e.alarm])
			}
		}
	}
}
