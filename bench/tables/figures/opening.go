package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	openingRate = 10 // admissions per second
	openingDone = "/thanks"
	// openingGrace is how long the requests that are due at the end may take.
	openingGrace = 5 * time.Second
	// lastArrival is how long before the opening the last browser arrives, so that all are in the draw.
	lastArrival = 2 * time.Second
)

// openingScale is the size and the timetable of the part opening.
type openingScale struct {
	buyers                          int
	countdown, open, outage, reopen time.Duration // one after another
	visit                           time.Duration // mean time that a buyer stays inside
}

var (
	wholeOpening = openingScale{
		buyers: 100_000, countdown: 5 * time.Minute, open: 2 * time.Minute, outage: time.Minute, reopen: 2 * time.Minute, visit: time.Minute,
	}
	quickOpening = openingScale{
		buyers: 1000, countdown: 8 * time.Second, open: 12 * time.Second, outage: 4 * time.Second, reopen: 16 * time.Second, visit: 4 * time.Second,
	}
)

// opening is one sale: browsers arrive at a gate during a countdown with a draw, the room opens, and
// later the gate stops and returns. Its server keeps running. Times count from start.
type opening struct {
	openingScale
	sale      *sale
	cli, shop string
	listen    string
	start     time.Time
	browsers  *browsers
	pages     []openingPage
	drawn     []string // the IDs of the first places, in order

	mu            sync.Mutex
	gate          *daemon.Process // nil while it is down
	stopped, back time.Duration   // 0 until the gate is told to stop, and until it listens again
	seen          openingRecord
}

// showOpening publishes the table also if a check has failed, and then returns that failure. With
// --old, a second table follows, whose checks fail nothing.
func (c *command) showOpening(ctx context.Context, started time.Time) error {
	// Unlike the other generators, a crowd has many goroutines, and must not be what falls behind.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU()))
	rows, err := c.playOpening(ctx, programs{c.cli, c.server})
	if err != nil {
		return err
	}
	text := c.scale.opening.table(rows)
	if c.old != "" {
		oldRows, err := c.playOpening(ctx, programs{cliBeside(c.old), c.old})
		if err != nil {
			return err
		}
		text += "\nWith the older gate and server:\n\n" + c.scale.opening.table(oldRows)
	}
	return errors.Join(c.say(placeOf("opening"), started, 1, text), failedChecks(rows))
}

