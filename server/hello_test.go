package server

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// A leader must stop advertising resumable acquires when it starts to reject them, or its clients would reconnect in a loop.
func TestCapabilitiesFollowTheClusterFormat(t *testing.T) {
	for name, c := range map[string]struct {
		state leaderState
		now   time.Duration
		want  bool
	}{
		"follower":                  {leaderState{}, time.Hour, true},
		"leader":                    {leaderState{leading: true, format: joinsVersion}, time.Hour, true},
		"new leader":                {leaderState{leading: true, format: 1}, joinsKnownAfter - 1, true},
		"leader with an old member": {leaderState{leading: true, format: 1}, joinsKnownAfter, false},
	} {
		if got := c.state.capabilities(c.now)&codec.CanResume != 0; got != c.want {
			t.Errorf("%s: resumable acquires advertised: %v", name, got)
		}
	}
}
