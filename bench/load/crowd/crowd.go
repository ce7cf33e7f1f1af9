// Package crowd simulates the buyers of a waiting room: some follow the server's hint, and others leave, hide the tab, sleep or
// poll rarely. One goroutine keeps every buyer's next request in a timer heap and bounds the requests in flight, so a buyer costs
// neither a goroutine nor a connection. The Result holds what the buyers saw, and checks it against the guarantees of docs/SALES.md.
package crowd

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sort"
	"time"
)

const (
	defaultWorkers = 64
	defaultClaim   = 30 * time.Second
	maxLongPolls   = 4096 // in flight; a buyer beyond that polls without waiting
	reloadOneIn    = 16   // polls is a Reload
	retryAfter     = time.Second
	progressEvery  = time.Second
	// longestWait caps an ideal wait, which could otherwise overflow.
	longestWait = 365 * 24 * time.Hour
	never       = time.Duration(math.MaxInt64)
)

// ErrOptions is returned for Options that describe no crowd.
var ErrOptions = errors.New("crowd: Buyers, Pace and Duration must be positive, and Mix valid")

// Options describe a crowd.
type Options struct {
	Buyers   int
	Mix      Mix
	Seed     uint64
	Pace     float64       // admissions per second that the room's limits allow
	Over     time.Duration // buyers arrive evenly over this time
	Visit    time.Duration // mean time from admission to Release, ±50%; 0: buyers stop at admission
	Duration time.Duration // the run ends after this, or when no buyer has a request left
	Grace    time.Duration // after Duration, the longest wait for the requests that were due by then

	Habits   Habits        // zero: a hidden tab polls every minute, a rare poller every 2, and a sleep takes 1 to 4
	Claim    time.Duration // claim_seconds of the reservations; 0: the server's default
	Workers  int           // requests in flight, long polls aside; 0: 64
	Progress func(Sample)  // if not nil, is called every second on Run's goroutine, and must not block
	Timed    func(Timing)  // the same, for each request but a successful long poll
}

// Sample counts the buyers in each stage at one time.
type Sample struct {
	At     time.Duration
	Stages [Stages]int
}

// Admitted returns how many buyers have received a permit.
func (s Sample) Admitted() int { return s.Stages[Inside] + s.Stages[Served] }

// exchange is a request with its outcome.
type exchange struct {
	Request
	Reply
	due            time.Duration // of the first attempt
	sent, answered time.Duration
	err            error
}

// run is the state of Run. Only ask is called from other goroutines.
type run struct {
	*Result
	room            Room
	random          *rand.Rand
	start           time.Time
	timers          timers // of the buyers who have arrived
	arrived         int
	stages          [Stages]int
	working, parked int // requests in flight
	replies         chan exchange

	longPolls context.Context // ends with Duration
	ending    bool            // Duration is over
	lastPolls int             // that have replaced a long poll since
}

// Run sends the crowd to room, and returns when no request is in flight any more. It leaves the reservations in place. If ctx ends
// or room returns an error, Run returns that error with the result so far.
func Run(ctx context.Context, room Room, o Options) (*Result, error) {
	valid := o.Buyers > 0 && o.Pace > 0 && o.Duration > 0 && o.Mix.Valid()
	if !valid {
		return nil, ErrOptions
	}
	o.Habits = cmp.Or(o.Habits, realHabits)
	o.Claim = cmp.Or(o.Claim, defaultClaim)
	o.Workers = cmp.Or(o.Workers, defaultWorkers)
	r := &run{
		Result:  &Result{Options: o, Buyers: make([]Buyer, o.Buyers)},
		room:    room,
		random:  rand.New(rand.NewPCG(o.Seed, 0)),
		replies: make(chan exchange, o.Workers+maxLongPolls), // one for each request in flight
	}
	r.populate()
	r.start = time.Now()

	asking, cancel := context.WithCancel(ctx)
	longPolls, endLongPolls := context.WithCancel(asking)
	defer endLongPolls()
	r.longPolls = longPolls
	err := r.loop(asking, o.Duration)
	r.Elapsed = r.now()
	r.Complete = r.finished() && err == nil
	r.Due = r.dueBefore(min(r.Elapsed+1, o.Duration))
	if err == nil && !r.Complete {
		endLongPolls()
		err = r.end(asking)
	}
	if r.arrived < r.Due {
		r.ArrivalLag = max(r.ArrivalLag, r.now()-r.arrival(r.arrived))
	}
	r.sample()
	cancel()
	r.abandon(err == nil)
	return r.Result, err
}

