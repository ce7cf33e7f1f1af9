package rehearse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

// longEstimate separates the estimates that a buyer plans by from the many that it gets in the last seconds.
const longEstimate = time.Minute

// After an opening with more than promptCrowd buyers, a server waits for the head of its queue to
// poll, for up to openingWait.
const (
	promptCrowd = 4000
	openingWait = time.Minute
)

const lumpedAdvice = "The gate probably sees one address for all of them. Run it without that flag for the drill, " +
	"or have the proxy and the gate trust this machine's X-Forwarded-For. To rehearse the limit itself, pass --addresses 1."

// RoomOutcome is what the drill of a waiting room has shown.
type RoomOutcome struct {
	Passed  bool     `json:"passed"`
	Verdict string   `json:"verdict"`
	Broken  []string `json:"broken"` // guarantees, each with its evidence
	Seconds float64  `json:"seconds"`

	Buyers   int       `json:"buyers"`
	Mix      crowd.Mix `json:"mix"`
	Capacity int       `json:"capacity,omitempty"`
	Rate     string    `json:"rate,omitempty"`
	Visit    float64   `json:"visit_seconds"`
	Seed     uint64    `json:"seed"`

	Admitted     int         `json:"admitted"`
	Admissions   Admissions  `json:"admissions"`
	Kinds        []KindCount `json:"kinds"`
	Overtakings  *int        `json:"overtakings"` // nil if the order was not checked
	PeakInside   int         `json:"peak_inside"`
	RateExceeded bool        `json:"rate_exceeded"`
	ETA          Ratios      `json:"eta_ratio"`      // eta_seconds divided by the real wait
	LongETA      Ratios      `json:"long_eta_ratio"` // the same, of estimates of a minute or more
	Shop         *ShopCount  `json:"shop,omitempty"` // nil unless browsers entered it

	Latency Latencies `json:"latency"`
	TooSlow string    `json:"too_slow,omitempty"` // gate, server, shop or drill, if the crowd was not served

	Requests    int     `json:"requests"`
	Retries     int     `json:"retries"`
	LastProblem string  `json:"last_problem,omitempty"` // why the last failed request failed
	Lag         float64 `json:"generator_lag_seconds"`  // the longest delay of a poll
	ArrivalLag  float64 `json:"arrival_lag_seconds"`
	Joined      int     `json:"joined"`                // buyers that got a place
	Due         int     `json:"due"`                   // buyers that were to arrive before the end
	KeptOut     int     `json:"kept_out,omitempty"`    // buyers that a limit per address made wait for a place
	Connections int     `json:"connections,omitempty"` // that the buyers opened, with KeepConnections

	Gates   int          `json:"gates,omitempty"`
	Nodes   int          `json:"nodes,omitempty"`
	Machine string       `json:"machine"`
	Taken   time.Time    `json:"taken"`
	Events  []Event      `json:"events"`
	Samples []RoomSample `json:"samples"`
	Err     error        `json:"-"`

	pollsLate  bool   // the generator sent polls so late that buyers became overdue
	blame      string // explains TooSlow
	lumped     bool   // buyers were kept out for an address that they were not meant to share
	beforeSale bool   // the run ended during a countdown, or the wait that follows it
}

// Admissions is the pace of a room from the end of the warm-up until its queue emptied.
type Admissions struct {
	From      float64 `json:"from"` // seconds since the beginning
	To        float64 `json:"to"`
	PerSecond float64 `json:"per_second"`
	Ideal     float64 `json:"ideal_per_second,omitempty"`
	LimitedBy string  `json:"limited_by,omitempty"` // capacity or rate
	Share     float64 `json:"share_of_ideal,omitempty"`
}

// KindCount is what became of the buyers of one kind.
type KindCount struct {
	Kind     string `json:"kind"`
	Buyers   int    `json:"buyers"`
	Admitted int    `json:"admitted"`
	Waiting  int    `json:"waiting"`
	Left     int    `json:"left"`
	Lost     int    `json:"lost"` // came back, and found the place gone
}

// Ratios summarizes a distribution.
type Ratios struct {
	Count  int     `json:"count"`
	P10    float64 `json:"p10"`
	Median float64 `json:"median"`
	P90    float64 `json:"p90"`
}

// RoomSample is the crowd at one time.
type RoomSample struct {
	At       float64 `json:"at"`
	Waiting  int     `json:"waiting"` // without those who have left
	Inside   int     `json:"inside"`
	Admitted int     `json:"admitted"`
}