func (c *command) playOpening(ctx context.Context, side programs) ([]openingRow, error) {
	shop, err := c.startCeiling("-http")
	if err != nil {
		return nil, err
	}
	defer shop.Kill()
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return nil, err
	}
	o := &opening{openingScale: c.scale.opening, cli: side.cli, shop: shop.Addr, listen: daemon.Loopback(ports[0].Client), seen: newOpeningRecord()}
	o.pages = make([]openingPage, o.buyers)
	var result *crowd.Result
	err = withSaleOf(side.server, 1, func(s *sale) (err error) {
		o.sale = s
		result, err = o.run(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return o.rows(result), nil
}

func (o *opening) run(ctx context.Context) (*crowd.Result, error) {
	if err := o.startGate(); err != nil {
		return nil, err
	}
	defer func() {
		if o.gate != nil {
			o.gate.Kill()
		}
	}()
	o.browsers = newBrowsers(o.listen, o.buyers)
	o.browsers.Done = &url.URL{Path: openingDone}
	defer o.browsers.close()

	o.start = time.Now()
	if err := o.sale.announceDraw(o.start.Add(o.countdown), 60*openingRate); err != nil {
		return nil, err
	}
	ctx, abort := context.WithCancelCause(ctx)
	var events sync.WaitGroup
	defer events.Wait()
	defer abort(nil)
	for _, event := range []func(context.Context) error{o.readDraw, o.interrupt} {
		events.Go(func() { // ends with ctx
			if err := event(ctx); err != nil {
				abort(err)
			}
		})
	}
	return crowd.Run(ctx, o, crowd.Options{
		Buyers: o.buyers, Pace: openingRate, Over: o.countdown - lastArrival, Visit: o.visit,
		Duration: o.countdown + o.open + o.outage + o.reopen, Grace: openingGrace, Workers: browserConns,
		Timed: o.noteTiming, Progress: func(s crowd.Sample) {
			if err := o.sample(s); err != nil {
				abort(err)
			}
		},
	})
}

// announceDraw starts a countdown, after which the room admits buyers in random order.
func (s *sale) announceDraw(opens time.Time, perMinute int) error {
	controls := fmt.Sprintf(`{"capacity":%d,"rate":"%d/m","shuffle":true,"open_at":%q}`, allPermits, perMinute, opens.Format(time.RFC3339Nano))
	return s.control(http.MethodPatch, "door", controls)
}

func (o *opening) now() time.Duration { return time.Since(o.start) }

func (o *opening) startGate() error {
	gate, err := o.sale.startGate(o.cli, o.shop, "--listen", o.listen, "--done", openingDone)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.gate = gate
	if o.stopped > 0 {
		o.back = o.now()
	}
	return err
}

// interrupt stops the gate at its time, and starts it again after the outage.
func (o *opening) interrupt(ctx context.Context) error {
	if err := o.sleepUntil(ctx, o.countdown+o.open); err != nil {
		return err
	}
	o.mu.Lock()
	gate := o.gate
	o.gate, o.stopped = nil, o.now()
	o.mu.Unlock()
	if err := gate.Stop(); err != nil {
		return fmt.Errorf("%w: %s", err, gate.Log())
	}
	if err := o.sleepUntil(ctx, o.countdown+o.open+o.outage); err != nil {
		return err
	}
	return o.startGate()
}

func (o *opening) sleepUntil(ctx context.Context, at time.Duration) error {
	return sleep(ctx, at-o.now())
}

func sleep(ctx context.Context, d time.Duration) error {
	if !pause.For(d, ctx.Done()) {
		return context.Cause(ctx)
	}
	return nil
}

// phaseOf returns the phase of a request that was sent at that time and ends now. The caller holds mu.
func (o *opening) phaseOf(sent time.Duration) phase {
	switch {
	case o.stopped == 0:
		return beforeOutage
	case o.back == 0 || sent < o.back:
		return duringOutage
	}
	return afterOutage
}

// Ask implements crowd.Room, and records what each attempt of a browser has met.
func (o *opening) Ask(ctx context.Context, q crowd.Request) (crowd.Reply, error) {
	sent := o.now()
	reply, err := o.askOrReload(ctx, q)
	canceled := ctx.Err() != nil
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.noteAttempt(o.phaseOf(sent), sent, q, reply.Problem != "" && !canceled)
	return reply, err
}

func (o *opening) noteTiming(t crowd.Timing) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.noteTiming(o.phaseOf(t.Due), t)
}

// sample reads what the processes have used, and shows the progress.
func (o *opening) sample(s crowd.Sample) error {
	if int(s.At.Seconds())%int(progressInterval.Seconds()) == 0 {
		fmt.Fprintf(os.Stderr, "opening: %v, %d waiting, %d admitted\n", s.At.Round(time.Second), s.Stages[crowd.Queued], s.Admitted())
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.gate == nil {
		return nil
	}
	if err := o.gate.EndedByItself(); err != nil {
		return fmt.Errorf("the gate failed: %w: %s", err, o.gate.Log())
	}
	now := o.now()
	gateCPU, gateErr := load.CPUTime(o.gate.PID)
	serverCPU, serverErr := load.CPUTime(o.sale.leader.PID())
	ownCPU, ownErr := load.CPUTime(os.Getpid())
	rss, rssErr := o.gate.PeakRSS()
	o.seen.gateRSS = max(o.seen.gateRSS, rss)
	of := &o.seen.phases[o.phaseOf(now)]
	of.cpu = append(of.cpu, cpuSample{now, [processes]time.Duration{gateCPU, serverCPU, ownCPU}})
	return errors.Join(gateErr, serverErr, ownErr, rssErr)
}
