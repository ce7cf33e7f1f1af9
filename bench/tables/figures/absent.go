package main

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/internal/answer"
)

const (
	// At absentCapacity, leases this short keep the hint to 2 s for a million waiters. With the claim time, each is overdue after
	// 3 s. Default terms would only make that take 90 s.
	absentFields   = waitFields + `,"lease_seconds":1,"claim_seconds":1`
	absentCapacity = 50_000 // permits

	doorInterval = 20 * time.Millisecond // between two looks at the semaphore
)

var (
	passOverTime    = &definition{load: "3 nodes, 1,000,000 absent waiters are passed over", figure: "time, s", absolute: true, digits: 1}
	passOverP99     = &definition{load: passOverTime.load, figure: "a lock client's p99, ms", absolute: true, digits: 1}
	purgeTime       = &definition{load: "they are purged", figure: passOverTime.figure, absolute: true, digits: 1}
	purgeP99        = &definition{load: purgeTime.load, figure: passOverP99.figure, absolute: true, digits: 1}
	absentElections = &definition{load: "both", figure: "elections", absolute: true}
)

// absent measures how long after the last arrival all absent waiters are away. It then opens their semaphore and purges it, and fails
// if one of them is granted a permit.
func (c *command) absent(r *report, _ int) error {
	return c.withSale(func(s *sale) error {
		count, err := s.fillAbsent(c.scale.reservations)
		if err != nil {
			return err
		}
		allAway := func(door answer.Semaphore) bool { return door.Away == count }
		if err := s.probeAction(r, "door/pause", allAway, passOverTime, passOverP99); err != nil {
			return err
		}
		if err := s.control(http.MethodPost, "door/resume", ""); err != nil {
			return err
		}
		early, err := s.elections()
		if err != nil {
			return err
		}
		empty := func(door answer.Semaphore) bool { return door.Waiting == 0 }
		if err := s.probeAction(r, "door/purge", empty, purgeTime, purgeP99); err != nil {
			return err
		}
		late, err := s.elections()
		r.add(absentElections, early+late, 0)
		return err
	})
}

// fillAbsent pauses the semaphore, queues at least count waiters, and returns their number.
func (s *sale) fillAbsent(count int) (int, error) {
	paused := s.control(http.MethodPost, "door/pause", "")
	widened := s.control(http.MethodPatch, "door", fmt.Sprintf(`{"capacity":%d}`, absentCapacity))
	if err := errors.Join(paused, widened); err != nil {
		return 0, err
	}
	h := operationsOf(func(fields []byte, n int) []byte {
		return append(appendBuyer(fields, n), `,"op":"create",`+absentFields...)
	})
	if err := s.fillWith(h, count); err != nil {
		return 0, err
	}
	return h.Count * batchSize, nil
}

// probeAction reports how long an action on the semaphore takes to finish, and the p99 of a lock client meanwhile.
func (s *sale) probeAction(r *report, action string, finished func(answer.Semaphore) bool, took, p99 *definition) error {
	began := time.Now()
	millis, err := s.probe(99, func() error {
		if err := s.control(http.MethodPost, action, ""); err != nil {
			return err
		}
		for time.Since(began) < patience {
			time.Sleep(doorInterval)
			door, err := s.leader.Semaphore(http.MethodGet, "door", "")
			switch {
			case err != nil: // an election, which is counted
			case door.Granted > 0:
				return fmt.Errorf("%s: %d absent waiters were granted a permit", action, door.Granted)
			case finished(door):
				return nil
			}
		}
		return fmt.Errorf("%s: %w", action, load.ErrStalled)
	})
	r.add(took, time.Since(began).Seconds(), 0)
	r.add(p99, millis, 0)
	return err
}
