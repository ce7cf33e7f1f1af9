package locktable_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const fastSync = 500 * time.Microsecond

// deployment has the limits in which the server's deployments differ.
type deployment struct {
	records int
	serial  bool
}

var (
	standalone     = deployment{records: 8, serial: true}
	memoryCluster  = deployment{records: 8}
	durableCluster = deployment{records: 24}
)

// slowLog is a leader whose log commits in rounds, in virtual time. A round is a sync, and in a cluster
// also a round trip. It takes the records that were proposed before it began.
type slowLog struct {
	*saleTable
	round time.Duration
	busy  bool       // a request that needs a record arrives every 5 ms
	coin  *rand.Rand // of a serial log: whether it syncs again before it reports a commit

	syncing, queued []*locktable.Record
	roundEnds       time.Duration
	nextRequest     time.Duration

	commits     []time.Duration // when each grant committed
	slowestRead time.Duration
}

// newSlowLog returns a door that has just been resumed, with a crowd for that many seconds.
func newSlowLog(rate, seconds int, d deployment, round time.Duration) *slowLog {
	limits := roomy
	limits.MaxRecords, limits.SerialLog, limits.CommitPatience = d.records, d.serial, patience
	s := &slowLog{saleTable: newSaleTable(limits), round: round}
	if d.serial {
		s.coin = rand.New(rand.NewPCG(1, 2))
	}
	s.play(fmt.Sprintf("op sets door capacity=50000 rate=%d", rate), "op pauses door")
	s.crowd(0, rate*seconds)
	s.saleTable.run(time.Second)
	s.operate("resumes")
	return s
}

func (s *slowLog) operate(verb string) {
	q := parseSemaphore([]string{"op", verb, "door"})
	q.Done = func(locktable.SemaphoreView, error) {}
	s.SubmitSemaphore(s.now, q)
}

func (s *slowLog) beginRound() {
	if len(s.syncing) == 0 {
		s.syncing, s.queued = s.queued, nil
		s.roundEnds = s.now + s.round
	}
}

func (s *slowLog) endRound() {
	if s.coin != nil && len(s.queued) > 0 && s.coin.IntN(2) == 0 {
		s.syncing, s.queued = append(s.syncing, s.queued...), nil
		s.roundEnds = s.now + s.round
		return
	}
	for _, r := range s.syncing {
		s.Commit(s.now, r)
	}
	for len(s.commits) < len(s.grants) {
		s.commits = append(s.commits, s.now)
	}
	s.syncing = nil
	s.beginRound() // before the table can react
}

func (s *slowLog) read() {
	sent := s.now
	q := parseReservation([]string{"nobody", "gets"})
	q.Done = func(locktable.Reservation, error) { s.slowestRead = max(s.slowestRead, s.now-sent) }
	s.SubmitReservation(s.now, q)
	s.nextRequest = s.now + 5*time.Millisecond
}

// run returns the grants per second that commit in that time.
func (s *slowLog) run(d time.Duration) float64 {
	before, end := len(s.commits), s.now+d
	for steps := 0; s.now < end; steps++ {
		must(steps < 1_000_000, "the table spins at %v", s.now)
		if len(s.syncing) > 0 && s.now >= s.roundEnds {
			s.endRound()
		}
		if s.busy && s.now >= s.nextRequest {
			s.read()
		}
		s.Tick(s.now)
		for r := s.Propose(s.now); r != nil; r = s.Propose(s.now) {
			s.queued = append(s.queued, r)
		}
		s.beginRound()

		next, _ := s.Deadline()
		if len(s.syncing) > 0 {
			next = min(next, s.roundEnds)
		}
		if s.busy {
			next = min(next, s.nextRequest)
		}
		s.now = max(min(next, end), s.now)
	}
	return float64(len(s.commits)-before) / d.Seconds()
}

// stall prolongs the present round, or else the next, and runs until it is over.
func (s *slowLog) stall(d time.Duration) {
	for len(s.syncing) == 0 {
		s.run(100 * time.Microsecond)
	}
	s.roundEnds += d
	s.run(s.roundEnds - s.now)
}

// failOver elects a leader that knows nothing of the records in flight.
func (s *slowLog) failOver() {
	s.syncing, s.queued = nil, nil
	s.lead()
}

// burst returns the most grants that any span of time has beyond even spacing at that rate.
func burst(commits []time.Duration, rate int) int {
	most, least := 0.0, math.Inf(1)
	for i, at := range commits {
		ahead := float64(i) - at.Seconds()*float64(rate)
		least = min(least, ahead)
		most = max(most, ahead-least)
	}
	return int(math.Ceil(most - 1e-6))
}

