package locktable_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

const patience = time.Second

// stallTable is a leader whose log can stall, in virtual time.
type stallTable struct {
	*saleTable
	inFlight []*locktable.Record
	replies  map[uint64]timedReply // the latest, by ID
}

type timedReply struct {
	locktable.Reply
	at time.Duration
}

func newStallTable(grace time.Duration) *stallTable {
	limits := roomy
	limits.CommitPatience = patience
	s := &stallTable{saleTable: &saleTable{epoch: 1, recorded: func(*locktable.Record) {}}, replies: map[uint64]timedReply{}}
	s.Table = locktable.New(limits, 1, sinkFunc(func(r *locktable.Reply) { s.replies[r.ID] = timedReply{*r, s.now} }))
	s.SetWitness(s.saleTable)
	s.Commit(0, s.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{Grace: grace}))
	s.run(time.Second)
	return s
}

// stall advances from deadline to deadline, and commits nothing.
func (s *stallTable) stall(d time.Duration) {
	end := s.now + d
	for steps := 0; ; steps++ {
		must(steps < 10_000, "the table spins at %v", s.now)
		s.Tick(s.now)
		for r := s.Propose(s.now); r != nil; r = s.Propose(s.now) {
			s.inFlight = append(s.inFlight, r)
		}
		if s.now == end {
			return
		}
		at, _ := s.Deadline()
		s.now = max(min(at, end), s.now)
	}
}

// thaw commits the records in flight.
func (s *stallTable) thaw() {
	for _, r := range s.inFlight {
		s.Commit(s.now, r)
	}
	s.inFlight = nil
}

func (s *stallTable) outage(d time.Duration) {
	s.stall(d)
	s.thaw()
	s.advance(0)
}

// acquire asks for the key "seat", with a lease of 10 s.
func (s *stallTable) acquire(id uint64, wait time.Duration, flags locktable.Flags) {
	s.Acquire(s.now, &locktable.Acquire{Session: session(0, 0, 1), ID: id, Keys: keySet("seat"), Wait: wait, Lease: 10 * time.Second, Flags: flags})
}

func (s *stallTable) state(id string) string {
	v := s.FindReservations(s.now, id)[0]
	switch {
	case v.Ended != 0:
		return v.Ended.String()
	case v.Away:
		return "away"
	}
	return []string{"waiting", "offered", "held"}[v.State-1]
}

// Each timer has 10 to 11 s left when the log stalls.
func TestAStallPausesTheTimersOfReservations(t *testing.T) {
	for _, c := range []struct{ script, before, after string }{
		{"op sets door capacity=0; b puts sem=door queue idle=10s", "waiting", "idle"},
		{"op sets door capacity=0; b puts sem=door queue claim=9s", "waiting", "away"},
		{"a puts seat; b puts seat queue claim=9s; a deletes", "offered", "missed"},
		{"b puts seat lease=10s", "held", "expired"},
		{"b puts seat lease=1s; b renews lease=10s", "held", "expired"},
	} {
		t.Run(c.after, func(t *testing.T) {
			s := newStallTable(0)
			s.play("earlier puts other lease=5s")
			s.outage(time.Minute) // so that the two clocks differ from the start
			s.run(time.Minute)
			s.play(strings.Split(c.script, "; ")...)
			s.outage(10 * time.Minute)
			s.run(7 * time.Second)
			if got := s.state("b"); got != c.before {
				t.Errorf("7 s after the stall: %s, want %s", got, c.before)
			}
			s.run(4 * time.Second)
			if got := s.state("b"); got != c.after {
				t.Errorf("11 s after the stall: %s, want %s", got, c.after)
			}
		})
	}
}

func TestAStallIsNoGapBetweenPolls(t *testing.T) {
	s := newStallTable(0)
	s.play("op sets door capacity=0", "a puts sem=door queue", "b puts sem=door queue")
	s.outage(10 * time.Minute)
	s.play("a waits", "b waits", "b waits", "op sets door capacity=1")
	if got := s.state("a"); got != "offered" {
		t.Errorf("the first waiter is %s", got)
	}
}

func TestStallsAndFailoversTakeAtMostThePatienceFromALease(t *testing.T) {
	first := seedOf(t)
	for seed := first; seed < first+uint64(*traces); seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
		s := newStallTable(0)
		s.play("cart puts other")
		s.stall(upTo(3 * time.Second))
		s.acquire(1, time.Hour, 0)
		s.acquire(2, time.Hour, 0)
		s.outage(upTo(30 * time.Second))
		for s.replies[2].Kind != locktable.Granted {
			must(s.now < time.Hour, "seed %d: the lease never expires", seed)
			switch random.IntN(4) {
			case 0:
				s.lead()
				s.acquire(2, time.Hour, 0)
			case 1:
				s.outage(upTo(2 * time.Second))
			default:
				s.run(upTo(5 * time.Second))
			}
		}
		if held := s.replies[2].at - s.replies[1].at; held < 10*time.Second-patience {
			t.Fatalf("seed %d: a lease of 10 s ended %v after its reply", seed, held)
		}
	}
}

