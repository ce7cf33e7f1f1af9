package locktable

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"time"
)

// These tests count the work of a step. Each crowd is several times the bound that it tests, so a linear step fails.

// stepTable is a leading table whose records commit only in drain.
type stepTable struct {
	*Table
	t     *testing.T
	now   time.Duration
	epoch uint64
}

func newStepTable(t *testing.T) *stepTable {
	s := &stepTable{t: t, now: time.Second}
	s.Table = New(Limits{MaxKeys: 99, MaxWaiters: 9, MaxTotalWaiters: 9, MaxRecords: 8, MaxEntries: 256}, 1, s)
	s.lead()
	return s
}

// newRoomyTable is newStepTable with limits that no test reaches.
func newRoomyTable(t *testing.T) *stepTable {
	const many = 1 << 20
	s := &stepTable{t: t, now: time.Second}
	s.Table = New(Limits{MaxKeys: many, MaxWaiters: many, MaxTotalWaiters: many, MaxRecords: 8, MaxEntries: 256}, 1, s)
	s.lead()
	return s
}

func (*stepTable) Reply(*Reply) {}

func (s *stepTable) lead() {
	s.epoch++
	s.Commit(s.now, s.Begin(s.now, Proposer{Stint: s.epoch}, StartTerms{}))
}

// drain commits until nothing is proposed, which is one step of a standalone node, and returns the number of entries.
func (s *stepTable) drain() (entries int) {
	for r := s.Propose(s.now); r != nil; r = s.Propose(s.now) {
		entries += len(r.Entries)
		s.Commit(s.now, r)
	}
	return entries
}

// roundTrip proposes as many records as may be in flight, and then commits them.
func (s *stepTable) roundTrip() {
	var inFlight []*Record
	for r := s.Propose(s.now); r != nil; r = s.Propose(s.now) {
		inFlight = append(inFlight, r)
	}
	for _, r := range inFlight {
		s.Commit(s.now, r)
	}
}

// lock acquires a key, or joins its queue.
func (s *stepTable) lock(key string, lease time.Duration) {
	s.Acquire(s.now, &Acquire{Session: 1, ID: 1, Keys: append(KeySet{byte(len(key))}, key...), Wait: time.Hour, Lease: lease})
	s.drain()
}

// finishWork ticks for as long as Deadline asks for it, and fails the test if a step commits more than 2,048 entries.
func (s *stepTable) finishWork() {
	s.t.Helper()
	for at, ok := s.now, true; ok && at <= s.now; at, ok = s.Deadline() {
		s.Tick(s.now)
		if entries := s.drain(); entries > 2048 {
			s.t.Fatalf("one step committed %d entries", entries)
		}
	}
	if err := s.Check(); err != nil {
		s.t.Fatal(err)
	}
}

// backlog ticks without committing, as a leader whose followers are slow, and returns how many records then wait.
func (s *stepTable) backlog() int {
	for range 1000 {
		s.Tick(s.now)
	}
	if at, _ := s.Deadline(); at <= s.now && s.stamp == s.now {
		s.t.Error("the leader spins while it waits for the log")
	}
	return len(s.batch)
}

func (s *stepTable) submit(q *SemaphoreRequest) (result *error) {
	result = new(errors.New("no response"))
	q.Done = func(_ SemaphoreView, err error) { *result = err }
	s.SubmitSemaphore(s.now, q)
	return result
}

func (s *stepTable) set(name string, capacity int, openAt time.Duration) error {
	result := s.submit(&SemaphoreRequest{Op: SetSemaphore, Name: name, Capacity: &capacity, OpenAt: new(time.UnixMicro(openAt.Microseconds()))})
	s.drain()
	return *result
}

func (s *stepTable) request(op ReservationOp, id int, terms Terms) (v Reservation) {
	terms.Queue, terms.Lease, terms.Idle, terms.Claim = true, time.Minute, 5*time.Minute, 30*time.Second
	s.SubmitReservation(s.now, &ReservationRequest{Op: op, ID: fmt.Sprint(id), Terms: terms, Done: func(got Reservation, _ error) { v = got }})
	s.drain()
	return v
}

func (s *stepTable) crowd(waiters int, semaphore string) {
	for id := range waiters {
		s.request(PutReservation, id, Terms{Semaphore: semaphore})
	}
}

func (s *stepTable) cart(id int, key string) {
	s.request(PutReservation, id, Terms{Keys: append(KeySet{byte(len(key))}, key...)})
}

