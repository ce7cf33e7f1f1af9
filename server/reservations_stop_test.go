package server

import (
	"errors"
	"testing"

	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestStoppingLeaderDrainsReservationRequests(t *testing.T) {
	l := newStalledLeader(t)
	d := l.server.decider
	put := func(id string) <-chan httpapi.Result { return l.send(t.Context(), cartRequest(id)) }

	before := put("before")
	d.stop()
	after := put("after")
	if d.idle() {
		t.Error("leadership would be transferred with a creation in flight")
	}
	d.table.Commit(d.now(), d.table.Propose(d.now()))
	if !d.idle() {
		t.Fatal("not idle after the commit")
	}
	if got := (<-before).Outcome; got != httpapi.Held {
		t.Errorf("creation before the stop: outcome %d, want Held", got)
	}
	if got := (<-after).Outcome; got != httpapi.NotLeader {
		t.Errorf("creation after the stop: outcome %d, want NotLeader, which is retried on the next leader", got)
	}
}

func TestStoppingLeaderDrainsSemaphoreChanges(t *testing.T) {
	d := newDecider(newHost(1), locktable.Limits{MaxKeys: 8, MaxRecords: maxRecords, MaxEntries: maxEntries}, 1)
	d.table.Commit(d.now(), d.table.Begin(d.now(), locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
	set := func(name string) <-chan error {
		done := make(chan error, 1)
		d.submitSemaphore(locktable.SemaphoreRequest{
			Op: locktable.SetSemaphore, Name: name, Capacity: new(1), Done: func(_ locktable.SemaphoreView, err error) { done <- err },
		})
		return done
	}

	before := set("before")
	d.stop()
	after := set("after")
	if d.idle() {
		t.Error("leadership would be transferred with a change in flight")
	}
	d.table.Commit(d.now(), d.table.Propose(d.now()))
	if !d.idle() {
		t.Fatal("not idle after the commit")
	}
	if err := <-before; err != nil {
		t.Errorf("change before the stop: %v", err)
	}
	if err := <-after; !errors.Is(err, errShuttingDown) {
		t.Errorf("change after the stop: %v, want errShuttingDown", err)
	}
}
