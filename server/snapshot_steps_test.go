package server

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// steppedKeys take a snapshot at least leastSteps steps.
const (
	steppedKeys = 20_000
	leastSteps  = 16
)

// steppedSnapshot is a snapshot of a table whose apply loop the test plays, and at which a request always waits.
type steppedSnapshot struct {
	*desk
	loop    *simLoop
	asked   int
	written bytes.Buffer
	result  chan error
}

func beginSteppedSnapshot(t *testing.T) *steppedSnapshot {
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16})
	d.h.decide = func() {}
	s := &steppedSnapshot{desk: d, loop: &simLoop{d: d}, result: make(chan error, 1)}
	s.ask()
	for range steppedKeys {
		s.round()
	}
	s.loop.got = nil
	write, _ := (&member{decider: d.decider}).CaptureSnapshot()
	go func() { s.result <- write(&s.written) }() // ends with the snapshot, which each test completes or stops
	return s
}

func (s *steppedSnapshot) ask() {
	s.asked++
	s.loop.todo = []offer{acquireOf(eventloop.NewSessionID(0, 0, 1), uint64(s.asked), fmt.Sprint(s.asked), 0, time.Hour)}
	s.loop.offerAll()
}

// round grants the waiting request, and adds the next one before anybody else can take the table.
func (s *steppedSnapshot) round() {
	s.decider.turn.Lock()
	defer s.decider.turn.Unlock()
	s.decider.round()
	s.loop.read()
	s.ask()
}

// awaitStep reports whether the snapshot waits for a round. Otherwise, it has ended.
func (s *steppedSnapshot) awaitStep() bool {
	for !s.decider.jobs.some.Load() {
		if len(s.result) > 0 {
			return false
		}
		runtime.Gosched()
	}
	return true
}

func TestASnapshotEndsAndLetsRequestsPassBetweenItsSteps(t *testing.T) {
	s := beginSteppedSnapshot(t)
	for s.awaitStep() {
		s.round()
	}
	if err := <-s.result; err != nil {
		t.Fatal(err)
	}
	// A step that looks for requests just as a round has taken them goes ahead, so not every step waits.
	if granted := len(s.loop.got); granted < leastSteps/2 {
		t.Errorf("%d requests passed a snapshot of at least %d steps", granted, leastSteps)
	}
	state, err := locktable.ReadSnapshot(&s.written)
	if err != nil {
		t.Fatal(err)
	}
	restored := newDecider(newHost(1), locktable.Limits{}, 1)
	if err := restored.table.Install(0, state); err != nil {
		t.Fatal(err)
	}
	if held := restored.table.Counts().Held; held != steppedKeys {
		t.Errorf("the snapshot has %d keys, want the %d that were held when it began", held, steppedKeys)
	}
}

func TestASnapshotFailsIfTheApplyLoopEndsBetweenItsSteps(t *testing.T) {
	for rounds := range 4 {
		s := beginSteppedSnapshot(t)
		for range rounds {
			s.awaitStep()
			s.round()
		}
		s.awaitStep()
		close(s.decider.ended)
		if err := <-s.result; err == nil {
			t.Errorf("after %d rounds, an incomplete snapshot succeeded", rounds)
		}
	}
}

func TestASnapshotGivesUpItsProcessorBetweenItsSteps(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	s := beginSteppedSnapshot(t)
	turns := 0
	for ; len(s.result) == 0; runtime.Gosched() {
		if s.decider.turn.TryLock() {
			s.decider.round()
			s.decider.turn.Unlock()
			turns++
		}
	}
	if err := <-s.result; err != nil {
		t.Fatal(err)
	}
	if turns < leastSteps/2 {
		t.Errorf("another goroutine ran %d times during a snapshot of at least %d steps", turns, leastSteps)
	}
}
