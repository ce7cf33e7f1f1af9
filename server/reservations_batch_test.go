package server

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

type neverCommits struct{}

func (neverCommits) propose(time.Duration, *locktable.Record) {}

func batchOf(operations ...*httpapi.Request) *httpapi.Request {
	return &httpapi.Request{Op: httpapi.Batch, Timeout: time.Minute, Batch: operations}
}

func TestABatchThatTimesOutKeepsItsResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newStalledLeader(t)
		l.do(cartRequest("cart"), httpapi.Held)
		waiter := cartRequest("cart")
		waiter.ID, waiter.Queue = "waiter", true
		l.do(waiter, httpapi.Waiting)

		l.server.decider.commit = neverCommits{}
		got := l.Execute(t.Context(), batchOf(cartRequest("other"), &httpapi.Request{Op: httpapi.Poll, ID: "waiter"})).Batch
		if got[0].Outcome != httpapi.Unknown || got[1].Outcome != httpapi.Waiting {
			t.Errorf("got %+v", got)
		}
	})
}

func TestADelayedBatchNeedsItsCallerConfirmed(t *testing.T) {
	l := newStalledLeader(t)
	delayed := batchOf(cartRequest("cart"))
	delayed.CallerSeen = &httpapi.Clock{}
	l.do(&httpapi.Request{Op: httpapi.Delete, ID: "cart"}, httpapi.Done)
	rejected := l.Execute(t.Context(), delayed)
	delayed.CallerSeen.At = rejected.Clock
	if confirmed := l.Execute(t.Context(), delayed); rejected.Batch[0].Outcome != httpapi.Overtaken || confirmed.Batch[0].Outcome != httpapi.Held {
		t.Errorf("got %+v, and then %+v", rejected.Batch, confirmed.Batch)
	}
}

func TestBatchesLeaveRoomForSingleRequests(t *testing.T) {
	l := newStalledLeader(t)
	l.server.decider.reservationRequests = maxBatchedRequests
	single := cartRequest("single")
	single.Timeout = time.Minute
	if got := l.Execute(t.Context(), batchOf(cartRequest("cart"))).Batch[0]; got.Outcome != httpapi.Busy {
		t.Errorf("the batch got %+v", got)
	}
	if got := l.Execute(t.Context(), single); got.Outcome != httpapi.Held {
		t.Errorf("the single request got %+v", got)
	}
}

func TestARoundDecidesOnePartOfAllBatches(t *testing.T) {
	const batches, size = 4, 3 * httpapi.OpsPerTurn
	l := newStalledLeader(t)
	d := l.server.decider
	d.commit = neverCommits{}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	d.turn.Lock()
	for b := range batches {
		batch := batchOf()
		for i := range size {
			batch.Batch = append(batch.Batch, cartRequest(fmt.Sprint(b, "-", i)))
		}
		running.Go(func() { l.Execute(ctx, batch) })
	}
	for d.reservationRequests < batches*size {
		before := d.reservationRequests
		d.round()
		if decided := d.reservationRequests - before; decided > httpapi.OpsPerTurn {
			t.Errorf("one round decided %d operations", decided)
		}
	}
	close(d.ended)
	cancel()
	running.Wait()
}

func fullPick(id string) *httpapi.Request {
	r := cartRequest(id)
	r.Keys, r.Timeout = nil, time.Minute
	r.Pick.Size, r.Candidates = 1, 1000
	for i := range r.Candidates {
		r.Pick.From = r.Pick.From.Append(fmt.Sprint(id, "/", i))
	}
	return r
}

func TestPicksWaitForACommitByTheirWeight(t *testing.T) {
	const fitting = 3
	l := newStalledLeader(t)
	d := l.server.decider
	l.do(fullPick("committed"), httpapi.Held) // returns only once its whole weight is free again

	d.reservationRequests = maxBatchedRequests - fitting*fullPick("").Weight() - 1
	for i := range fitting {
		if answers := l.send(t.Context(), fullPick(fmt.Sprint(i))); len(answers) > 0 {
			t.Fatalf("pick %d got %+v before its commit", i, <-answers)
		}
	}
	if answers := l.send(t.Context(), fullPick("excess")); len(answers) == 0 || (<-answers).Outcome != httpapi.Busy {
		t.Error("a pick beyond the limit was not refused")
	}
	for _, light := range []*httpapi.Request{cartRequest("a"), cartRequest("b"), {Op: httpapi.Renew, ID: "committed"}} {
		if answers := l.send(t.Context(), light); len(answers) > 0 {
			t.Errorf("beside the picks, %s got %+v before its commit", light.ID, <-answers)
		}
	}
}

func TestARoundDecidesFewPicksOfABatch(t *testing.T) {
	const size = 20
	l := newStalledLeader(t)
	d := l.server.decider
	d.commit = neverCommits{}
	batch := batchOf()
	for i := range size {
		batch.Batch = append(batch.Batch, fullPick(fmt.Sprint(i)))
	}
	weight := batch.Batch[0].Weight()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	d.turn.Lock()
	running.Go(func() { l.Execute(ctx, batch) })
	for d.reservationRequests < size*weight {
		before := d.reservationRequests
		d.round()
		if decided := d.reservationRequests - before; decided >= httpapi.OpsPerTurn+weight {
			t.Errorf("one round decided %d picks", decided/weight)
		}
	}
	close(d.ended)
	cancel()
	running.Wait()
}
