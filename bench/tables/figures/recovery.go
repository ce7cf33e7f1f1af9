package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const recoveryLoad = "3 nodes, 1,000,000 waiting, one disk left"

// rankStride is a prime, so that the sampled buyers have all positions within their batches.
const rankStride = 997

var (
	recoveryTime    = &definition{load: recoveryLoad, figure: "`ticketingd recover --to` → 3 ready members, s", digits: 1, absolute: true}
	recoveryMemory  = &definition{load: recoveryLoad, figure: "peak RSS of the command or a member, MiB", absolute: true}
	recoveryCommand = &definition{load: recoveryLoad, figure: "`ticketingd recover` alone, s", digits: 1, absolute: true}
)

// recovery fills a cluster with waiters, kills it, and recovers from the leader's directory.
func (c *command) recovery(r *report, _ int) error {
	options := fleet.Options{Bin: c.server, CLI: c.cli, Nodes: members, Durable: true, Env: []string{roomFor(c.scale.reservations + batchSize)}}
	return withSaleIn(options, func(s *sale) error {
		if err := s.fill(c.scale.reservations); err != nil {
			return err
		}
		filled, err := s.leader.Semaphore(http.MethodGet, "door", "")
		if err != nil {
			return err
		}
		ranks, err := s.sampleRanks(c.scale.reservations)
		if err != nil {
			return err
		}
		s.Kill()
		source := filepath.Join(s.Dir, "survivor")
		if err := os.Rename(s.leader.DataDir(), source); err != nil {
			return err
		}
		if err := s.StartEmpty(); err != nil {
			return err
		}
		if err := resetOwnPeakRSS(); err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(context.Background(), 4*patience)
		defer cancel()
		began := time.Now()
		recovered, err := s.RecoverTo(ctx, source, s.leader)
		if err != nil {
			return err
		}
		written := time.Since(began)
		if err := s.Ready(patience); err != nil {
			return err
		}
		r.add(recoveryTime, time.Since(began).Seconds(), 0)
		r.add(recoveryCommand, written.Seconds(), 0)
		peak, err := s.peakMiB()
		if err != nil {
			return err
		}
		r.add(recoveryMemory, max(peak, float64(recovered.PeakRSS)/(1<<20)), 0)
		if err := s.expectRanks(c.scale.reservations, ranks); err != nil {
			return err
		}
		return s.expectWaiting(filled.Waiting)
	})
}

// sampleRanks returns how many wait ahead of every rankStride-th of the buyers.
func (s *sale) sampleRanks(buyers int) (ranks []int, _ error) {
	client, err := reservation.New(s.leader.HTTP, reservation.Options{Token: s.Token, RetryFor: patience})
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for n := 0; n < buyers; n += rankStride {
		waiter, err := client.Get(context.Background(), path.Base(buyerPath(n)))
		if err != nil {
			return nil, err
		}
		ranks = append(ranks, waiter.Status().Ahead)
	}
	return ranks, nil
}

func (s *sale) expectRanks(buyers int, want []int) error {
	got, err := s.sampleRanks(buyers)
	if err == nil && (!slices.Equal(got, want) || slices.Max(got) <= 0) {
		return fmt.Errorf("the waiters had the ranks %v, and now have %v", want, got)
	}
	return err
}

// resetOwnPeakRSS keeps earlier loads out of a command's peak RSS, which Linux starts at its parent's.
func resetOwnPeakRSS() error {
	debug.FreeOSMemory()
	return os.WriteFile("/proc/self/clear_refs", []byte("5"), 0) // see proc_pid_clear_refs(5)
}

// expectWaiting checks that every member has that many waiters.
func (s *sale) expectWaiting(count int) error {
	for _, n := range s.Members {
		door, err := n.Semaphore(http.MethodGet, "door", "")
		if err != nil {
			return err
		}
		if door.Waiting != count {
			return fmt.Errorf("slot %d has %d of %d waiters", n.Slot, door.Waiting, count)
		}
	}
	return nil
}
