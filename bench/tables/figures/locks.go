package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

const (
	// beforeDue is how long before the leases are due the faults must have ended.
	beforeDue = 5 * time.Second
	// expiryPatience only keeps a run from hanging.
	expiryPatience = 2 * time.Minute
)

var (
	locksFailover = &definition{load: "3 durable nodes, 1,000,000 locked keys", figure: leaderKillFigure, absolute: true}
	locksLate     = &definition{load: locksFailover.load, figure: "all leases due at once → last one ended, none early, s", absolute: true, digits: 1}
	locksRenewal  = &definition{load: locksFailover.load, figure: "slowest renewal meanwhile, ms", absolute: true}
	locksMemory   = &definition{load: locksFailover.load, figure: queueMemory.figure, absolute: true}
)

// locks holds keys while members catch up and the leader dies, and then lets them all expire.
func (c *command) locks(r *report, _ int) error {
	options := fleet.Options{Bin: c.server, Durable: true, Env: []string{"MAX_KEYS=1200000"}}
	return withFleetOf(options, func(f *fleet.Fleet, leader *fleet.Node) error {
		s := &sale{Fleet: f}
		due := time.Now().Add(c.scale.lease)
		if err := leader.Lock("stadium/seat-%010d", c.scale.lockedKeys, due); err != nil {
			return err
		}
		peakBefore, err := s.catchUpFollower()
		if err != nil {
			return err
		}
		millis, err := killLeader(f, s.leader)
		if err := errors.Join(err, s.leader.Start(), s.Ready(formTimeout)); err != nil {
			return err
		}
		r.add(locksFailover, millis, 0)
		last, slowest, err := s.expireAmongHolders(c.scale.lockedKeys, due)
		if err != nil {
			return err
		}
		r.add(locksLate, last.Seconds(), 0)
		r.add(locksRenewal, slowest.Seconds()*1000, 0)
		peak, err := s.peakMiB()
		r.add(locksMemory, max(peakBefore, peak), 0)
		return err
	})
}

// catchUpFollower has a member install a snapshot twice: over its old state, and on an empty disk.
// It returns the peak memory of any process so far.
func (s *sale) catchUpFollower() (peak float64, err error) {
	notePeak := func() error {
		now, err := s.peakMiB()
		peak = max(peak, now)
		return err
	}
	if err := s.Compact(); err != nil { // so that the member restarts with all keys
		return 0, err
	}
	if _, err := s.elections(); err != nil {
		return 0, err
	}
	member := s.follower
	for _, whileDown := range []func() error{s.Compact, member.Forget} {
		if err := notePeak(); err != nil {
			return 0, err
		}
		member.Kill()
		if err := errors.Join(whileDown(), member.Start(), s.Ready(formTimeout)); err != nil {
			return 0, err
		}
	}
	_, err = s.elections()
	err = errors.Join(err, notePeak())
	return peak, err
}

// expireAmongHolders waits for count leases to end while other holders renew theirs. It returns how
// long after due the last lease ended, and the slowest renewal.
func (s *sale) expireAmongHolders(count int, due time.Time) (last, slowest time.Duration, err error) {
	if _, err := s.elections(); err != nil {
		return 0, 0, err
	}
	if time.Until(due) < beforeDue {
		return 0, 0, errors.New("the machine is too slow: the leases were due before the faults had ended")
	}
	time.Sleep(time.Until(due) - beforeDue/2)
	live, err := holdKeys(s.leader.Addr, s.Token)
	if err != nil {
		return 0, 0, err
	}
	defer live.close()
	ctx, stop := context.WithCancel(context.Background())
	renewed := make(chan error)
	go func() { renewed <- live.renewUntil(ctx) }() // ends with stop
	last, err = s.awaitExpiry(count, due)
	stop()
	err = errors.Join(err, <-renewed)
	return last, live.slowest, err
}

// awaitExpiry returns how long after due only the live holders' keys were left.
func (s *sale) awaitExpiry(count int, due time.Time) (time.Duration, error) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		keys, err := s.leader.Keys()
		left := keys - liveHolders
		late := time.Since(due)
		switch {
		case err != nil:
			return 0, err
		case late < 0 && left < count:
			return 0, fmt.Errorf("%d leases ended %v early", count-left, -late)
		case left <= 0:
			return late, nil
		case late > expiryPatience:
			return 0, fmt.Errorf("%d keys are held %v after their leases", left, late)
		}
	}
}
