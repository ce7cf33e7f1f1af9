package main

import (
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestCrowdFollowsTheHintWithJitter(t *testing.T) {
	const hint = 20 * time.Second
	for name, door := range map[string]reservation.Status{
		"last second of the countdown": {Blocked: "not_open", OpenAt: time.Now().Add(time.Second), Ahead: -1},
		"paused before the opening":    {Blocked: "paused", Ahead: -1},
		"far from the front":           {Ahead: 10_000},
	} {
		door.PollAfter = hint
		var polls []float64
		for range 100 {
			polls = append(polls, waitingView(door, &stock{}).PollAfter)
		}
		first, last := slices.Min(polls), slices.Max(polls)
		if first < 0.8*hint.Seconds() || last > hint.Seconds() || last-first < 2 {
			t.Errorf("%s: polls after %.1f to %.1f s, with a hint of %v", name, first, last, hint)
		}
	}
}
