package server

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/server/internal/admin"
)

// leaderCall is a request that only a leader may answer. It reports whether it was sent to another node.
type leaderCall func(ctx context.Context, l stalledLeader) (notLeader bool)

func httpCall(op httpapi.Op) leaderCall {
	return func(ctx context.Context, l stalledLeader) bool {
		r := cartRequest("cart")
		r.Op, r.Timeout = op, time.Minute
		r.Batch = []*httpapi.Request{cartRequest("cart")}
		r.Load = &locktable.LoadReport{}
		return l.Execute(ctx, r).Outcome == httpapi.NotLeader
	}
}

var leaderCalls = map[string]leaderCall{
	"create":         httpCall(httpapi.Create),
	"poll":           httpCall(httpapi.Poll),
	"read":           httpCall(httpapi.Read),
	"renew":          httpCall(httpapi.Renew),
	"change":         httpCall(httpapi.Change),
	"delete":         httpCall(httpapi.Delete),
	"lookup":         httpCall(httpapi.Lookup),
	"read semaphore": httpCall(httpapi.ReadSemaphore),
	"report load":    httpCall(httpapi.ReportLoad),
	"batch":          httpCall(httpapi.Batch),
	"part of a batch": func(ctx context.Context, l stalledLeader) bool {
		batch := &httpapi.Request{Op: httpapi.Batch, Timeout: time.Minute, Batch: []*httpapi.Request{cartRequest("cart")}}
		return l.executeBatch(ctx, batch, new(progress)).Batch[0].Outcome == httpapi.NotLeader
	},
	"admin: find": func(_ context.Context, l stalledLeader) bool {
		_, err := operatorReservations{l.server}.Find("cart")
		return errors.Is(err, locktable.ErrNotLeader)
	},
	"admin: list": func(_ context.Context, l stalledLeader) bool {
		_, err := operatorReservations{l.server}.List("door", "", 1)
		return errors.Is(err, locktable.ErrNotLeader)
	},
	"admin: remove": func(ctx context.Context, l stalledLeader) bool {
		_, err := operatorReservations{l.server}.Change(ctx, locktable.ReservationRequest{Op: locktable.RemoveReservation, ID: "cart"})
		return errors.Is(err, locktable.ErrNotLeader)
	},
	"admin: set a semaphore": func(ctx context.Context, l stalledLeader) bool {
		_, err := semaphores{l.server}.submit(ctx, locktable.SemaphoreRequest{Op: locktable.SetSemaphore, Name: "door", Capacity: new(1)})
		return errors.Is(err, locktable.ErrNotLeader)
	},
}

func TestEveryRequestForTheLeaderWaitsForTheQuorum(t *testing.T) {
	for name, call := range leaderCalls {
		for _, heard := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", heard ", heard), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := newStalledLeader(t)
					q := newLateQuorum()
					l.server.decider.host.quorum = q
					done := make(chan bool, 1)
					go func() { done <- call(t.Context(), l) }() // ends with the wait
					synctest.Wait()
					if len(done) > 0 {
						t.Fatal("answered without a quorum")
					}
					q.end(heard)
					if notLeader := <-done; notLeader == heard {
						t.Errorf("sent to another node: %v", notLeader)
					}
				})
			})
		}
	}
}

// Raft may lead while the table does not, until the start entry is applied.
func TestNoRequestForTheLeaderIsAnsweredByATableThatDoesNotLead(t *testing.T) {
	for name, call := range leaderCalls {
		if name == "batch" { // only its parts are refused
			continue
		}
		l := newStalledLeader(t)
		l.server.decider.table = newDecider(newHost(1), locktable.Limits{MaxKeys: 8, MaxRecords: maxRecords, MaxEntries: maxEntries}, 1).table
		if !call(t.Context(), l) {
			t.Errorf("%s: answered", name)
		}
	}
}

// lapsingQuorum is heard at the end of the first wait, but no longer once the waiter has the turn.
type lapsingQuorum struct {
	*lateQuorum
	waits int
}

func (q *lapsingQuorum) AwaitMajority(context.Context) bool {
	q.waits++
	return q.waits == 1
}

func TestABatchChecksTheQuorumAgainWithTheTurn(t *testing.T) {
	l := newStalledLeader(t)
	l.server.decider.host.quorum = &lapsingQuorum{lateQuorum: newLateQuorum()}
	if !leaderCalls["part of a batch"](t.Context(), l) {
		t.Error("the batch was decided after the leader's lease")
	}
}

func TestAStoppingLeaderTakesNoChangeOfAnOperator(t *testing.T) {
	l := newStalledLeader(t)
	held := l.do(cartRequest("cart"), httpapi.Held)
	l.server.decider.stop()
	_, err := operatorReservations{l.server}.Change(t.Context(), locktable.ReservationRequest{Op: locktable.RemoveReservation, ID: "cart"})
	if !errors.Is(err, errShuttingDown) {
		t.Errorf("a removal: got %v, want %v", err, errShuttingDown)
	}
	if err := l.server.Release(t.Context(), []byte("cart"), held.Token, "a test"); !errors.Is(err, admin.ErrNotLeading) {
		t.Errorf("a forced release: got %v, want %v", err, admin.ErrNotLeading)
	}
}

func TestRequestsThatWaitForACommitAreBounded(t *testing.T) {
	l := newStalledLeader(t)
	l.server.decider.reservationRequests = maxReservationRequests - 1
	last, excess := l.send(t.Context(), cartRequest("last")), l.send(t.Context(), cartRequest("excess"))
	if len(last) > 0 || len(excess) == 0 || (<-excess).Outcome != httpapi.Busy {
		t.Error("want the last request to wait for its commit, and the next to be rejected as busy")
	}
}
