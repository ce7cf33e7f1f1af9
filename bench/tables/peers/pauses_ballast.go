package main

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"
)

// Ballast is other writes that go on during a snapshot, and add about 10 MB/s to a service's log.
// Ticketing starts a snapshot only when its log has grown.
const (
	ballastEvery      = 10 * time.Millisecond
	ballastWrites     = 25   // each time
	ballastWriteBytes = 4096 // of log
)

// ballastSets returns the keys of Ticketing's writes. Its log names each key twice, in the grant and in the release.
func ballastSets() [][]string {
	const keyBytes = 128
	const keysPerSet = ballastWriteBytes / keyBytes / 2
	var keys []string
	for n := range ballastWrites * keysPerSet {
		keys = append(keys, fmt.Sprintf("%0*d", keyBytes, n))
	}
	return slices.Collect(slices.Chunk(keys, keysPerSet))
}

// heldFor is the lease of all that a scenario stores. It must outlast the measurement, and fit into a frame.
const heldFor = 240 * time.Second

// underBallast calls write at the pace of the ballast until done, which it asks less often.
func underBallast(ctx context.Context, write func() error, done func() (bool, error)) error {
	const writesPerQuestion = 10
	tick := time.NewTicker(ballastEvery)
	defer tick.Stop()
	ctx, cancel := context.WithTimeout(ctx, heldFor/2)
	defer cancel()
	for ctx.Err() == nil {
		for range writesPerQuestion {
			<-tick.C
			if err := write(); err != nil {
				return err
			}
		}
		if ended, err := done(); ended || err != nil {
			return err
		}
	}
	return fmt.Errorf("the snapshot has not ended: %w", ctx.Err())
}

const seatFormat = "seat-%07d"

// reservationID is as long as a UUID.
func reservationID(n int) string { return fmt.Sprintf("%036d", n) }

func (s scenario) seatsOf(cart int) (seats []string) {
	for i := range s.seats {
		seats = append(seats, fmt.Sprintf(seatFormat, cart*s.seats+i))
	}
	return seats
}

// records yields the keys and values that hold the scenario's state in a key-value store. A lock's value is its owner, of 22
// characters. A cart has a key for each seat, and one that lists them.
func (s scenario) records() iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for n := range s.keys {
			if !yield(fmt.Sprintf(seatFormat, n), fmt.Sprintf("owner-%016d", n)) {
				return
			}
		}
		for n := range s.carts {
			id, seats := reservationID(n), s.seatsOf(n)
			for _, seat := range seats {
				if !yield(seat, id) {
					return
				}
			}
			if !yield(id, fmt.Sprint(seats)) {
				return
			}
		}
	}
}
