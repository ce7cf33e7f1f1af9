package server

import (
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/store"
)

const (
	// graceReview is how often the stored grace period is compared with the leases that still run. The longest lease granted
	// since the last review stays covered, so steady traffic never waits for the disk.
	graceReview = 5 * time.Second
	// graceSlack is the smallest reduction worth a write, as a divisor of the stored period.
	graceSlack = 16
	// shardsPerTurn bounds how long a review holds the table.
	shardsPerTurn = 8
)

// chooseGrace returns the grace period of a standalone node's start, given what remains of the one in its data directory.
func (s *Server) chooseGrace(remaining time.Duration) time.Duration {
	if !s.settings.GraceSet {
		return remaining
	}
	if s.settings.Grace < remaining {
		s.log.Warn("GRACE shortens the grace period; leases from before the restart may still be running",
			"grace", s.settings.Grace, "left", remaining.Round(time.Millisecond))
	}
	return s.settings.Grace
}

// storeGrace returns this start's grace period, once the token file covers it: a restart without GRACE must wait for the rest.
func (s *Server) storeGrace(file *store.TokenFile) (time.Duration, error) {
	grace := s.chooseGrace(file.Grace())
	if !s.settings.GraceSet {
		return grace, nil
	}
	return grace, file.Longest(grace)
}

// reviewGrace lowers the stored grace period to the longest time that a lease may still run. It runs on the writer
// goroutine, and gives up as soon as interrupted returns true.
func (k *kept) reviewGrace(interrupted func() bool) error {
	d, stored := k.decider, *k.stored.Load()
	worthwhile := stored.lease - stored.lease/graceSlack
	need, holders := stored.lease, false
	k.withTurn(func() {
		if d.table.Leading() && len(k.waiting) == 0 {
			// Leases of an earlier start may run until this start's grace period ends.
			need = max(k.recent, d.table.GraceLeft(d.now()))
			holders = d.table.Counts().Held > 0
			k.forgetRecent()
		}
	})
	for first := 0; holders && first < locktable.Shards; first += shardsPerTurn {
		if need >= worthwhile || interrupted() {
			return nil
		}
		scanned := k.withTurn(func() { need = max(need, d.longestLeaseLeft(first)) })
		if !scanned {
			return nil
		}
	}
	lowered := false
	k.withTurn(func() {
		// recent covers grants and renewals that the scan missed. Memory is lowered before the disk, so a longer lease
		// waits for a write that follows this one.
		stored.lease = max(need, k.recent)
		lowered = stored.lease < worthwhile && len(k.waiting) == 0
		if lowered {
			k.stored.Store(&stored)
			k.known = stored
			k.asked.lease = stored.lease
			k.allow()
		}
	})
	if !lowered {
		return nil
	}
	return k.shortenIfRoom(stored.lease)
}

// forgetRecent is called with the turn.
func (k *kept) forgetRecent() {
	k.recent = 0
	k.allow()
}

// withTurn runs f with the turn, also after the decider has stopped, and reports whether f ran.
func (k *kept) withTurn(f func()) bool {
	if !k.stopped.Load() {
		return k.decider.call(f)
	}
	k.decider.turn.Lock()
	defer k.decider.turn.Unlock()
	f()
	return true
}

// longestLeaseLeft scans shardsPerTurn shards of the table, starting at first.
func (d *decider) longestLeaseLeft(first int) (left time.Duration) {
	now := d.now()
	for shard := first; shard < first+shardsPerTurn; shard++ {
		d.table.View(now, shard, func(key *locktable.KeyView) { left = max(left, key.LeaseLeft) })
	}
	return left
}
