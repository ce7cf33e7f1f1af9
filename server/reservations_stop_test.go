package server

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/locktable"
)

func TestStoppingLeaderDrainsReservationRequests(t *testing.T) {
	d := newDecider(newHost(1), locktable.Limits{MaxKeys: 8, MaxRecords: maxRecords, MaxEntries: maxEntries}, 1)
	d.table.Commit(d.now(), d.table.Begin(d.now(), locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
	backend := &reservations{server: &Server{decider: d}}
	put := func(id string) <-chan httpapi.Result {
		done := make(chan httpapi.Result, 1)
		backend.submit(tableRequest(&httpapi.Request{
			Op: httpapi.Create, ID: id, Keys: []string{id}, Lease: time.Hour / 2, Idle: time.Hour, Claim: time.Minute,
		}), done)
		return done
	}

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
