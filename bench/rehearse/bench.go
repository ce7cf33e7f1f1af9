package rehearse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/load"
)

// Workload says what a measurement does.
type Workload string

// The workloads. Pair: acquire and release of own keys, which no one else wants. Hot: keys that everybody waits for, handed from one
// to the next. Mixed: shared keys, some wanted more than others, held for a time, with some who do not queue and some who die.
const (
	Pair  Workload = "pair"
	Hot   Workload = "hot"
	Mixed Workload = "mixed"
)

// BenchOptions say what is measured.
type BenchOptions struct {
	Stage    Stage
	Workload Workload
	Conns    int
	Depth    int // clients on each connection
	Keys     int // shared by all (hot, mixed)
	KeyBytes int
	Skew     float64       // of shared keys: exponent of Zipf's law, above 1; 0: all keys alike
	Hold     time.Duration // on average
	Lease    time.Duration // whole seconds
	Wait     time.Duration // whole seconds
	Try      float64       // share of acquires that do not queue
	Die      float64       // share of holders that never release
	Rate     float64       // arrivals a second, evenly spaced (open loop); 0: each client begins again at once (closed loop)
	Warm     time.Duration
	Duration time.Duration
	Output   Output
}

// BenchDefaults measures the plainest thing for ten seconds.
func BenchDefaults() BenchOptions {
	return BenchOptions{Workload: Pair, Conns: 64, Depth: 16, Keys: 1, KeyBytes: 24, Lease: 10 * time.Second, Wait: 60 * time.Second,
		Warm: time.Second, Duration: 10 * time.Second}
}

// MixedDefaults are what a mixed load is where the options say nothing. given says whether one is set: keys, skew, hold, try, die.
func (o *BenchOptions) MixedDefaults(given func(option string) bool) {
	for option, set := range map[string]func(){ // order does not matter: each sets its own
		"keys": func() { o.Keys = 10_000 }, "skew": func() { o.Skew = 1.1 }, "hold": func() { o.Hold = time.Millisecond },
		"try": func() { o.Try = 0.1 }, "die": func() { o.Die = 0.0001 },
	} {
		if !given(option) {
			set()
		}
	}
}

// run is the load that the options ask for.
func (o *BenchOptions) run() (interface {
	Run(load.Target) (load.Result, error)
}, error) {
	for name, d := range map[string]time.Duration{"lease": o.Lease, "wait": o.Wait} { // order does not matter: one is enough
		if d%time.Second != 0 || d < 0 || d > 255*time.Second {
			return nil, fmt.Errorf("%w: --%s must be whole seconds up to 255, not %v", ErrOptions, name, d)
		}
	}
	visits := load.Visits{Conns: o.Conns, Depth: o.Depth, KeyBytes: o.KeyBytes, Wait: uint8(o.Wait / time.Second), Lease: uint8(o.Lease / time.Second),
		Hold: o.Hold, Try: o.Try, Die: o.Die, Rate: o.Rate, Warm: o.Warm, Measure: o.Duration}
	switch {
	case o.Duration < 100*time.Millisecond:
		return nil, fmt.Errorf("%w: --duration must be at least 100 ms, not %v", ErrOptions, o.Duration)
	case o.Lease < time.Second || o.Lease > 250*time.Second:
		return nil, fmt.Errorf("%w: --lease must be 1 to 250 s, not %v", ErrOptions, o.Lease)
	case o.Warm < 0 || o.Hold < 0:
		return nil, fmt.Errorf("%w: --warm and --hold must not be negative", ErrOptions)
	case !(o.Rate >= 0 && o.Rate <= MaxRate):
		return nil, fmt.Errorf("%w: --rate must be 0 to %s, not %v", ErrOptions, grouped(MaxRate), o.Rate)
	case o.Conns < 1 || o.Conns > MaxConns || o.Depth < 1:
		return nil, fmt.Errorf("%w: --connections must be 1 to %d and --depth at least 1, not %d and %d", ErrOptions, MaxConns, o.Conns, o.Depth)
	case o.Workload != Pair && o.Workload != Hot && o.Workload != Mixed:
		return nil, fmt.Errorf("%w: --workload must be %s, %s or %s, not %q", ErrOptions, Pair, Hot, Mixed, o.Workload)
	case o.Workload == Pair && (o.Keys != 1 || o.Skew != 0):
		return nil, fmt.Errorf("%w: --keys and --skew do not apply to workload %s, where each client has its own key", ErrOptions, Pair)
	case o.Workload == Pair:
		return visits, nil
	case o.Keys < 1:
		return nil, fmt.Errorf("%w: --keys must be at least 1, not %d", ErrOptions, o.Keys)
	case o.Workload == Hot && o.Rate == 0 && o.Hold == 0 && o.Wait > 0 && o.Skew == 0 && o.Try == 0 && o.Die == 0:
		waiters := o.Conns*o.Depth/o.Keys - 1
		if waiters < 1 {
			return nil, fmt.Errorf("%w: with %d keys for %d clients, no client would wait; lower --keys", ErrOptions, o.Keys, o.Conns*o.Depth)
		}
		return load.HotKeys{Keys: o.Keys, Waiters: waiters, Conns: o.Conns, KeyBytes: o.KeyBytes, Wait: visits.Wait, Lease: visits.Lease, Warm: o.Warm,
			Measure: o.Duration}, nil
	}
	visits.Keys, visits.Skew = o.Keys, o.Skew
	return visits, nil
}

