package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
)

const (
	// lateAtMost is how long a lease may outlast its due time.
	lateAtMost = 5 * time.Second
	// The leases of a wave are due together, and those of the next only after lateAtMost. So the count of keys tells of each lease.
	waves     = 4
	waveEvery = lateAtMost + time.Second
)

var (
	locksFailover = &definition{load: "3 durable nodes, 1,000,000 locked keys", figure: leaderKillFigure, absolute: true}
	locksLate     = &definition{load: locksFailover.load, figure: "250,000 leases due at once → last one ended, none early, s", absolute: true, digits: 1}
	locksMemory   = &definition{load: locksFailover.load, figure: queueMemory.figure, absolute: true}
)

// locks holds keys through a snapshot, the replacement of a member and the death of the leader.
func (c *command) locks(r *report, _ int) error {
	options := fleet.Options{Bin: c.server, Durable: true, Env: []string{"MAX_KEYS=1200000"}}
	return withFleetOf(options, func(f *fleet.Fleet, leader *fleet.Node) error {
		s := &sale{Fleet: f}
		due := time.Now().Add(c.scale.lease)
		size := c.scale.ballastKeys / waves
		for wave := range waves {
			if err := leader.Lock(fmt.Sprint("stadium/", wave, "/seat-%d"), size, due.Add(time.Duration(wave)*waveEvery)); err != nil {
				return err
			}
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
		latest, err := s.awaitExpiry(size, due)
		if err != nil {
			return err
		}
		r.add(locksLate, latest.Seconds(), 0)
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

// awaitExpiry follows the waves, which have that size, and returns the longest time by which one outlasted its leases.
func (s *sale) awaitExpiry(size int, due time.Time) (latest time.Duration, err error) {
	if _, err := s.elections(); err != nil {
		return 0, err
	}
	if time.Until(due) < lateAtMost {
		return 0, errors.New("the machine is too slow: the leases were due before the faults had ended")
	}
	for left := waves * size; left > 0; time.Sleep(50 * time.Millisecond) {
		held, err := s.leader.Keys()
		late := time.Since(due)
		switch {
		case err != nil:
			return 0, err
		case late < 0 && held < left:
			return 0, fmt.Errorf("%d leases ended %v early", left-held, -late)
		case late > lateAtMost:
			return 0, fmt.Errorf("%d keys are held %v after their leases", held-left+size, late)
		case held <= left-size:
			latest = max(latest, late)
			left -= size
			due = due.Add(waveEvery)
		}
	}
	return latest, nil
}
