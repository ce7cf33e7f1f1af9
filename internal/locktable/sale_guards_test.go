package locktable_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestAbandonedPutCreatesNothing(t *testing.T) {
	s := newSaleTable(roomy)
	q := parseReservation(strings.Fields("alice puts seat"))
	q.Abandoned = func() bool { return true }
	if _, err := s.request(q); !errors.Is(err, locktable.ErrNoReservation) {
		t.Errorf("got %v, want ErrNoReservation", err)
	}
	if state := s.LookupKey("seat"); state != locktable.Free {
		t.Errorf("the seat is in state %v, want it free", state)
	}
}

// The delete is refused, the reservation expires, and a concurrent put creates its successor in the record that the delete waits for.
func TestRetriedDeleteSparesTheSuccessor(t *testing.T) {
	limits := roomy
	limits.MaxEntries = 2
	s := newSaleTable(limits)
	s.play("alice puts a1", "bob puts a2")
	for _, line := range []string{"alice puts a1", "carol puts a3", "alice deletes"} {
		q := parseReservation(strings.Fields(line))
		q.Done = func(locktable.Reservation, error) {}
		s.SubmitReservation(s.now, q)
	}
	r := s.Propose(s.now)
	s.Refuse(s.now, r.By, r.Seq)
	s.advance(time.Minute)
	if state := s.LookupKey("a1"); state != locktable.Held {
		t.Errorf("the successor's key is in state %v, want it held", state)
	}
}

// The log lacks the release that made room for the second permit.
func TestReplicaEnforcesCapacity(t *testing.T) {
	leader, replica := newSaleTable(roomy), newSaleTable(roomy)
	replica.Lose(0)
	replicate := func(r *locktable.Record) { commit(t, replica.Table, locktable.AppendRecord(nil, r)) }
	leader.recorded = replicate
	leader.play("op sets door capacity=1", "alice puts sem=door")
	leader.recorded = func(*locktable.Record) {}
	leader.play("alice deletes")
	leader.recorded = replicate
	leader.play("bob puts sem=door")
	if v, _ := replica.Semaphore(0, "door"); v.Held != 1 {
		t.Errorf("%d permits are held, want 1", v.Held)
	}
}
