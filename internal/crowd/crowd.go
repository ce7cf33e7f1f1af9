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
	"time"
)

const (
	defaultWorkers = 64
	defaultClaim   = 30 * time.Second
	maxLongPolls   = 4096 // in flight; a buyer beyond that polls without waiting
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

	Habits   Habits        // zero: a hidden tab polls every minute, a rare poller every 2, and a sleep takes 1 to 4
	Claim    time.Duration // claim_seconds of the reservations; 0: the server's default
	Workers  int           // requests in flight, long polls aside; 0: 64
	Progress func(Sample)  // if not nil, is called every second on Run's goroutine, and must not block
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
	err := r.loop(asking)
	r.Elapsed = r.now()
	r.Complete = r.finished() && err == nil
	if r.arrived < o.Buyers {
		r.ArrivalLag = max(r.ArrivalLag, r.Elapsed-r.nextArrival())
	}
	r.sample()
	cancel()
	for range r.working + r.parked {
		<-r.replies
	}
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

func (r *run) nextArrival() time.Duration {
	if r.arrived == len(r.Buyers) {
		return never
	}
	return time.Duration(float64(r.Options.Over) * float64(r.arrived) / float64(len(r.Buyers)))
}

func (r *run) nextTimer() time.Duration {
	if len(r.timers) == 0 {
		return never
	}
	return r.timers[0].at
}

func (r *run) finished() bool {
	return r.arrived == len(r.Buyers) && len(r.timers)+r.working+r.parked == 0
}

func (r *run) loop(ctx context.Context) error {
	progress := time.NewTicker(progressEvery)
	defer progress.Stop()
	wake := time.NewTimer(0)
	defer wake.Stop()
	for r.now() < r.Options.Duration {
		r.sendDue(ctx)
		if r.finished() {
			break
		}
		next := r.Options.Duration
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

// sendDue starts the requests that are due, as far as workers are free. Arrivals come last: a late arrival is harmless, but a
// late poll changes how its buyer behaves.
func (r *run) sendDue(ctx context.Context) {
	now := r.now()
	for r.nextTimer() <= now && r.working < r.Options.Workers {
		due := heap.Pop(&r.timers).(timer)
		b := &r.Buyers[due.buyer]
		if b.Stage == Queued && b.behavior(now) == Leaves {
			r.move(b, Left)
			continue
		}
		if due.verb == LongPoll && r.parked == maxLongPolls {
			r.schedule(due.buyer, Poll, now+retryAfter)
			continue
		}
		r.Lag = max(r.Lag, now-due.at)
		r.send(ctx, due.buyer, due.verb)
	}
	for r.nextArrival() <= now && r.working < r.Options.Workers {
		b := &r.Buyers[r.arrived]
		b.asked, b.JoinSent = true, now
		r.ArrivalLag = max(r.ArrivalLag, now-r.nextArrival())
		r.send(ctx, r.arrived, Join)
		r.arrived++
	}
}

func (r *run) send(ctx context.Context, buyer int, verb Verb) {
	b := &r.Buyers[buyer]
	*r.inFlight(verb)++
	go r.ask(ctx, Request{Buyer: buyer, Kind: b.Kind, Verb: verb, Serial: b.Serial}) // Run waits for its reply
}

func (r *run) ask(ctx context.Context, q Request) {
	x := exchange{Request: q, sent: r.now()}
	x.Reply, x.err = r.room.Ask(ctx, q)
	x.answered = r.now()
	r.replies <- x
}

// receive records a reply, and schedules the buyer's next request.
func (r *run) receive(x *exchange) {
	b, o := &r.Buyers[x.Buyer], &r.Options
	r.Requests++
	switch {
	case x.State == Unknown:
		r.Retries++
		r.LastProblem = x.Problem
		r.retry(x)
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
		b.note(x, o.Claim)
		r.move(b, Inside)
		b.HeldUntil = x.sent + x.ExpiresIn
		if o.Visit > 0 {
			end := x.answered + between(r.random, o.Visit/2, o.Visit*3/2)
			b.HeldUntil = min(b.HeldUntil, end)
			r.schedule(x.Buyer, Release, end)
		}
	}
}

// retry repeats a request with jitter, so that an outage does not synchronize the crowd.
func (r *run) retry(x *exchange) {
	verb := x.Verb
	if verb == LongPoll {
		verb = Poll
	}
	pause := cmp.Or(x.PollAfter, retryAfter)
	r.schedule(x.Buyer, verb, x.answered+between(r.random, pause/2, pause))
}

func (r *run) schedule(buyer int, verb Verb, at time.Duration) {
	heap.Push(&r.timers, timer{at, buyer, verb})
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

// timer is a buyer's next request.
type timer struct {
	at    time.Duration
	buyer int
	verb  Verb
}

// timers implements heap.Interface: earliest first, and then in order of arrival.
type timers []timer

func (t timers) Len() int      { return len(t) }
func (t timers) Swap(i, j int) { t[i], t[j] = t[j], t[i] }
func (t *timers) Push(x any)   { *t = append(*t, x.(timer)) }

func (t timers) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(t[i].at, t[j].at), cmp.Compare(t[i].buyer, t[j].buyer)) < 0
}

func (t *timers) Pop() any {
	last := (*t)[len(*t)-1]
	*t = (*t)[:len(*t)-1]
	return last
}
