package locktable_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// recoveredTable finishes a recovery, and returns a follower that has installed the result.
func recoveredTable(rec *locktable.Recovery) (*locktable.Table, locktable.RecoveredState) {
	state := rec.Finish()
	var snapshot bytes.Buffer
	table := locktable.New(roomy, 1, sinkFunc(quiet))
	must(rec.WriteSnapshot(&snapshot) == nil, "cannot write the snapshot")
	must(snapshot.Bytes()[0] == state.Format, "format %d, announced as %d", snapshot.Bytes()[0], state.Format)
	must(table.Restore(0, snapshot.Bytes()) == nil, "cannot read the recovered state")
	err := table.Check()
	must(err == nil, "the recovered state: %v", err)
	return table, state
}

// checkRecovery recovers from the log of n, with its uncommitted end.
func checkRecovery(n *saleNode) {
	rec, before := locktable.NewRecovery(), real{Table: locktable.New(locktable.Limits{}, 1, sinkFunc(quiet))}
	for _, entry := range n.log {
		if entry.p != nil {
			before.Commit(0, *entry.p)
			must(rec.Replay(entry.p.bytes) == nil, "cannot replay %v", entry.p)
		}
	}
	finishAndCompare(rec, before.Table)
}

// finishAndCompare is recoveredTable, and compares the result with a table that has applied the same log.
func finishAndCompare(rec *locktable.Recovery, before *locktable.Table) *locktable.Table {
	after, state := recoveredTable(rec)
	must(after.NextToken() == before.NextToken() && state.HighestToken == before.NextToken()-1, "the tokens have changed")
	must(after.Counts().Held == 0 && !after.Started(), "a holder or a leader has survived")

	kept := after.Reservations()
	must(len(kept) == state.Waiters, "%d reservations, reported as %d", len(kept), state.Waiters)
	for _, r := range before.Reservations() {
		if len(kept) == 0 || kept[0].Serial != r.Serial {
			must(r.State == locktable.ReservationHeld, "lost the waiter %+v", r)
			continue
		}
		r.State, r.Token = locktable.ReservationWaiting, 0
		must(fmt.Sprint(kept[0]) == fmt.Sprint(r), "recovered %+v, want %+v", kept[0], r)
		kept = kept[1:]
	}
	must(len(kept) == 0, "invented %+v", kept)
	return after
}

// lostSale is a leader whose log goes to a Recovery.
type lostSale struct {
	*saleTable
	recovery *locktable.Recovery
}

func newLostSale() *lostSale {
	s := &lostSale{saleTable: newSaleTable(roomy), recovery: locktable.NewRecovery()}
	s.SetWallClock(0, 1000*time.Hour)
	must(s.recovery.Restore(bytes.NewReader(s.Snapshot(nil))) == nil, "cannot restore")
	s.recorded = func(r *locktable.Record) {
		must(s.recovery.Replay(locktable.AppendRecord(nil, r)) == nil, "cannot replay")
	}
	return s
}

// successor returns the leader of the new cluster, which began with that grace period.
func (s *lostSale) successor(grace time.Duration) (*saleTable, locktable.RecoveredState) {
	table, state := recoveredTable(s.recovery)
	next := &saleTable{Table: table, recorded: func(*locktable.Record) {}}
	next.SetWallClock(0, 2000*time.Hour)
	next.Commit(0, next.Begin(0, locktable.Proposer{Stint: 99}, locktable.StartTerms{FirstToken: 1000, Grace: grace}))
	return next, state
}

func waitingIDs(s *saleTable) (ids []string) {
	all := s.Reservations()
	slices.SortFunc(all, func(a, b locktable.StoredReservation) int { return cmp.Compare(a.Rank, b.Rank) })
	for _, r := range all {
		if r.State == locktable.ReservationWaiting {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

func TestRecoveryReturnsOffersAndTheLastAdmissions(t *testing.T) {
	const terms = " sem=door queue lease=10m claim=1m"
	s := newLostSale()
	s.play("op sets door capacity=1", "early puts"+terms, "cart puts seat lease=10m")
	s.play("slow puts"+terms, "offered puts"+terms, "last puts"+terms, "op sets door capacity=3")
	s.run(6 * time.Second)
	s.play("slow waits", "vip puts"+terms, "vip is-promoted") // claims an offer from before the last five seconds
	s.run(3 * time.Second)

	next, state := s.successor(time.Minute)
	if got, want := waitingIDs(next), strings.Fields("vip slow offered last"); !slices.Equal(got, want) {
		t.Errorf("the queue is %q, want %q", got, want)
	}
	if state.Returned != 2 || state.Dropped != 2 || state.Paused != 1 {
		t.Errorf("reported %+v, want 2 returned, 2 dropped and 1 paused", state)
	}
	for _, id := range []string{"early", "cart"} {
		if r, err := next.request(parseReservation([]string{id, "gets"})); !errors.Is(err, locktable.ErrNoReservation) || r.Ended != 0 {
			t.Errorf("%s: %+v, %v; want it gone without an ending", id, r, err)
		}
	}

	next.play("op resumes door")
	next.run(59 * time.Second)
	if held := next.Counts().Held; held != 0 {
		t.Errorf("%d grants in the grace period", held)
	}
	next.run(2 * time.Second)
	if r, err := next.request(parseReservation([]string{"vip", "waits"})); err != nil || r.Token != 1000 {
		t.Errorf("the first admission: %+v, %v", r, err)
	}
}

func TestRecoveryPausesAllButClosedSemaphores(t *testing.T) {
	s := newLostSale()
	s.play("op sets open capacity=1", "op sets later capacity=1 open-at=3000h", "op sets closed capacity=1", "op closes closed reason=sold-out")
	next, _ := s.successor(0)
	want := map[string]locktable.SemaphoreState{
		"open": locktable.SemaphorePaused, "later": locktable.SemaphorePaused, "closed": locktable.SemaphoreClosed,
	}
	for name, state := range want {
		if v, _ := next.Semaphore(0, name); v.State != state {
			t.Errorf("%s is %v, want %v", name, v.State, state)
		}
	}
}

func TestRecoveryPurgesNoBuyerWhomThePurgeSpared(t *testing.T) {
	s := newLostSale()
	s.play("op sets door capacity=1", "inside puts sem=door queue lease=10m", "op purges door")
	next, _ := s.successor(0)
	next.run(time.Second)
	if r, err := next.request(parseReservation([]string{"inside", "gets"})); err == nil || r.Ended != 0 {
		t.Errorf("got %+v, %v; want it gone without an ending", r, err)
	}
}