func (r *run) now() time.Duration { return time.Since(r.start) }

func (r *run) populate() {
	o := &r.Options
	for i := range r.Buyers {
		idealWait := min(float64(i)*(1-o.Mix.Leave)/o.Pace, longestWait.Seconds())
		r.Buyers[i].Kind = o.Mix.draw(r.random)
		r.Buyers[i].changeAt = between(r.random, 0, time.Duration(idealWait*float64(time.Second)))
	}
	r.stages[Outside] = o.Buyers
}

// arrival returns when a buyer is due.
func (r *run) arrival(buyer int) time.Duration {
	return time.Duration(float64(r.Options.Over) * float64(buyer) / float64(len(r.Buyers)))
}

// dueBefore returns the number of buyers that are due before that time.
func (r *run) dueBefore(end time.Duration) int {
	return sort.Search(len(r.Buyers), func(buyer int) bool { return r.arrival(buyer) >= end })
}

func (r *run) nextArrival() time.Duration {
	if r.arrived == r.expected() {
		return never
	}
	return r.arrival(r.arrived)
}

// expected returns the number of buyers that are still to arrive, or have arrived.
func (r *run) expected() int {
	if r.ending {
		return r.Due
	}
	return len(r.Buyers)
}

func (r *run) nextTimer() time.Duration {
	if len(r.timers) == 0 {
		return never
	}
	return r.timers[0].at
}

func (r *run) finished() bool {
	return r.arrived == r.expected() && len(r.timers)+r.working+r.parked == 0
}

// loop sends requests and receives their replies until that time, or until none is left.
func (r *run) loop(ctx context.Context, until time.Duration) error {
	progress := time.NewTicker(progressEvery)
	defer progress.Stop()
	wake := time.NewTimer(0)
	defer wake.Stop()
	for r.now() < until {
		r.sendDue(ctx)
		if r.finished() {
			break
		}
		next := until
		if r.working < r.Options.Workers {
			next = min(next, r.nextTimer(), r.nextArrival())
		}
		wake.Reset(next - r.now())
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-wake.C:
		case <-progress.C:
			r.sample()
		case x := <-r.replies:
			*r.inFlight(x.Verb)--
			if x.err != nil {
				return cmp.Or(context.Cause(ctx), x.err)
			}
			r.receive(&x)
		}
	}
	return nil
}

// inFlight returns the counter of the requests with that verb.
func (r *run) inFlight(verb Verb) *int {
	if verb == LongPoll {
		return &r.parked
	}
	return &r.working
}

// sendDue starts the requests that are due, as far as workers are free. Arrivals come last, because a late poll
// can cost its buyer the place.
func (r *run) sendDue(ctx context.Context) {
	now := r.now()
	for r.nextTimer() <= now && r.working < r.Options.Workers {
		next := heap.Pop(&r.timers).(timer)
		b := &r.Buyers[next.buyer]
		if b.Stage == Queued && b.behavior(now) == Leaves {
			r.move(b, Left)
			continue
		}
		if next.verb == LongPoll && r.parked == maxLongPolls {
			r.schedule(next.buyer, Poll, now+retryAfter)
			continue
		}
		if next.verb == Poll && next.due == next.at && r.random.IntN(reloadOneIn) == 0 {
			next.verb = Reload
		}
		r.Lag = max(r.Lag, now-next.at)
		r.send(ctx, next.buyer, next.verb, next.due)
	}
	for r.nextArrival() <= now && r.working < r.Options.Workers {
		b := &r.Buyers[r.arrived]
		b.asked, b.JoinSent = true, now
		r.ArrivalLag = max(r.ArrivalLag, now-r.nextArrival())
		r.send(ctx, r.arrived, Join, r.nextArrival())
		r.arrived++
	}
}