// ErrVoid is a measurement that says nothing about the service; the result says why.
var ErrVoid = errors.New("void")

// Bench measures a service and shows the result. The error is ErrOptions, ErrVoid, ErrFailed where the service broke a promise, or
// what ended the measurement, as the end of ctx does.
func Bench(ctx context.Context, o BenchOptions) (*load.Result, error) {
	run, err := o.run()
	if err == nil {
		err = o.Output.check()
	}
	if err != nil {
		return nil, err
	}
	service, err := o.Stage.start(ctx, o.Conns, "MAX_WAITERS=16384", "MAX_TOTAL_WAITERS=65536")
	if err != nil {
		return nil, err
	}
	defer service.stop()
	service.invite(o.Output.Text)
	service.watch(time.Now().Add(o.Warm))
	var samples []Sample
	last := Sample{}
	shown := o.Output.progress(int(o.Duration/time.Millisecond), func(done int) string { return fmt.Sprintf("%.0f of %.0f s", float64(done)/1e3, o.Duration.Seconds()) })
	service.target.Watch = func(since time.Duration, r *load.Result) error {
		if err := ctx.Err(); err != nil || since == 0 {
			return err
		}
		s := Sample{At: since.Seconds(), total: counts{Grants: int(r.Grants), Busy: int(r.Busy)}}
		span := s.At - last.At
		s.Grants, s.Busy = float64(s.total.Grants-last.total.Grants)/span, float64(s.total.Busy-last.total.Busy)/span
		s.P50, s.P99 = load.Microseconds(r.AcquireTimes, 50)/1e3, load.Microseconds(r.AcquireTimes, 99)/1e3
		samples, last = append(samples, s), s
		shown.show(int(since/time.Millisecond), fmt.Sprintf("grants/s %s  busy/s %s  wait p50 %s p99 %s", grouped(int(s.Grants)), grouped(int(s.Busy)),
			seconds(s.P50), seconds(s.P99)), s.At)
		return nil
	}
	r, err := run.Run(service.target)
	r.Workload = string(o.Workload)
	shown.end()
	if r.Grants == 0 && r.Void == "" {
		r.Void = "nothing was granted"
	}
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, fmt.Errorf("%w%s", err, service.hint(o.Conns, err))
	case len(r.Violations) > 0:
		err = fmt.Errorf("%w: %s", ErrFailed, r.Violations[0])
	case r.Void != "":
		err = fmt.Errorf("%w: %s", ErrVoid, r.Void)
	}
	return &r, errors.Join(o.write(&r, samples), err)
}

// write writes the result to all places that were asked for.
func (o *BenchOptions) write(r *load.Result, samples []Sample) (err error) {
	out := &o.Output
	if out.Text != nil {
		_, err = fmt.Fprint(out.Text, benchText(r))
	}
	if out.JSON != "" {
		err = errors.Join(err, writeJSON(out.JSON, r))
	}
	if out.Histograms != "" {
		err = errors.Join(err, writeHistograms(out.Histograms, time.Now(), map[string]*hdrhistogram.Histogram{
			"acquire": r.AcquireTimes, "release": r.ReleaseTimes, "handoff": r.HandOverTimes}))
	}
	if out.Report != "" {
		err = errors.Join(err, writeReport(out.Report, benchPage(r, samples)))
	}
	return err
}

