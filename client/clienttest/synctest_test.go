package clienttest_test

import (
	"testing"
	"testing/synctest"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/clienttest"
)

// A broker counts a machine's sleep by the system's clock, which runs on while a bubble's stands still.
func TestRealTimeDoesNotShortenALeaseInABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ticket, err := clienttest.NewServer(t).Broker().Acquire(t.Context(), "seat", client.Work(0))
		if err != nil {
			t.Fatal(err)
		}
		defer ticket.Close()
		before := ticket.Remaining()
		synctest.Wait()
		if after := ticket.Remaining(); after != before {
			t.Errorf("the remaining lease went from %v to %v, although no time has passed", before, after)
		}
	})
}