func summarize(sorted []float64) Ratios {
	n := len(sorted)
	if n == 0 {
		return Ratios{}
	}
	return Ratios{Count: n, P10: sorted[n/10], Median: sorted[n/2], P90: sorted[n*9/10]}
}

// measure evaluates a run, but gives no verdict yet. inOrder is false if the room may have shuffled its queue.
func (d *roomDrill) measure(r *crowd.Result, inOrder bool) *RoomOutcome {
	out := &RoomOutcome{Broken: []string{}, Seconds: r.Elapsed.Seconds(),
		Buyers: d.Buyers, Mix: d.Mix, Capacity: d.Capacity, Rate: d.Rate, Visit: d.Visit.Seconds(), Seed: d.Seed,
		Admissions: d.admissions(r), ETA: summarize(r.ETARatios(0)), LongETA: summarize(r.ETARatios(longEstimate)),
		Requests: r.Requests, Retries: r.Retries, LastProblem: r.LastProblem, Lag: r.Lag.Seconds(), ArrivalLag: r.ArrivalLag.Seconds(),
		Latency: d.stopwatch.latencies(), Due: r.Due,
		Nodes: d.Stage.Nodes, Machine: machine(), Taken: time.Now().UTC().Truncate(time.Second)}
	for kind, n := range r.Count() {
		count := KindCount{Kind: crowd.Kind(kind).String(), Admitted: n[crowd.Inside] + n[crowd.Served],
			Waiting: n[crowd.Queued], Left: n[crowd.Left], Lost: n[crowd.Lost]}
		count.Buyers = n[crowd.Outside] + count.Admitted + count.Waiting + count.Left + count.Lost
		out.Admitted += count.Admitted
		out.Joined += count.Buyers - n[crowd.Outside]
		if count.Buyers > 0 {
			out.Kinds = append(out.Kinds, count)
		}
	}
	for _, s := range r.Samples {
		out.Samples = append(out.Samples, RoomSample{s.At.Seconds(), s.Stages[crowd.Queued], s.Stages[crowd.Inside], s.Admitted()})
	}
	d.service.mu.Lock()
	out.Events = append([]Event{}, d.service.events...)
	d.service.mu.Unlock()

	out.beforeSale = r.Elapsed < saleStart(r)
	out.KeptOut, out.lumped = d.keptOut(r)
	d.checkLimits(out, r)
	if inOrder {
		out.checkOrder(r)
	}
	if out.Latency.shortfall() != "" {
		out.TooSlow, out.blame = d.blame(r, &out.Latency)
	}
	out.pollsLate = r.Lag > r.Options.Claim
	if !out.pollsLate { // otherwise the buyers came back later than their kinds do
		out.checkPlaces(r)
	}
	return out
}

// saleStart returns the time from which a room owes its full rate.
func saleStart(r *crowd.Result) time.Duration {
	if r.Opening > 0 && r.Due > promptCrowd {
		return r.Opening + openingWait
	}
	return r.Opening
}

func (d *roomDrill) admissions(r *crowd.Result) Admissions {
	to := r.BusyUntil()
	start := min(saleStart(r), to)
	from := min(max(start+2*d.Visit, d.Over), (start+to)/2) // a room starts empty, and takes two visits to settle
	a := Admissions{From: from.Seconds(), To: to.Seconds()}
	a.Ideal, a.LimitedBy = d.ideal()
	if to > from {
		a.PerSecond = float64(r.Admissions(from, to)) / (to - from).Seconds()
	}
	if a.Ideal > 0 {
		a.Share = a.PerSecond / a.Ideal
	}
	return a
}

// keptOut counts the buyers who met a limit per address, and reports whether the options do not
// explain that. With Addresses they do, unless such a buyer's address never had a place.
func (d *roomDrill) keptOut(r *crowd.Result) (count int, lumped bool) {
	deferred := r.Deferred()
	if d.Addresses == 0 {
		return len(deferred), len(deferred) > 0
	}
	hadPlace := make([]bool, d.Addresses)
	for i := range r.Buyers {
		if r.Buyers[i].Stage != crowd.Outside {
			hadPlace[i%d.Addresses] = true
		}
	}
	return len(deferred), slices.ContainsFunc(deferred, func(i int) bool { return !hadPlace[i%d.Addresses] })
}

func (o *RoomOutcome) violated(format string, args ...any) {
	o.Broken = append(o.Broken, fmt.Sprintf(format, args...))
}