func (r *run) send(ctx context.Context, buyer int, verb Verb, due time.Duration) {
	b := &r.Buyers[buyer]
	*r.inFlight(verb)++
	if verb == LongPoll {
		ctx = r.longPolls
	}
	go r.ask(ctx, Request{Buyer: buyer, Kind: b.Kind, Verb: verb, Serial: b.Serial}, due) // Run waits for its reply
}

func (r *run) ask(ctx context.Context, q Request, due time.Duration) {
	x := exchange{Request: q, due: due, sent: r.now()}
	x.Reply, x.err = r.room.Ask(ctx, q)
	x.answered = r.now()
	r.replies <- x
}

// receive records a reply, and schedules the buyer's next request.
func (r *run) receive(x *exchange) {
	if r.ending && x.Verb == LongPoll && x.State == Unknown {
		r.pollOnceMore(x.Buyer)
		return
	}
	b, o := &r.Buyers[x.Buyer], &r.Options
	r.Requests++
	r.LastProblem = cmp.Or(x.Problem, r.LastProblem)
	r.time(x)
	if x.OpensIn > 0 {
		r.Opening = x.answered + x.OpensIn
	}
	switch {
	case x.State == Unknown:
		r.Retries++
		b.Deferred = b.Deferred || x.Deferred
		r.retry(x)
	case x.Verb == Enter:
		r.scheduleRelease(x)
	case x.Verb == Release:
		r.move(b, Served)
	case x.State == Gone:
		b.Ended = x.Ended
		r.move(b, Lost)
	case x.State == Waiting:
		b.note(x, o.Claim)
		r.move(b, Queued)
		gap, verb := b.nextPoll(x.answered, x.Reply, o.Habits, r.random)
		r.schedule(x.Buyer, verb, x.answered+gap)
	default:
		r.admit(x)
	}
}

func (r *run) admit(x *exchange) {
	b, o := &r.Buyers[x.Buyer], &r.Options
	b.note(x, o.Claim)
	r.move(b, Inside)
	b.HeldUntil = x.sent + x.ExpiresIn
	if o.Visit > 0 {
		b.leaveAt = x.answered + between(r.random, o.Visit/2, o.Visit*3/2)
		b.HeldUntil = min(b.HeldUntil, b.leaveAt)
	}
	if x.Enter {
		r.schedule(x.Buyer, Enter, x.answered)
		return
	}
	r.scheduleRelease(x)
}

func (r *run) scheduleRelease(x *exchange) {
	if r.Options.Visit > 0 {
		r.schedule(x.Buyer, Release, max(r.Buyers[x.Buyer].leaveAt, x.answered))
	}
}

// retry repeats a request after the pause that the room has named, or else with jitter, so that an
// outage does not synchronize the crowd. A request that has failed stays due.
func (r *run) retry(x *exchange) {
	pause := cmp.Or(x.PollAfter, between(r.random, retryAfter/2, retryAfter))
	next := timer{at: x.answered + pause, due: x.due, buyer: x.Buyer, verb: x.Verb}
	switch {
	case x.Deferred:
		next.due = next.at
	case x.Verb == LongPoll: // it was free to wait until it failed
		next.due = x.answered
	}
	if x.Verb == LongPoll || x.Verb == Reload {
		next.verb = Poll
	}
	r.push(next)
}

func (r *run) schedule(buyer int, verb Verb, at time.Duration) {
	r.push(timer{at: at, due: at, buyer: buyer, verb: verb})
}

func (r *run) push(t timer) {
	if !r.ending || r.outlasts(t) {
		heap.Push(&r.timers, t)
	}
}

func (r *run) move(b *Buyer, to Stage) {
	r.stages[b.Stage]--
	r.stages[to]++
	b.Stage = to
}

func (r *run) sample() {
	s := Sample{At: r.now(), Stages: r.stages}
	r.Samples = append(r.Samples, s)
	if r.Options.Progress != nil {
		r.Options.Progress(s)
	}
}
