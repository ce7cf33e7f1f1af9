package queue

import (
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// yieldingClock lets the other goroutines run wherever the code under test reads the time.
func yieldingClock() time.Time {
	runtime.Gosched()
	return time.Now()
}

func TestConcurrentJoinsKeepTheLimitPerAddress(t *testing.T) {
	s := NewMemory(nil, Options{PlacesPerAddress: 3, Now: yieldingClock}, nil).places
	from := netip.MustParsePrefix("192.0.2.1/32")
	var joined atomic.Int64
	var buyers sync.WaitGroup
	start := make(chan struct{})
	for id := range uint64(100) {
		buyers.Go(func() { // ends with its join
			<-start
			if s.enter(ticket.Visitor{ID: id}, from) {
				joined.Add(1)
			}
		})
	}
	close(start)
	buyers.Wait()
	gatetest.Equal(t, "places", joined.Load(), 3)
}

func TestConcurrentCopiesOfATicketShareOneAdmission(t *testing.T) {
	var seconds atomic.Int64
	ticking := func() time.Time { return time.Unix(seconds.Add(1), 0) }
	s := NewMemory(nil, Options{Visit: time.Hour, MaxVisit: time.Hour, Now: ticking}, nil).visits
	var admissions [4][5000]ticket.Visitor
	var copies sync.WaitGroup
	for c := range admissions {
		copies.Go(func() { // ends after its tickets
			for id := range admissions[c] {
				admissions[c][id] = s.begin(ticket.Visitor{ID: uint64(id), Serial: 1}, 1, time.Hour, false)
			}
		})
	}
	copies.Wait()
	for c := range admissions {
		gatetest.Equal(t, "the copies agree", admissions[c] == admissions[0], true)
	}
}
