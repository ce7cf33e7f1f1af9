package locktable_test

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/locktable"
)

// send submits a request in the words of TestSaleDialogues without committing anything, and returns where its response will be.
func (s *saleTable) send(line string) *locktable.Reservation {
	response := new(locktable.Reservation)
	q := parseReservation(strings.Fields(line))
	q.Done = func(v locktable.Reservation, _ error) { *response = v }
	s.SubmitReservation(s.now, q)
	return response
}

// countRecords commits until nothing is proposed, and returns the number of records.
func (s *saleTable) countRecords() (records int) {
	s.recorded = func(*locktable.Record) { records++ }
	s.flush()
	return records
}

func forKeysAndPermits(t *testing.T, test func(t *testing.T, s *saleTable, wanted string)) {
	for _, wanted := range []string{"seat", "row seat", "sem=door"} {
		t.Run(wanted, func(t *testing.T) {
			s := newSaleTable(roomy)
			s.play("op sets door capacity=1", "alice puts "+wanted)
			test(t, s, wanted)
			if err := s.Check(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestHandoffToAParkedRequestTakesOneRecord(t *testing.T) {
	forKeysAndPermits(t, func(t *testing.T, s *saleTable, wanted string) {
		s.play("bob puts queue " + wanted)
		poll := s.send("bob waits park")
		creation := s.send("carol puts queue park " + wanted)
		s.flush()

		s.send("alice deletes")
		if records := s.countRecords(); records != 1 || poll.State != locktable.ReservationHeld {
			t.Errorf("after %d records, the parked poll got %+v", records, *poll)
		}
		s.send("bob deletes")
		if records := s.countRecords(); records != 1 || creation.State != locktable.ReservationHeld {
			t.Errorf("after %d records, the parked creation got %+v", records, *creation)
		}
	})
}

func TestCreationBehindAReleaseSharesItsRecord(t *testing.T) {
	forKeysAndPermits(t, func(t *testing.T, s *saleTable, wanted string) {
		s.send("alice deletes")
		creation := s.send("bob puts queue park " + wanted)
		if records := s.countRecords(); records != 1 || creation.State != locktable.ReservationHeld {
			t.Errorf("after %d records, the creation got %+v", records, *creation)
		}
	})
}

func TestCreationAheadOfAReleaseNeedsNoClaim(t *testing.T) {
	forKeysAndPermits(t, func(t *testing.T, s *saleTable, wanted string) {
		creation := s.send("bob puts queue park " + wanted)
		s.send("alice deletes")
		if records := s.countRecords(); records != 2 || creation.State != locktable.ReservationHeld {
			t.Errorf("after %d records, the creation got %+v", records, *creation)
		}
	})
}

// The release is refused, but the record with the grant that counted on it commits.
func TestHandoffBehindARefusedReleaseKeepsTheCapacity(t *testing.T) {
	limits := roomy
	limits.MaxEntries = 1
	s := newSaleTable(limits)
	s.play("op sets door capacity=1", "alice puts sem=door")
	creation := s.send("bob puts sem=door queue park")
	s.flush()

	s.send("alice deletes")
	release, grant := s.Propose(s.now), s.Propose(s.now)
	s.Refuse(s.now, release.By, release.Seq)
	s.Commit(s.now, grant)
	if v, _ := s.Semaphore(s.now, "door"); v.Held != 1 || v.Waiting != 1 || creation.State != 0 {
		t.Fatalf("got %+v and the response %+v, want bob still waiting", v, *creation)
	}
	s.flush()
	if err := s.Check(); err != nil || creation.State != locktable.ReservationHeld {
		t.Errorf("after the retry, bob got %+v (%v)", *creation, err)
	}
}
