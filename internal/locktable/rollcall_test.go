package locktable_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/loadterms"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

func (s *saleTable) callRoll(tag string) []string {
	tags, err := s.CallRoll(s.now, "door", locktable.RollCall{Tag: tag})
	must(err == nil, "%v", err)
	return tags
}

func TestRollCallListsOnlyTheGatesThatStillRun(t *testing.T) {
	s := newBrakedDoor(0)
	before := s.door()
	want := func(tag string, tags ...string) {
		t.Helper()
		if got := s.callRoll(tag); !slices.Equal(got, tags) {
			t.Errorf("%q gets %q, want %q", tag, got, tags)
		}
	}
	want("")
	want("a", "a")
	want("b", "a", "b")
	s.run(loadterms.RollCallWindow - time.Second)
	want("a", "b", "a")
	s.run(time.Second)
	want("", "a")
	if after := s.door(); after != before || s.ReservationCounts().Held != 0 {
		t.Errorf("the door was %+v, and is %+v", before, after)
	}

	if _, err := s.CallRoll(s.now, "other", locktable.RollCall{}); !errors.Is(err, locktable.ErrNoSemaphore) {
		t.Errorf("an unknown semaphore gets %v", err)
	}
	s.Lose(s.now)
	if _, err := s.CallRoll(s.now, "door", locktable.RollCall{}); !errors.Is(err, locktable.ErrNotLeader) {
		t.Errorf("a follower returns %v", err)
	}
}

func TestAFloodOfTagsDisplacesNoGate(t *testing.T) {
	s := newBrakedDoor(0)
	s.callRoll("gate")
	for i := range 1000 {
		s.callRoll(fmt.Sprint(i))
	}
	if tags := s.callRoll(""); len(tags) != 16 || tags[0] != "gate" {
		t.Errorf("the tags are %q", tags)
	}
}