func TestLeasesExpireOnASlowDisk(t *testing.T) {
	for commit, within := range map[time.Duration]time.Duration{patience: 12 * time.Second, 3 * patience: 36 * time.Second} {
		s := newStallTable(0)
		s.acquire(1, time.Hour, 0)
		s.acquire(2, time.Hour, 0)
		for range 20 {
			s.stall(commit)
			s.thaw()
		}
		if held := s.replies[2].at - s.replies[1].at; held < 10*time.Second || held > within {
			t.Errorf("with %v per commit, a lease of 10 s lasted %v", commit, held)
		}
	}
}

func TestWhatClientsMeasureIncludesAStall(t *testing.T) {
	s := newStallTable(0)
	sent := s.now
	s.acquire(1, 0, 0)
	s.acquire(2, 5*time.Second, 0)
	s.acquire(3, time.Hour, locktable.Idempotent|locktable.Placed|locktable.Timed)
	s.outage(time.Minute)
	s.run(11 * time.Second)
	if r := s.replies[2]; r.Kind != locktable.TimedOut || r.at != sent+5*time.Second {
		t.Errorf("a wait of 5 s got the reply %v after %v", r.Kind, r.at-sent)
	}
	// A client that is told too low an age takes its new lease for expired.
	r := s.replies[3]
	if r.Kind != locktable.Granted || r.Age.Round(time.Second) != 70*time.Second {
		t.Errorf("after %v, the reply is %v with an age of %v", r.at-sent, r.Kind, r.Age)
	}
	if audited := time.Duration(s.grants[1].Micros) * time.Microsecond; audited != r.at {
		t.Errorf("a grant at %v is audited at %v", r.at, audited)
	}
}

func TestAStallDoesNotPostponeTheOpening(t *testing.T) {
	s := newStallTable(0)
	s.play("op sets door capacity=1 open-at=40s", "b puts sem=door queue")
	s.outage(30 * time.Second)
	s.run(10 * time.Second)
	if len(s.grants) != 1 || s.grants[0].Micros != 40e6 {
		t.Errorf("got %+v, want one offer at 40 s", s.grants)
	}
}

func TestNoBurstFollowsAStall(t *testing.T) {
	s := newStallTable(0)
	s.play("op sets door capacity=100 rate=1")
	s.crowd(0, 50)
	before := len(s.grants)
	s.outage(time.Minute)
	s.run(5*time.Second - time.Millisecond)
	if got := len(s.grants) - before; got != 5 {
		t.Errorf("%d permits in 5 s at 1/s", got)
	}
}

// If the leader counted the stall, its successor would begin the rest of the period again.
func TestAStallPausesTheGracePeriod(t *testing.T) {
	s := newStallTable(10 * time.Second)
	s.acquire(1, time.Hour, locktable.Idempotent|locktable.Placed)
	s.outage(time.Minute)
	left := s.GraceLeft(s.now)
	end := s.now + left
	s.run(10 * time.Second)
	if r := s.replies[1]; left < 7*time.Second || r.Kind != locktable.Granted || r.at != end {
		t.Errorf("%v were left, until %v; the reply is %v at %v", left, end, r.Kind, r.at)
	}
	ended := s.GraceLeft(0) // which the server announces to every client whenever it changes
	s.outage(time.Minute)
	if got := s.GraceLeft(0); got != ended {
		t.Errorf("a later stall moved the end from %v to %v", ended, got)
	}
	s.lead()
	if left := s.GraceLeft(s.now); left != 0 {
		t.Errorf("the successor has %v left", left)
	}
}

func TestClaimsDoNotPileUpInAStall(t *testing.T) {
	const buyers = 200
	s := newStallTable(0)
	s.play("op sets door capacity=1000 rate=10")
	s.crowd(0, buyers)
	_, err := s.ReportLoad(s.now, "door", &locktable.LoadReport{Blind: true})
	must(err == nil, "%v", err)
	s.run(25 * time.Second)
	entered := map[int]bool{}
	pollAll := func() {
		for i := range buyers {
			q := parseReservation([]string{buyerID(i), "waits"})
			q.Done = func(v locktable.Reservation, _ error) {
				if v.State == locktable.ReservationHeld {
					entered[i] = true
				}
			}
			s.SubmitReservation(s.now, q)
		}
	}
	for range 20 {
		pollAll()
		s.stall(time.Second)
	}
	s.outage(0)
	if len(entered) > 40 {
		t.Errorf("%d buyers enter at the thaw, at 10/s", len(entered))
	}
	for range 25 {
		pollAll()
		s.run(time.Second)
	}
	if len(entered) != buyers {
		t.Errorf("%d of %d buyers have entered", len(entered), buyers)
	}
}
