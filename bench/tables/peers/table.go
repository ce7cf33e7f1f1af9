package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// table is what was measured, by peer and measure.
type table struct {
	peers    []peer
	measures []measure
	idleWait time.Duration // before each measurement, at most
	latency  bool          // p99 is printed too

	results    map[string]map[string][]load.Result
	notOffered map[[2]string]bool // by the names of peer and measure
	disturbed  int                // measurements that began on a busy machine
}

// take measures once, and again if it came to nothing: a leader has changed, or the machine stood still. What a peer does not offer has no
// result; what failed each time has one without grants, so that the others' are not lost.
// The only error is errViolation.
func (t *table) take(ctx context.Context, p peer, m measure, length time.Duration) (load.Result, error) {
	var r load.Result
	for try := 0; try < tries && r.Grants == 0 && ctx.Err() == nil; try++ {
		var err error
		if r, err = m.run(p, length); errors.Is(err, errNot) {
			t.notOffered[[2]string{p.name(), m.name}] = true
			return r, nil
		}
		if errors.Is(err, errViolation) {
			return load.Result{}, fmt.Errorf("%s, %s: %w", p.name(), m.name, err)
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "try %d of %d: %s, %s: %v\n", try+1, tries, p.name(), m.name, err)
			r = load.Result{}
		}
	}
	if t.results[p.name()] == nil {
		t.results[p.name()] = map[string][]load.Result{}
	}
	t.results[p.name()][m.name] = append(t.results[p.name()][m.name], r)
	return r, nil
}

// busy is the share of its cores from which on somebody has no time left.
const busy = 0.9

// limitedByClient says that a rate is the client's and not the server's: the client had no time left, and the server had. The load generator
// has one core at most; a library may take all, and is the limit if they are in use and most of them by it.
func limitedByClient(r load.Result) bool {
	if r.Workload == byLibrary {
		return r.GeneratorCores+r.ServerCores > busy*float64(runtime.NumCPU()) && r.GeneratorCores > r.ServerCores
	}
	return r.GeneratorCores > busy && r.ServerCores < busy
}

// of are the values of all runs, and whether the client was the limit in most of them.
func (t *table) of(p peer, m measure, value func(load.Result) float64) (values []float64, void bool) {
	limited := 0
	for _, r := range t.results[p.name()][m.name] {
		if r.Grants == 0 {
			continue
		}
		values = append(values, value(r))
		if limitedByClient(r) {
			limited++
		}
	}
	return values, 2*limited > len(values) && !isBaseline(p)
}

func perSecond(r load.Result) float64 { return r.GrantsPerSecond }

func serverMicros(r load.Result) float64 { return 1e6 * r.ServerCores / r.GrantsPerSecond }

func p99Millis(r load.Result) float64 { return load.Microseconds(r.AcquireTimes, 99) / 1e3 }

func clientMicros(r load.Result) float64 { return 1e6 * r.GeneratorCores / r.GrantsPerSecond }

// markdown returns the table to publish. Each cell has a rate and, below it, Ticketing's rate divided by that rate within a run.
func (t *table) markdown() string {
	var b strings.Builder
	t.rows(&b, "service: rate<br>Ticketing ÷ service", func(m measure) string { return m.name }, func(p peer, m measure) string {
		values, limited := t.of(p, m, perSecond)
		switch {
		case limited:
			return rate(values) + "<br>client-bound"
		case len(values) == 0 || t.reference(p) == p:
			return rate(values)
		}
		return rate(values) + "<br>" + t.ratio(p, m)
	})
	if versions := t.versions(); len(versions) > 0 {
		fmt.Fprintf(&b, "\nVersions: %s.\n", strings.Join(versions, ", "))
	}
	if t.disturbed > 0 {
		fmt.Fprintf(&b, "\nMeasurements that began on a busy machine: %d.\n", t.disturbed)
	}
	if failed := t.failures(); failed > 0 {
		fmt.Fprintf(&b, "\nMeasurements that failed and are left out: %d.\n", failed)
	}
	return b.String()
}