func TestLongQueueIsServedInSteps(t *testing.T) {
	const waiters, capacity = 12_000, 6_000
	s := newStepTable(t)
	s.set("door", 0, 0)
	s.crowd(waiters, "door")
	s.set("door", capacity, 0)
	if offered := s.ReservationCounts().Offered; offered > ownEntriesPerTick {
		t.Errorf("raising the capacity made %d offers in one step", offered)
	}
	s.finishWork()
	if offered := s.ReservationCounts().Offered; offered != capacity {
		t.Errorf("%d offers were made, want %d", offered, capacity)
	}
	s.now += 5 * time.Minute
	s.finishWork()
	if c := s.ReservationCounts(); c.IdledOut < waiters-capacity {
		t.Errorf("idle waiters are left at a free semaphore: %+v", c)
	}
}

func TestSimultaneousOpeningsLeaveRoomInTheLog(t *testing.T) {
	const semaphores, waiters = 200, 20_000
	s := newStepTable(t)
	for i := range semaphores {
		s.set(fmt.Sprint("door-", i), waiters, time.Minute)
	}
	for id := range waiters {
		s.request(PutReservation, id, Terms{Semaphore: fmt.Sprint("door-", id%semaphores)})
	}
	s.now = time.Minute
	s.Tick(s.now)
	s.drain()
	if records := s.backlog(); records > 17 {
		t.Errorf("a request would wait behind %d records", records)
	}
	s.drain()
	s.finishWork()
	if offered := s.ReservationCounts().Offered; offered != waiters {
		t.Errorf("%d offers were made, want %d", offered, waiters)
	}
}

func TestLeaderChangeVisitsFewGrants(t *testing.T) {
	const carts = 16 * inheritMost
	s := newStepTable(t)
	for id := range carts {
		s.cart(id, fmt.Sprint("seat-", id))
	}
	armedAt := func(born time.Duration) (n int) {
		for r := range s.engine.sales.bySerial.from(listKey{}) {
			if r.grant.granted == born {
				n++
			}
		}
		return n
	}
	s.Lose(s.now)
	if untouched := armedAt(s.now); untouched != carts {
		t.Errorf("losing leadership visited %d grants", carts-untouched)
	}
	s.now += time.Hour
	s.lead()
	if armed := armedAt(s.now); armed > inheritMost {
		t.Errorf("a new leader armed %d grants at once", armed)
	}

	s.now += 20 * time.Second
	if v := s.request(GetReservation, carts-1, Terms{}); v.ExpiresIn != 40*time.Second {
		t.Errorf("a cart that was not yet inherited expires in %v, want 40s", v.ExpiresIn)
	}
	s.now += 40 * time.Second
	s.finishWork()
	if held := s.ReservationCounts().Held; held != carts {
		t.Errorf("%d carts expired early", carts-held)
	}

	s.now += time.Second
	if records := s.backlog(); records > s.limits.MaxRecords {
		t.Errorf("a request would wait behind %d records of expiries", records)
	}
	s.drain()
	s.finishWork()
	if held := s.ReservationCounts().Held; held != 0 {
		t.Errorf("%d carts never expired", held)
	}
}

func TestRenewalDoesNotWaitBehindMassExpiry(t *testing.T) {
	const abandoned = 10_000
	for _, maxRecords := range []int{8, 24} {
		s := newRoomyTable(t)
		s.limits.MaxRecords = maxRecords
		s.lock("live", time.Hour)
		for i := range abandoned {
			s.lock(fmt.Sprint("seat-", i), time.Second)
		}
		live := s.active([]byte("live")).holder
		s.now += 2 * time.Second
		for trip := 1; s.Counts().Held > 1; trip++ {
			s.backlog()
			s.Extend(s.now, &Release{Session: 1, ID: 1, Token: live.token, Keys: live.keys()}, time.Hour)
			s.roundTrip()
			if renewed := s.Counts().Extensions; renewed != uint64(trip) {
				t.Fatalf("%d records in flight: renewal %d did not commit in one round trip", maxRecords, trip)
			}
			if trip > abandoned/1000 {
				t.Fatalf("%d records in flight: %d keys are held after %d round trips", maxRecords, s.Counts().Held, trip)
			}
		}
	}
}