func halfASecondOf(rate int) int { return (rate + 1) / 2 }

func TestARateIsKeptOnASlowLog(t *testing.T) {
	const ms = time.Millisecond
	secondsByRate := map[int]int{1: 24, 2: 24, 5: 12, 100: 8, 800: 4}
	if !slow.Enabled() {
		secondsByRate = map[int]int{5: 12}
	}
	for _, c := range []struct {
		deployment
		sync, link time.Duration
		share      float64
	}{
		{standalone, 10 * ms, 0, 0.95},
		{standalone, 30 * ms, 0, 0.95},
		{standalone, 100 * ms, 0, 0.95},
		{standalone, 119 * ms, 0, 0.9},
		{standalone, 250 * ms, 0, 0.8},
		{standalone, 270 * ms, 0, 0.78},
		{memoryCluster, 0, 150 * ms, 0.9},
		{durableCluster, 250 * ms, 0, 0.9},
		{durableCluster, 100 * ms, 150 * ms, 0.9},
		{durableCluster, 250 * ms, 150 * ms, 0.55}, // two rounds take longer than the largest window
	} {
		for rate, seconds := range secondsByRate {
			for _, busy := range []bool{false, true} {
				s := newSlowLog(rate, 4+seconds, c.deployment, c.sync+c.link)
				s.busy = busy
				s.run(3 * time.Second)
				share := s.run(time.Duration(seconds)*time.Second) / float64(rate)
				if most := burst(s.commits, rate); share < c.share || most > halfASecondOf(rate) {
					t.Errorf("%+v, busy %v: %.2f of %d/s, with a burst of %d", c, busy, share, rate, most)
				}
			}
		}
	}
}

func TestGrantsLeaveRoomForRequestsOnASlowLog(t *testing.T) {
	const sync = 100 * time.Millisecond
	s := newSlowLog(100, 10, standalone, sync)
	s.run(2 * time.Second)
	for range 100 {
		s.read()
		s.run(37 * time.Millisecond)
	}
	if s.slowestRead == 0 || s.slowestRead > sync*9/4 {
		t.Errorf("a read took %v", s.slowestRead)
	}
}

func TestAFastLogKeepsEvenSpacing(t *testing.T) {
	const rate = 100
	for name, interrupt := range map[string]func(*slowLog){
		"a short stall": func(s *slowLog) { s.stall(300 * time.Millisecond) },
		"a long stall":  func(s *slowLog) { s.stall(3 * time.Second) },
		"a failover":    (*slowLog).failOver,
		"a pause": func(s *slowLog) {
			s.operate("pauses")
			s.run(time.Second)
			s.operate("resumes")
		},
	} {
		s := newSlowLog(rate, 10, standalone, fastSync)
		for range 3 {
			s.run(time.Second)
			interrupt(s)
		}
		if got, most := s.run(time.Second), burst(s.commits, rate); got < 0.99*rate || most > 1 {
			t.Errorf("after %s: %v/s, with a burst of %d", name, got, most)
		}
	}
}

// At this rate, a stall delays several records.
func TestAStallDoesNotWidenTheWindow(t *testing.T) {
	const rate = 1000
	s := newSlowLog(rate, 3, standalone, fastSync)
	s.run(time.Second)
	s.stall(400 * time.Millisecond)
	s.run(3 * time.Millisecond)
	s.stall(400 * time.Millisecond)
	s.run(3 * time.Millisecond)
	if most := burst(s.commits, rate); most > 2*(standalone.records+1) {
		t.Errorf("two stalls caused a burst of %d", most)
	}
}

func TestTheWindowFollowsTheLog(t *testing.T) {
	const rate = 100
	s := newSlowLog(rate, 30, standalone, fastSync)
	expectRate := func(when string) {
		s.run(time.Second)
		if got := s.run(3 * time.Second); got < 0.95*rate {
			t.Errorf("a second after %s: %v/s", when, got)
		}
	}
	s.run(time.Second)
	s.round = 100 * time.Millisecond
	expectRate("the disk slowed down")
	s.failOver()
	expectRate("a failover")
	s.stall(3 * time.Second)
	expectRate("a stall")
	s.round = fastSync
	expectRate("the disk recovered")

	before := len(s.commits)
	s.stall(400 * time.Millisecond)
	s.run(time.Second)
	if most := burst(s.commits[before:], rate); most > 1 {
		t.Errorf("a stall of the recovered disk caused a burst of %d", most)
	}
}

