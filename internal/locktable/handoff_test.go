package locktable_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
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

// hotKey is a table on which alice holds a seat, and bob and carol wait for it.
func hotKey() (s *saleTable, bob *locktable.Reservation) {
	s = newSaleTable(roomy)
	s.play("alice puts seat")
	bob = s.send("bob puts queue park seat")
	s.send("carol puts queue park seat")
	s.flush()
	return s, bob
}

func TestAPatientCreationSharesTheRecordOfTheNextHandoff(t *testing.T) {
	s, bob := hotKey()
	dave := s.send("dave puts queue patient seat")
	if s.Propose(s.now) != nil || dave.State != 0 {
		t.Fatalf("the creation was proposed alone, or answered before its commit: %+v", *dave)
	}
	s.send("alice deletes")
	if records := s.countRecords(); records != 1 || bob.State != locktable.ReservationHeld || dave.State != locktable.ReservationWaiting {
		t.Errorf("after %d records, bob got %+v and dave %+v", records, *bob, *dave)
	}
}

func TestAPatientCreationCommitsByItsDeadline(t *testing.T) {
	s, _ := hotKey()
	began := s.now
	s.send("dave puts queue patient seat")
	s.now += 4 * time.Millisecond
	erin := s.send("erin puts queue patient seat") // must not extend the delay
	due, ok := s.Deadline()
	if !ok || due != began+5*time.Millisecond || s.Propose(due-1) != nil {
		t.Fatalf("the deadline is %v after the first creation, or the record came earlier", due-began)
	}
	s.now = due
	if records := s.countRecords(); records != 1 || erin.State != locktable.ReservationWaiting || erin.Ahead != 3 {
		t.Errorf("after %d records, erin got %+v", records, *erin)
	}
}

func TestNothingUrgentLingers(t *testing.T) {
	for name, act := range map[string]func(s *saleTable){ // order does not matter: each has its own table
		"a free key":     func(s *saleTable) { s.send("dave puts queue patient other") },
		"a plain put":    func(s *saleTable) { s.send("dave puts queue seat") },
		"a short queue":  func(s *saleTable) { s.play("carol deletes"); s.send("dave puts queue patient seat") },
		"a read":         func(s *saleTable) { s.send("dave puts queue patient seat"); s.send("alice gets") },
		"a shutdown":     func(s *saleTable) { s.send("dave puts queue patient seat"); s.Stop(s.now) },
		"a single node":  func(s *saleTable) { s.CommitsAtOnce(true); s.send("dave puts queue patient seat") },
		"a lock request": func(s *saleTable) { s.send("dave puts queue patient seat"); acquireOther(s) },
	} {
		s, _ := hotKey()
		act(s)
		if s.Propose(s.now) == nil {
			t.Errorf("%s: nothing was proposed", name)
		}
	}
}

// hotSemaphore is a table on which alice and bob hold both permits, and carol and dave wait.
func hotSemaphore() *saleTable {
	s := newSaleTable(roomy)
	s.play("op sets door capacity=2", "alice puts sem=door", "bob puts sem=door")
	s.send("carol puts queue park sem=door")
	s.send("dave puts queue park sem=door")
	s.flush()
	return s
}

// In each order, a buyer queues, and a millisecond later the oldest holder releases its permit.
func TestAnOrderUnderAPermitTakesOneRecord(t *testing.T) {
	const permits, waiters, orders = 4, 16, 100
	s := newSaleTable(roomy)
	s.play(fmt.Sprint("op sets door capacity=", permits))
	var responses []*locktable.Reservation
	arrive := func() {
		responses = append(responses, s.send(buyerID(len(responses))+" puts queue park patient sem=door"))
	}
	for range permits + waiters {
		arrive()
	}
	s.flush()
	records := 0
	s.recorded = func(*locktable.Record) { records++ }
	for i := range orders {
		arrive()
		s.run(time.Millisecond)
		s.send(buyerID(i) + " deletes")
		s.flush()
		if next := responses[i+permits]; next.State != locktable.ReservationHeld {
			t.Fatalf("after release %d, the next buyer has %+v", i, *next)
		}
	}
	if records != orders {
		t.Errorf("%d orders took %d records", orders, records)
	}
}

func TestNothingUrgentLingersAtASemaphore(t *testing.T) {
	const patient = "erin puts queue patient sem=door"
	for name, c := range map[string]struct{ committed, inFlight, sent []string }{
		"a gate's buyer":          {sent: []string{"frank puts queue sem=door"}},
		"a buyer behind it":       {sent: []string{patient, "frank puts queue sem=door"}},
		"a key behind it":         {sent: []string{patient, "frank puts queue patient seat"}},
		"a renewal behind it":     {sent: []string{patient, "alice renews"}},
		"a lone caller":           {committed: []string{"op sets stock capacity=1"}, sent: []string{"erin puts queue patient sem=stock"}},
		"a short queue":           {committed: []string{"dave deletes"}, sent: []string{patient}},
		"a queue that is granted": {inFlight: []string{"alice deletes"}, sent: []string{patient}},
	} {
		s := hotSemaphore()
		s.play(c.committed...)
		for _, line := range c.inFlight {
			s.send(line)
			s.Propose(s.now)
		}
		for _, line := range c.sent {
			s.send(line)
		}
		if s.Propose(s.now) == nil {
			t.Errorf("%s: nothing was proposed", name)
		}
	}
}

func acquireOther(s *saleTable) {
	s.Acquire(s.now, &locktable.Acquire{Session: session(0, 0, 1), ID: 1, Keys: keySet("other"), Lease: time.Second})
}