func TestLeaseEndsUnderAnyLimitsOfTheLog(t *testing.T) {
	for _, maxRecords := range []int{1, 8, math.MaxInt} {
		for _, maxEntries := range []int{0, 1, 256, math.MaxInt} {
			s := newStepTable(t)
			s.limits.MaxRecords, s.limits.MaxEntries = maxRecords, maxEntries
			s.lock("seat", time.Second)
			s.now += 2 * time.Second
			s.finishWork()
			if c := s.Counts(); c.Held != 0 || c.Expiries != 1 {
				t.Errorf("%d records of %d entries: %d keys are held after %d expiries", maxRecords, maxEntries, c.Held, c.Expiries)
			}
		}
	}
}

// Clients keep more grants under way than the log takes in a round trip, and let every lease expire.
func TestExpiriesKeepPaceWithGrants(t *testing.T) {
	const trip, trips, backlog = 150 * time.Millisecond, 40, 6000
	for kind, take := range map[string]func(*stepTable, KeySet){
		"locks": func(s *stepTable, keys KeySet) {
			s.Acquire(s.now, &Acquire{Session: 1, ID: 1, Keys: keys, Lease: time.Millisecond})
		},
		"carts": func(s *stepTable, keys KeySet) {
			terms := Terms{Keys: keys, Lease: time.Millisecond, Idle: time.Minute, Claim: time.Minute}
			s.SubmitReservation(s.now, &ReservationRequest{Op: PutReservation, ID: string(keys.First()), Terms: terms, Done: func(Reservation, error) {}})
		},
	} {
		for _, underWay := range []int{600, 3000} {
			s := newRoomyTable(t)
			for i := range backlog {
				s.lock(fmt.Sprint("seat-", i), time.Millisecond)
			}
			sent := backlog
			for range trips {
				for ; sent-int(s.Counts().Grants) < underWay; sent++ {
					key := fmt.Sprint("seat-", sent)
					take(s, append(KeySet{byte(len(key))}, key...))
				}
				s.now += trip
				s.backlog()
				s.roundTrip()
			}
			counts := s.Counts()
			t.Logf("%d %s under way: %d granted, %d still held", underWay, kind, counts.Grants-backlog, counts.Held)
			if counts.Held > 2*underWay {
				t.Errorf("%d %s under way: %d keys are held past their lease", underWay, kind, counts.Held)
			}
		}
	}
}

// Inheriting a grant resets its hold, so it must precede the decision to end it.
func TestEndInFlightSurvivesInheritance(t *testing.T) {
	const last = inheritMost
	s := newStepTable(t)
	for id := range last + 1 {
		s.cart(id, fmt.Sprint("seat-", id))
	}
	s.lead()
	g := s.active(fmt.Append(nil, "seat-", last)).holder
	if s.unarmed.tm.next != g {
		t.Fatal("the last cart is already inherited")
	}
	s.SubmitReservation(s.now, &ReservationRequest{Op: DeleteReservation, ID: fmt.Sprint(last), Done: func(Reservation, error) {}})
	s.Tick(s.now)
	if !g.ending {
		t.Error("the leader forgot that the cart's end is in flight")
	}
	s.finishWork()
}

func TestPermitNamesAreCountedUntilTheirKeysAreFree(t *testing.T) {
	const owners = listKept + 1
	s := newStepTable(t)
	for id := range owners {
		s.cart(id, fmt.Sprint("row-", id, "#7"))
	}
	if err := s.set("row-5", 1, 0); !errors.Is(err, ErrRejected) {
		t.Errorf("a semaphore over a held key: got %v, want ErrRejected", err)
	}
	for id := range owners {
		s.request(DeleteReservation, id, Terms{})
	}
	if err := s.set("row-5", 1, 0); err != nil || s.index.permits.counts != nil {
		t.Errorf("after the releases: got %v, with %d names counted", err, len(s.index.permits.counts))
	}
}

func TestAbsentWaitersArePassedOverInSteps(t *testing.T) {
	const absent = 20_000
	s := newStepTable(t)
	s.now += time.Second
	s.set("door", 0, 0)
	s.crowd(absent, "door")
	s.now += 2 * time.Minute
	s.request(PutReservation, absent, Terms{Semaphore: "door"})
	s.set("door", 1, 0)
	if away := s.ReservationCounts().Away; away > ownEntriesPerTick {
		t.Errorf("one step set %d waiters away", away)
	}
	s.finishWork()
	if v := s.request(WaitReservation, absent, Terms{}); v.State != ReservationHeld || s.ReservationCounts().Away != absent {
		t.Errorf("the waiter behind them got %+v, with %+v", v, s.ReservationCounts())
	}
}

