package load

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

const (
	// preciseSleep is the longest sleep for which the readiness loop uses its timer. The kernel may
	// end a longer one 50 µs late, which is as much as a whole grant takes.
	preciseSleep = time.Millisecond - 1
	// firstLocksAtOnce is how many connections take their first lock at the same time.
	firstLocksAtOnce = 64
)

// Arrivals is an open loop: locks fall due at random times (a Poisson process), whether or not
// earlier ones have been granted. Each has a fresh key, and is released as soon as it is granted.
// It uses a random idle connection, or waits for one. Its wait counts from when it was due.
type Arrivals struct {
	Dialect       Dialect
	Rate          int // locks per second
	Conns         int
	Seed          uint64 // equal seeds give equal times and keys
	Warm, Measure time.Duration
	// BeforeClose, if not nil, is called after the measurement, while the connections are still open.
	BeforeClose func() error
}

// ArrivalResult is a Result with the delays of the generator itself.
type ArrivalResult struct {
	Result
	// DelayP50 and DelayP99 are the microseconds from when an acquire was due, and had an idle
	// connection, until it was sent. They are part of the waits.
	DelayP50, DelayP99 float64
}

// Behind reports whether the generator's delay was over half of the wait, at the median or at p99.
// The waits then say more about the generator than about the server.
func (r ArrivalResult) Behind() bool {
	return r.DelayP50 > r.AcquireP50/2 || r.DelayP99 > r.AcquireP99/2
}

// arrival is one lock.
type arrival struct {
	due      time.Duration
	key      string
	measured bool
}

// plan returns the arrivals in order, with times that count from the start of the warm-up.
func (a Arrivals) plan() (all []arrival) {
	random := rand.New(rand.NewPCG(a.Seed, 0))
	for due := time.Duration(0); ; {
		due += time.Duration(random.ExpFloat64() / float64(a.Rate) * float64(time.Second))
		if due >= a.Warm+a.Measure {
			return all
		}
		all = append(all, arrival{due: due, key: fmt.Sprintf("seat-%019d", len(all)), measured: due >= a.Warm})
	}
}