func (d *roomDrill) checkLimits(out *RoomOutcome, r *crowd.Result) {
	out.PeakInside = r.PeakInside()
	if d.Capacity > 0 && out.PeakInside > d.Capacity {
		out.violated("%s buyers were inside at once, above the capacity of %s", grouped(out.PeakInside), grouped(d.Capacity))
	}
	if d.perSecond == 0 {
		return
	}
	burst, exceeded := r.RateExcess(d.perSecond)
	if exceeded {
		out.RateExceeded = true
		out.violated("%s permits were granted from %.1f s to %.1f s, above the rate of %s",
			grouped(burst.Grants), burst.From.Seconds(), burst.To.Seconds(), d.Rate)
	}
}

func (o *RoomOutcome) checkOrder(r *crowd.Result) {
	found := r.Overtakings()
	o.Overtakings = new(len(found))
	if len(found) > 0 {
		first := found[0]
		o.violated("%s overtook one that followed the hint; buyer %d was admitted at %.1f s, ahead of buyer %d",
			buyerCount(len(found)), first.Later, r.Buyers[first.Later].Admitted.Seconds(), first.Earlier)
	}
}

// checkPlaces finds buyers who lost a place that they should have kept. A rare poller may miss three offers, and an operator may
// remove anyone.
func (o *RoomOutcome) checkPlaces(r *crowd.Result) {
	wronged := func(b crowd.Buyer) bool { return b.Stage == crowd.Lost && b.Kind != crowd.Rare && b.Ended != "removed" }
	first := slices.IndexFunc(r.Buyers, wronged)
	if first < 0 {
		return
	}
	count := 0
	for _, b := range r.Buyers {
		if wronged(b) {
			count++
		}
	}
	b := &r.Buyers[first]
	o.violated("%s lost their place; the first is buyer %d (%v), with the cause %.20q", buyerCount(count), first, b.Kind, b.Ended)
}

// judge gives the verdict. ended is what ended the run early, or nil.
func (o *RoomOutcome) judge(ended error) {
	elapsed := seconds(o.Seconds * 1e3)
	switch {
	case len(o.Broken) > 0:
		o.Err, o.Verdict = fmt.Errorf("%w: %s", ErrFailed, o.Broken[0]), "FAILED: "+o.Broken[0]+"."
	case errors.Is(ended, context.Canceled):
		o.Err, o.Verdict = ended, fmt.Sprintf("Interrupted after %s, with no guarantee violated.", elapsed)
	case errors.Is(ended, crowd.ErrNoDescriptors), errors.Is(ended, crowd.ErrNoPorts):
		o.TooSlow = slowDrill
		o.Err, o.Verdict = fmt.Errorf("%w: %w", ErrVoid, ended), fmt.Sprintf("Invalid run: after %s, %v.", elapsed, ended)
	case ended != nil:
		o.Err, o.Verdict = ended, fmt.Sprintf("ABORTED after %s: %v", elapsed, ended)
	case o.lumped:
		o.Err = fmt.Errorf("%w: a limit per address kept buyers out", ErrVoid)
		o.Verdict = fmt.Sprintf("Invalid run: the gate's --places-per-address kept %s of %s out, so their load was not applied. %s",
			grouped(o.KeptOut), buyerCount(o.Due), lumpedAdvice)
	case o.TooSlow == slowDrill:
		o.Err = fmt.Errorf("%w: the generator fell behind", ErrVoid)
		o.Verdict = fmt.Sprintf("Invalid run: %s. %s", o.Latency.shortfall(), o.blame)
	case o.TooSlow != "":
		o.Err = fmt.Errorf("%w: %s", ErrFailed, o.Latency.shortfall())
		o.Verdict = fmt.Sprintf("FAILED: %s. %s", o.Latency.shortfall(), o.blame)
	case o.pollsLate:
		o.Err = fmt.Errorf("%w: the generator fell behind", ErrVoid)
		o.Verdict = fmt.Sprintf("Invalid run: polls were sent up to %s late. Use fewer --buyers or more --connections.", seconds(o.Lag*1e3))
	case o.Admitted == 0 && o.beforeSale:
		o.Err = fmt.Errorf("%w: no buyer was admitted", ErrVoid)
		o.Verdict = "Invalid run: no buyer was admitted yet. A large crowd starts to enter up to a minute after the opening, so use a longer --duration."
	case o.Admitted == 0:
		o.Err, o.Verdict = fmt.Errorf("%w: no buyer was admitted", ErrVoid), "Invalid run: no buyer was admitted."
	default:
		o.Passed = true
		o.Verdict = fmt.Sprintf("Passed: %s admitted in %s, with no guarantee violated.", buyersWere(o.Admitted, o.Joined), elapsed)
	}
}
