package server

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
)

// successorRespondsFirst releases a key for which a long poll waits, and reports whether that poll returns before the deletion.
func successorRespondsFirst(t *testing.T) bool {
	l := newStalledLeader(t)
	holder, waiter := cartRequest("key"), cartRequest("key")
	waiter.ID = "waiter"
	waiter.Queue = true
	l.do(holder, httpapi.Held)
	l.do(waiter, httpapi.Waiting)
	granted := make(chan httpapi.Result, 1)
	go func() { // ends with the grant
		granted <- l.Execute(t.Context(), &httpapi.Request{Op: httpapi.Poll, ID: waiter.ID, Wait: time.Second, Timeout: time.Second})
	}()
	synctest.Wait()

	l.Execute(t.Context(), &httpapi.Request{Op: httpapi.Delete, ID: holder.ID, Timeout: time.Second})
	first := len(granted) > 0
	if got := <-granted; got.Outcome != httpapi.Held {
		t.Errorf("the waiter got %+v", got)
	}
	return first
}

// The scheduler sometimes resumes a goroutine that has yielded before it runs the others, so this counts.
func TestTheNextHolderIsAnsweredBeforeTheReleaser(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const rounds = 40
	first := 0
	for range rounds {
		synctest.Test(t, func(t *testing.T) {
			if successorRespondsFirst(t) {
				first++
			}
		})
	}
	if first < rounds/2 {
		t.Errorf("the next holder was first in %d of %d rounds", first, rounds)
	}
}