// failures counts the measurements without a grant.
func (t *table) failures() (count int) {
	for _, byMeasure := range t.results {
		for _, runs := range byMeasure {
			for _, r := range runs {
				if r.Grants == 0 {
					count++
				}
			}
		}
	}
	return count
}

// workload is the name of a measure without the unit of its rate.
func (m measure) workload() string {
	_, workload, _ := strings.Cut(m.name, ", ")
	return workload
}

// costs returns the tables of latency, if it is wanted, and of the CPU time of all of a service's processes.
func (t *table) costs() string {
	var b strings.Builder
	if t.latency {
		t.costRows(&b, "p99 of an acquire, ms", p99Millis)
		b.WriteByte('\n')
	}
	t.costRows(&b, "server CPU per grant, µs", serverMicros)
	return b.String()
}

// costRows writes a table of medians.
func (t *table) costRows(b *strings.Builder, title string, value func(load.Result) float64) {
	t.rows(b, title, measure.workload, func(p peer, m measure) string { return t.median(p, m, value) })
}

// versions names each other product once.
func (t *table) versions() (named []string) {
	for _, p := range t.peers {
		product, _, _ := strings.Cut(p.name(), ",")
		version := p.version()
		if versionNumber.MatchString(version) && !slices.Contains(named, product+" "+version) {
			named = append(named, product+" "+version)
		}
	}
	return named
}

// method returns the table of each service's version and lock recipe. A cluster of a service that is listed has no row of its own.
func (t *table) method() string {
	var b strings.Builder
	b.WriteString("| service | version | lock |\n| --- | --- | --- |\n")
	listed := map[string]bool{}
	for _, p := range t.peers {
		if !listed[p.how()] {
			listed[p.how()] = true
			fmt.Fprintf(&b, "| %s | %s | %s |\n", p.name(), p.version(), p.how())
		}
	}
	return b.String()
}

// details returns the costs of the servers and the clients, the median of every ratio, and the fairness of each service.
func (t *table) details() string {
	var b strings.Builder
	b.WriteString(t.costs() + "\n")
	t.rows(&b, "client CPU per grant, µs", measure.workload, func(p peer, m measure) string { return t.median(p, m, clientMicros) })
	b.WriteByte('\n')
	t.rows(&b, "Ticketing's rate ÷ service's", measure.workload, func(p peer, m measure) string {
		if t.reference(p) == p {
			return "–"
		}
		ratios, _ := t.ratios(p, m)
		return paper.Spread(ratios, 2)
	})
	if queues := t.waits(); queues != "" {
		b.WriteString("\nFairness on a hot key (max ÷ p50 of the wait, in grants and in time; 1 is even): " + queues + "\n")
	}
	fmt.Fprintf(&b, "\nA ratio is invalid if the service took more than %v to grant each client its first lock.\n", settling)
	return b.String()
}

func (t *table) median(p peer, m measure, value func(load.Result) float64) string {
	values, _ := t.of(p, m, value)
	if len(values) == 0 || paper.Median(values) == 0 {
		return "–"
	}
	return digits(paper.Median(values))
}

// rows write a table with a row for each peer.
func (t *table) rows(b *strings.Builder, title string, head func(measure) string, cell func(peer, measure) string) {
	b.WriteString("| " + title + " |")
	for _, m := range t.measures {
		fmt.Fprintf(b, " %s |", head(m))
	}
	b.WriteString("\n| --- |" + strings.Repeat(" --- |", len(t.measures)) + "\n")
	for _, p := range t.peers {
		fmt.Fprintf(b, "| %s |", p.name())
		for _, m := range t.measures {
			b.WriteString(" " + cell(p, m) + " |")
		}
		b.WriteByte('\n')
	}
}

// enoughWaits is how many a median and a longest one need.
const enoughWaits = 100