func TestNoBurstExceedsHalfASecond(t *testing.T) {
	first := seedOf(t)
	// In these histories, a full window delays a grant by no more than a late timer could.
	played := []uint64{1332238540, 1332239913}
	for i := range uint64(20) {
		played = append(played, first+i)
	}
	for _, seed := range played {
		random := rand.New(rand.NewPCG(seed, 0))
		upTo := func(d time.Duration) time.Duration { return 1 + time.Duration(random.Int64N(int64(d))) }
		rate := oneOf(random, 1, 3, 7, 100, 300)
		s := newSlowLog(rate, 20, oneOf(random, standalone, memoryCluster, durableCluster), fastSync)
		for range 20 {
			s.round = oneOf(random, fastSync, upTo(50*time.Millisecond), upTo(700*time.Millisecond))
			s.busy = random.IntN(2) == 0
			switch random.IntN(6) {
			case 0:
				s.stall(upTo(2 * time.Second))
			case 1:
				s.failOver()
			case 2:
				s.refuse()
			}
			s.run(upTo(2 * time.Second))
		}
		if most := burst(s.commits, rate); most > halfASecondOf(rate) {
			t.Errorf("seed %d: a burst of %d at %d/s", seed, most, rate)
		}
		s.busy = false
		s.operate("pauses")
		s.round = fastSync
		s.run(2 * time.Second)
		s.refuse()
		s.flush()
		if err := s.Check(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// refuse rejects the records in flight.
func (s *slowLog) refuse() {
	for _, r := range slices.Concat(s.syncing, s.queued) {
		s.Refuse(s.now, r.By, r.Seq)
	}
	s.syncing, s.queued = nil, nil
}

func TestTheEstimatedWaitHoldsOnASlowLog(t *testing.T) {
	for _, c := range []struct {
		rate  int
		round time.Duration
	}{
		{100, 100 * time.Millisecond},
		{100, 250 * time.Millisecond},
		{100, 400 * time.Millisecond}, // from here on, the log limits the rate
		{100, 600 * time.Millisecond},
		{2000, 250 * time.Millisecond},
	} {
		s := newSlowLog(c.rate, 20, durableCluster, c.round)
		s.busy = true
		s.run(10 * time.Second)
		door := s.door()
		assumed := float64(door.Waiting) / door.DrainIn.Seconds()
		if got := s.run(8 * time.Second); math.Abs(got-assumed) > got/8 {
			t.Errorf("%+v: %v/s, but the estimate assumed %v/s", c, got, assumed)
		}
	}
}

func TestTheBrakeSetsTheRateOnASlowLog(t *testing.T) {
	s := newSlowLog(100, 30, standalone, 100*time.Millisecond)
	reportFor := func(seconds int, mean time.Duration) (perSecond float64) {
		for range seconds {
			_, err := s.ReportLoad(s.now, "door", new(taking(mean)))
			must(err == nil, "%v", err)
			perSecond += s.run(time.Second) / float64(seconds)
		}
		return perSecond
	}
	for _, c := range []struct {
		mean time.Duration
		want float64
	}{{1500 * time.Millisecond, 50}, {time.Millisecond, 100}} {
		reportFor(10, c.mean)
		if got := reportFor(4, c.mean); math.Abs(got-c.want) > c.want/20 {
			t.Errorf("with responses of %v: %v/s, want %v", c.mean, got, c.want)
		}
	}
}

// Grants commit in bunches, which must not look like the end of an outage.
func TestClaimsAreNotDeferredOnASlowLog(t *testing.T) {
	const rate = 100
	s := newSlowLog(rate, 15, durableCluster, 250*time.Millisecond)
	_, err := s.ReportLoad(s.now, "door", &locktable.LoadReport{Blind: true})
	must(err == nil, "%v", err)
	var claims []*locktable.Reservation
	for range 120 {
		s.run(100 * time.Millisecond)
		for len(claims) < len(s.commits) {
			claims = append(claims, s.send(buyerID(len(claims))+" waits"))
		}
	}
	s.run(time.Second)
	notHeld := func(v *locktable.Reservation) bool { return v.State != locktable.ReservationHeld }
	if len(claims) < 9*rate || slices.ContainsFunc(claims, notHeld) {
		t.Errorf("%d offers in 12 s; the first claim that failed is %d", len(claims), slices.IndexFunc(claims, notHeld))
	}
}