// Run takes one lock on each connection, and then plays the arrivals until all are released. Any
// reply other than a grant or a confirmed release is an ErrRefused.
//
// For precise times, Run turns the process's garbage collector off until it returns, and
// GOMAXPROCS should be at least 2: with 1, Go's scheduler wakes another thread during most sleeps.
func (a Arrivals) Run(target Target) (ArrivalResult, error) {
	if a.Rate < 1 || a.Conns < 1 {
		return ArrivalResult{}, fmt.Errorf("%w: %d locks per second on %d connections", ErrRange, a.Rate, a.Conns)
	}
	plan := a.plan()
	if !slices.ContainsFunc(plan, func(next arrival) bool { return next.measured }) {
		return ArrivalResult{}, fmt.Errorf("%w: no lock is due within %v", ErrRange, a.Measure)
	}
	p, err := newPoller(target, a.Conns)
	if err != nil {
		return ArrivalResult{}, err
	}
	defer func() { _ = p.Close() }()
	loop := &openLoop{
		poller: p, dialect: a.Dialect, choice: rand.New(rand.NewPCG(a.Seed, 1)),
		locks: make([]lockUnderWay, a.Conns), window: Window{Server: target.CPU}, delays: NewHistogram(),
		result: Result{
			Workload: "arrivals", Conns: a.Conns,
			AcquireTimes: NewHistogram(), HandOverTimes: NewHistogram(), ReleaseTimes: NewHistogram(),
		},
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	if err := loop.useEachConnection(); err != nil {
		return ArrivalResult{}, err
	}
	if err := loop.play(plan); err != nil {
		return ArrivalResult{}, err
	}
	if a.BeforeClose != nil {
		err = a.BeforeClose()
	}
	loop.result.fill()
	return ArrivalResult{loop.result, Microseconds(loop.delays, 50), Microseconds(loop.delays, 99)}, err
}

// lockUnderWay is what a connection is doing.
type lockUnderWay struct {
	arrival
	awaits Outcome // NoOutcome: the connection is idle
}

// openLoop is one run of Arrivals.
type openLoop struct {
	*poller
	dialect  Dialect
	choice   *rand.Rand
	locks    []lockUnderWay // by connection
	idle     []*conn
	busy     int
	progress time.Duration // when a request was last sent or answered
	freed    time.Duration // when a connection last became idle while no other was
	window   Window
	delays   *hdrhistogram.Histogram
	result   Result
}

// useEachConnection makes the server allocate whatever it keeps for a connection in use.
func (l *openLoop) useEachConnection() error {
	for some := range slices.Chunk(l.conns, firstLocksAtOnce) {
		for _, c := range some {
			if err := l.acquire(c, arrival{key: fmt.Sprintf("first-%018d", c.index)}); err != nil {
				return err
			}
		}
		if err := l.drain(); err != nil {
			return err
		}
	}
	return nil
}

func (l *openLoop) play(plan []arrival) error {
	start := l.now()
	for _, next := range plan {
		next.due += start
		if next.measured && l.result.Arrivals == 0 {
			if err := l.window.Open(); err != nil {
				return err
			}
		}
		if err := l.awaitTurn(next.due); err != nil {
			return err
		}
		if next.measured {
			l.result.Arrivals++
			Note(l.delays, l.now()-max(next.due, l.freed))
		}
		if err := l.acquire(l.takeIdle(), next); err != nil {
			return err
		}
	}
	if err := l.drain(); err != nil {
		return err
	}
	return l.window.Close(&l.result)
}

// awaitTurn reads replies until due has come and a connection is idle.
func (l *openLoop) awaitTurn(due time.Duration) error {
	for {
		sleep := min(due-l.now(), preciseSleep)
		if len(l.idle) == 0 {
			sleep = preciseSleep
		}
		if sleep <= 0 {
			return nil
		}
		if err := l.listen(sleep); err != nil {
			return err
		}
	}
}

func (l *openLoop) drain() error {
	for l.busy > 0 {
		if err := l.listen(preciseSleep); err != nil {
			return err
		}
	}
	return nil
}

func (l *openLoop) listen(timeout time.Duration) error {
	if err := l.poll(timeout, l); err != nil {
		return err
	}
	if l.busy > 0 && l.now()-l.progress > stallTimeout {
		return fmt.Errorf("%w: %d requests", ErrStalled, l.busy)
	}
	return nil
}

func (l *openLoop) takeIdle() *conn {
	i, last := l.choice.IntN(len(l.idle)), len(l.idle)-1
	c := l.idle[i]
	l.idle[i] = l.idle[last]
	l.idle = l.idle[:last]
	return c
}

func (l *openLoop) acquire(c *conn, a arrival) error {
	l.busy++
	l.progress = l.now()
	l.locks[c.index] = lockUnderWay{arrival: a, awaits: LockGranted}
	c.out = l.dialect.AppendAcquire(c.out, a.key)
	return c.flush(l.readiness)
}

func (l *openLoop) take(c *conn, buf []byte) (taken int, err error) {
	for {
		reply, err := l.dialect.Decode(buf[taken:])
		if err != nil {
			return taken, fmt.Errorf("%w: %w", ErrRefused, err)
		}
		if reply.Bytes == 0 {
			return taken, nil
		}
		taken += reply.Bytes
		if reply.Outcome == NoOutcome {
			continue
		}
		if reply.Outcome != l.locks[c.index].awaits {
			return taken, fmt.Errorf("%w: unexpected reply %.200q", ErrRefused, buf)
		}
		l.advance(c, reply)
	}
}

// advance follows a grant with its release, and frees the connection when that is confirmed.
func (l *openLoop) advance(c *conn, reply LockReply) {
	lock := &l.locks[c.index]
	l.progress = l.at
	if lock.measured {
		l.result.Replies++
	}
	if reply.Outcome == LockReleased {
		lock.awaits = NoOutcome
		l.busy--
		if len(l.idle) == 0 {
			l.freed = l.at
		}
		l.idle = append(l.idle, c)
		return
	}
	if lock.measured {
		l.result.Grants++
		Note(l.result.AcquireTimes, l.at-lock.due)
	}
	lock.awaits = LockReleased
	c.out = l.dialect.AppendRelease(c.out, lock.key, reply.Token)
}

func (l *openLoop) lost(_ *conn, err error) error { return err }