func TestSweepSetsWaitersAwayInSteps(t *testing.T) {
	const absent = 20_000
	s := newStepTable(t)
	s.now += time.Second
	s.set("door", 0, 0)
	s.crowd(absent, "door")
	s.now += 2 * time.Minute
	for range 10 { // the followers are slow
		s.now += sweepInterval
		s.Tick(s.now)
	}
	if entries := s.drain(); entries == 0 || entries > sweepInFlight {
		t.Errorf("%d entries were unresolved, want 1 to %d", entries, sweepInFlight)
	}
	for range absent / sweepInFlight {
		s.now += sweepInterval
		s.finishWork()
	}
	if v, _ := s.Semaphore(s.now, "door"); v.Away != absent || v.Waiting != absent || v.Funnel.PassedOver != absent {
		t.Errorf("after one cycle: %+v, want all %d away", v, absent)
	}
}

func TestPurgeTakesStepsAndSurvivesFailover(t *testing.T) {
	const old, inside = 20_000, 3_000
	s := newStepTable(t)
	s.set("door", inside, 0)
	s.crowd(old, "door")
	result := s.submit(&SemaphoreRequest{Op: PurgeSemaphore, Name: "door", Holders: true})
	if entries := s.drain(); *result != nil || entries > 2*ownEntriesPerTick {
		t.Fatalf("the purge returned %v after %d entries in one step", *result, entries)
	}
	s.request(PutReservation, old, Terms{Semaphore: "door"})
	if v := s.request(WaitReservation, old-1, Terms{}); v.Ended != EndedRemoved {
		t.Errorf("a waiter that the purge has not reached got %+v", v)
	}

	if err := s.Restore(s.now, s.Snapshot(nil)); err != nil {
		t.Fatal(err)
	}
	s.lead()
	s.finishWork()
	v, _ := s.Semaphore(s.now, "door")
	if v.Purging != 0 || v.Held+v.Waiting != 0 || v.Offered != 1 || v.Granted != inside+1 || v.Funnel.Removed != old-inside {
		t.Errorf("got %+v, want only the newcomer, with an offer", v)
	}
}

func TestPurgeOfHoldersLeavesRoomInTheLog(t *testing.T) {
	const inside = 3 * ownEntriesInFlight
	s := newStepTable(t)
	s.set("door", inside, 0)
	s.crowd(inside, "door")
	s.submit(&SemaphoreRequest{Op: PurgeSemaphore, Name: "door", Holders: true})
	s.Commit(s.now, s.Propose(s.now))
	if records := s.backlog(); records > 17 {
		t.Errorf("a request would wait behind %d records", records)
	}
	s.drain()
	s.finishWork()
	if held := s.ReservationCounts().Held; held != 0 {
		t.Errorf("%d holders are left", held)
	}
}

func TestEndingsAreBoundedAndKeepTheLatest(t *testing.T) {
	const ids, total = 300_000, 2 * endingsKept
	var m endings
	for serial := uint64(1); serial <= total; serial++ {
		m.add(ending{idHash: serial % ids, serial: serial, cause: EndedIdle})
	}
	m.add(ending{idHash: total % ids, serial: total + 1, cause: EndedExpired})
	if len(m.ring) != endingsKept || len(m.bySerial) != endingsKept || len(m.byID) > endingsKept {
		t.Errorf("%d endings have %d serials and %d IDs", len(m.ring), len(m.bySerial), len(m.byID))
	}
	for _, tc := range []struct {
		id, serial uint64
		want       Ending
	}{
		{total % ids, 0, EndedExpired}, {total % ids, total, EndedIdle}, {total%ids + 1, total, 0},
		{(total - 250_000) % ids, total - 250_000, EndedIdle}, {1, 1, 0}, {endingsKept, 0, 0},
	} {
		if got := m.find(tc.id, tc.serial).cause; got != tc.want {
			t.Errorf("ID %d with serial %d ended as %q, want %q", tc.id, tc.serial, got, tc.want)
		}
	}
}

func FuzzCursor(f *testing.F) {
	for _, text := range []string{"", "away", "waiting.7.9", "inside.", "waiting.1.2.3", "nowhere"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, ok := parseCursor(text)
		if !ok {
			return
		}
		if again, _ := parseCursor(c.String()); again != c {
			t.Errorf("%q is %v, which reads as %v", text, c, again)
		}
	})
}