// benchRows are the result for people, a line each.
func benchRows(r *load.Result) [][2]string {
	us := func(v float64) string { return seconds(v / 1e3) }
	rows := [][2]string{
		{"grants", grouped(int(r.GrantsPerSecond)) + " per second"},
		{"replies", grouped(int(r.RepliesPerSecond)) + " per second"},
		{"acquire latency", fmt.Sprintf("p50 %s, p99 %s, max %s", us(r.AcquireP50), us(r.AcquireP99), us(r.AcquireMax))},
	}
	add := func(when bool, name, format string, args ...any) {
		if when {
			rows = append(rows, [2]string{name, fmt.Sprintf(format, args...)})
		}
	}
	add(r.HandOvers > 0, "handoff", "p50 %s, p99 %s, from a release to the next grant", us(r.HandOverP50), us(r.HandOverP99))
	add(r.RoundTripP50 > 0, "release", "p50 %s", us(r.RoundTripP50))
	add(r.Arrivals > 0, "arrivals", "%s planned, %s not sent", grouped(int(r.Arrivals)), grouped(int(r.Unsent)))
	add(r.Busy+r.TimedOut+r.Lost+r.Died > 0, "failures", "%s busy, %s timed out, %s lost; %s crashed", grouped(int(r.Busy)), grouped(int(r.TimedOut)),
		grouped(int(r.Lost)), counted(int(r.Died), "holder", "holders"))
	add(r.ServerCores > 0, "server", "%.2f cores, %.2f µs of CPU per reply", r.ServerCores, r.ServerCPUPerOp)
	add(true, "load generator", "%.2f cores%s", r.GeneratorCores, limited(r))
	add(true, "load", "%s, %d connections × %d, keys of %d bytes, %.1f s; %s", r.Workload, r.Conns, r.Depth, r.KeyBytes, r.Seconds, machine())
	return rows
}

// limited warns where the client may be what was measured.
func limited(r *load.Result) string {
	if r.GeneratorCores > 0.9 {
		return "; the generator may be the bottleneck"
	}
	return ""
}

func benchVerdict(r *load.Result) string {
	switch {
	case len(r.Violations) > 0:
		return "FAILED: a guarantee was violated: " + r.Violations[0]
	case r.Void != "":
		return "Invalid run: " + r.Void
	}
	return fmt.Sprintf("%s grants per second.", grouped(int(r.GrantsPerSecond)))
}

func benchText(r *load.Result) string {
	text := "\n" + benchVerdict(r) + "\n\n"
	for _, row := range benchRows(r) {
		text += fmt.Sprintf("  %-18s %s\n", row[0], row[1])
	}
	return text
}

func benchPage(r *load.Result, samples []Sample) page {
	p := page{Title: "Benchmark: " + r.Workload, Passed: len(r.Violations) == 0 && r.Void == "", Verdict: benchVerdict(r), Broken: r.Violations,
		Rows: benchRows(r), Figures: []figure{
			{"Grants", grouped(int(r.GrantsPerSecond)) + "/s", "acquired and released"},
			{"Wait p50", seconds(r.AcquireP50 / 1e3), "from acquire to grant"},
			{"Wait p99", seconds(r.AcquireP99 / 1e3), "max " + seconds(r.AcquireMax/1e3)},
		}}
	rate := plot{Lines: []plotLine{{"Grants", "/s"}, {"Busy", "/s"}}, Values: make([][]*float64, 2), Marks: []mark{}}
	for i := range samples {
		s := &samples[i]
		rate.Times = append(rate.Times, s.At)
		rate.Values[0], rate.Values[1] = append(rate.Values[0], &s.Grants), append(rate.Values[1], &s.Busy)
	}
	p.Plots = slices.DeleteFunc([]plot{rate, percentiles("percentile of acquires", r.AcquireTimes)}, func(p plot) bool { return len(p.Times) == 0 })
	return p
}
