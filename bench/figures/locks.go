package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
)

// lateAtMost is how long a lease may outlast its due time.
const lateAtMost = 5 * time.Second

var (
	locksFailover = &definition{load: "3 durable nodes, 1,000,000 locked keys", figure: leaderKillFigure, absolute: true}
	locksLate     = &definition{load: locksFailover.load, figure: "all leases due at once → last one ended, none early, s", absolute: true, digits: 1}
	locksMemory   = &definition{load: locksFailover.load, figure: queueMemory.figure, absolute: true}
)

// locks holds keys through a snapshot, the replacement of a member and the death of the leader.
func (c *command) locks(r *report, _ int) error {
	options := fleet.Options{Bin: c.server, Durable: true, Env: []string{"MAX_KEYS=1200000"}}
	return withFleetOf(options, func(f *fleet.Fleet, leader *fleet.Node) error {
		s := &sale{Fleet: f}
		due := time.Now().Add(c.scale.lease)
		if err := leader.Lock("stadium/final/seat-%d", c.scale.ballastKeys, due); err != nil {
			return err
		}
		if err := s.replaceFollower(); err != nil {
			return err
		}
		peakBefore, unread := s.peakMiB()
		millis, err := killLeader(f, s.leader)
		if err := errors.Join(unread, err, s.leader.Start()); err != nil {
			return err
		}
		r.add(locksFailover, millis, 0)
		if err := s.awaitExpiry(c.scale.ballastKeys, due); err != nil {
			return err
		}
		r.add(locksLate, time.Since(due).Seconds(), 0)
		peak, err := s.peakMiB()
		r.add(locksMemory, max(peakBefore, peak), 0)
		return err
	})
}

// replaceFollower has an empty member catch up from a snapshot.
func (s *sale) replaceFollower() error {
	if err := s.Compact(); err != nil {
		return err
	}
	if _, err := s.elections(); err != nil {
		return err
	}
	s.follower.Kill()
	return errors.Join(s.follower.Forget(), s.follower.Start(), s.Ready(formTimeout))
}

// awaitExpiry returns when the leader holds no key. It fails unless that many stay held until they are due, and then end in time.
func (s *sale) awaitExpiry(count int, due time.Time) error {
	if _, err := s.elections(); err != nil {
		return err
	}
	if time.Until(due) < lateAtMost {
		return errors.New("the machine is too slow: the leases were due before the faults had ended")
	}
	for {
		held, err := s.leader.Keys()
		late := time.Since(due)
		switch {
		case err != nil:
			return err
		case late < 0 && held < count:
			return fmt.Errorf("%d leases ended %v early", count-held, -late)
		case late > lateAtMost:
			return fmt.Errorf("%d keys are held %v after their leases", held, late)
		case held == 0:
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
}