// waits says how evenly a queue serves, for each peer that has shown it.
func (t *table) waits() string {
	var all []string
	for _, p := range t.peers {
		var shown []string
		for _, m := range t.measures {
			var grants, times []float64
			for _, r := range t.results[p.name()][m.name] {
				if m.queue && r.Grants > 0 && r.AcquireTimes.TotalCount() >= enoughWaits {
					grants, times = append(grants, uneven(r.GrantsBefore)), append(times, uneven(r.AcquireTimes))
				}
			}
			if len(grants) > 0 {
				shown = append(shown, fmt.Sprintf("%.1f and %.1f (%s)", paper.Median(grants), paper.Median(times), m.workload()))
			}
		}
		if len(shown) > 0 {
			all = append(all, p.name()+" "+strings.Join(shown, ", "))
		}
	}
	return strings.Join(all, "; ")
}

// uneven is the highest value, divided by the median.
func uneven(h interface{ ValueAtPercentile(float64) int64 }) float64 {
	return float64(h.ValueAtPercentile(100)) / float64(max(1, h.ValueAtPercentile(50)))
}

// bars are the figures of the picture: what a single node does for a hot key, and for own keys.
func (t *table) bars() map[string][]paper.Bar {
	groups := map[string][]paper.Bar{}
	for title, name := range map[string]string{"One hot key, 1,000 waiters: handoffs per second": "handoffs/s, 1,000 waiters",
		"Uncontended keys, 64 connections: acquire/release pairs per second": "pairs/s, 64 × 1"} { // order does not matter
		for _, p := range t.peers {
			switch p.(type) {
			case *baseline, *httpLocks:
				continue
			}
			if t.reference(p) != p && t.ratio(p, measure{name: name}) == invalidRatio {
				continue
			}
			if values, void := t.of(p, measure{name: name}, perSecond); len(values) > 0 && !void && t.reference(p).(*ours).nodes == 1 {
				_, is := p.(*ours)
				groups[title] = append(groups[title], paper.Bar{Name: p.name(), Value: paper.Median(values), Ours: is})
			}
		}
	}
	return groups
}

// digits shows three of them, and no exponent.
func digits(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

func rate(values []float64) string {
	if len(values) == 0 {
		return "–"
	}
	v := paper.Median(values)
	if v < 1000 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g k", v/1e3)
}

const invalidRatio = "invalid"

// ratio is void where the peer's client was its limit, or most runs are void; it is at least what it says where our client was the limit.
func (t *table) ratio(p peer, m measure) string {
	_, limited := t.of(p, m, perSecond)
	_, more := t.of(t.reference(p), m, perSecond)
	ratios, void := t.ratios(p, m)
	if limited || void > len(ratios) {
		return invalidRatio
	}
	if more && len(ratios) > 0 && !isBaseline(p) && !paper.Level(ratios) {
		return "≥ " + spread(ratios)
	}
	return spread(ratios)
}

// ratios divides Ticketing's rate by that of p within each run, and counts the runs that are void.
func (t *table) ratios(p peer, m measure) (ratios []float64, void int) {
	for run, r := range t.results[p.name()][m.name] {
		own := t.results[t.reference(p).name()][m.name][run]
		switch {
		case own.Grants == 0 || r.Grants == 0:
		case own.Void+r.Void != "":
			void++
		default:
			ratios = append(ratios, own.GrantsPerSecond/r.GrantsPerSecond)
		}
	}
	return ratios, void
}

// spread gives a close result a second decimal: 0.95 must not read as 1.0.
func spread(ratios []float64) string {
	if len(ratios) > 0 && paper.Median(ratios) < 2 {
		return paper.Ratio(ratios, 2)
	}
	return paper.Ratio(ratios, 1)
}

// reference is the Ticketing that a peer is held against: the last one in front of it.
func (t *table) reference(p peer) peer { return reference(t.peers, p) }

func reference(peers []peer, p peer) (found peer) {
	for _, q := range peers {
		switch q.(type) {
		case *ours, *httpLocks:
			found = q
		}
		if q == p {
			break
		}
	}
	return found
}
