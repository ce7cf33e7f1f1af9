package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

const (
	// A room is at its full rate when it admits fullShare of it in a fullWindow.
	fullShare  = 0.9
	fullWindow = 10 * time.Second
	// maxCrowdLag is how late the generator may send a request before its crowd is no longer the one described.
	maxCrowdLag = 3 * time.Second
)

// phase is a part of an opening. A request that overlaps the outage belongs to it.
type phase int

const (
	beforeOutage phase = iota
	duringOutage
	afterOutage
	phases
)

// The processes whose CPU time an opening reads.
const (
	gateProcess = iota
	serverProcess
	generatorProcess
	processes
)

type cpuSample struct {
	at   time.Duration
	used [processes]time.Duration
}

// phaseRecord is what the browsers have met in one phase.
type phaseRecord struct {
	polls          map[int]int  // sent in each second, with reloads and long polls
	toldOfOutage   map[int]bool // waiting buyers
	admittedSent   int
	admittedFailed int
	times          [crowd.Classes]*hdrhistogram.Histogram
	cpu            []cpuSample
}

// openingRecord is what an opening has shown. It is not safe for concurrent use.
type openingRecord struct {
	phases  [phases]phaseRecord
	gateRSS int64 // peak, in bytes
}

func newOpeningRecord() (r openingRecord) {
	for i := range r.phases {
		p := &r.phases[i]
		p.polls, p.toldOfOutage = map[int]int{}, map[int]bool{}
		for class := range p.times {
			p.times[class] = load.NewHistogram()
		}
	}
	return r
}

func (r *openingRecord) noteAttempt(in phase, sent time.Duration, q crowd.Request, failed bool) {
	p := &r.phases[in]
	if q.Verb == crowd.Enter || q.Verb == crowd.Release {
		p.admittedSent++
		if failed {
			p.admittedFailed++
		}
		return
	}
	if q.Verb != crowd.Join {
		p.polls[int(sent.Seconds())]++
	}
	if failed {
		p.toldOfOutage[q.Buyer] = true
	}
}

func (r *openingRecord) noteTiming(in phase, t crowd.Timing) {
	load.Note(r.phases[in].times[t.Class], t.End-t.Due)
}

func (p *phaseRecord) peakPolls() string {
	peak := 0
	for _, count := range p.polls {
		peak = max(peak, count)
	}
	return grouped(peak)
}

func (p *phaseRecord) p99(class crowd.Class) string {
	if p.times[class].TotalCount() == 0 {
		return "–"
	}
	return number(load.Microseconds(p.times[class], 99)/1e3, 0)
}

// cores returns the mean of a process, and its peak from one sample to the next.
func (p *phaseRecord) cores(process int) string {
	if len(p.cpu) < 2 {
		return "–"
	}
	between := func(a, b cpuSample) float64 { return float64(b.used[process]-a.used[process]) / float64(b.at-a.at) }
	peak := 0.0
	for i := 1; i < len(p.cpu); i++ {
		if p.cpu[i].at-p.cpu[i-1].at > time.Second/2 { // the last sample can follow another at once
			peak = max(peak, between(p.cpu[i-1], p.cpu[i]))
		}
	}
	return fmt.Sprintf("%.2f, %.2f", between(p.cpu[0], p.cpu[len(p.cpu)-1]), peak)
}

// openingRow is a figure with two cells.
type openingRow struct {
	figure, left, right string
	failed              bool
}

// rows have a cell for the time until the gate stops, and one for after its return.
func (o *opening) rows(r *crowd.Result) []openingRow {
	before, after := &o.seen.phases[beforeOutage], &o.seen.phases[afterOutage]
	both := func(figure string, of func(*phaseRecord) string) openingRow {
		return openingRow{figure: figure, left: of(before), right: of(after)}
	}
	outages := both("buyers told of an outage", func(p *phaseRecord) string { return grouped(len(p.toldOfOutage)) })
	outages.failed = len(before.toldOfOutage) > 0
	admitted := both("failed requests of admitted buyers", func(p *phaseRecord) string {
		return grouped(p.admittedFailed) + " of " + grouped(p.admittedSent)
	})
	admitted.failed = before.admittedFailed+after.admittedFailed > 0 || min(before.admittedSent, after.admittedSent) == 0
	lost, unheard := o.placesInDoubt(r)
	overtakers, overtaken := o.orderRows(r)
	lag := max(r.Lag, r.ArrivalLag)
	return []openingRow{
		outages,
		admitted,
		{figure: "buyers who lost their place, in the whole sale", right: grouped(lost), failed: lost > 0},
		{figure: "buyers whose place was not confirmed by the end", right: grouped(unheard), failed: unheard > 0},
		overtakers,
		overtaken,
		both("peak of polls/s", (*phaseRecord).peakPolls),
		{figure: "opening or return → first admission, s", left: firstAdmission(r, o.countdown, o.stopped), right: firstAdmission(r, o.back, r.Elapsed)},
		{figure: "opening or return → full rate, s", left: fullRate(r, o.countdown, o.stopped), right: fullRate(r, o.back, r.Elapsed)},
		both("p99 of arrivals, ms", func(p *phaseRecord) string { return p.p99(crowd.FirstVisits) }),
		both("p99 of polls, ms", func(p *phaseRecord) string { return p.p99(crowd.Polls) }),
		both("p99 of admitted buyers' requests, ms", func(p *phaseRecord) string { return p.p99(crowd.AdmittedRequests) }),
		both("the gate's cores: mean, busiest second", func(p *phaseRecord) string { return p.cores(gateProcess) }),
		both("the server's cores", func(p *phaseRecord) string { return p.cores(serverProcess) }),
		both("the generator's cores", func(p *phaseRecord) string { return p.cores(generatorProcess) }),
		{figure: "the gate's peak RSS in the whole sale, MiB", right: grouped(int(o.seen.gateRSS >> 20))},
		{figure: "the generator's longest delay in the whole sale, s", right: number(lag.Seconds(), 1), failed: lag > maxCrowdLag},
	}
}

// placesInDoubt counts the buyers who were told that their place is gone, and those who have had no
// response since the gate's return, so that nobody can tell.
func (o *opening) placesInDoubt(r *crowd.Result) (lost, unheard int) {
	for i := range r.Buyers {
		switch b := &r.Buyers[i]; {
		case b.Stage == crowd.Lost:
			lost++
		case !b.WasAdmitted() && b.LastWaiting < o.stopped:
			unheard++
		}
	}
	return lost, unheard
}

// firstAdmission returns the seconds from the start of a period until its first admission.
func firstAdmission(r *crowd.Result, from, to time.Duration) string {
	first := to
	for i := range r.Buyers {
		if b := &r.Buyers[i]; b.WasAdmitted() && b.Admitted >= from {
			first = min(first, b.Admitted)
		}
	}
	if first == to {
		return "never"
	}
	return number((first - from).Seconds(), 1)
}

// fullRate returns the seconds from the start of a period until the first window at the full rate begins.
func fullRate(r *crowd.Result, from, to time.Duration) string {
	for at := from; at+fullWindow <= to; at += time.Second {
		if float64(r.Admissions(at, at+fullWindow)) >= fullShare*openingRate*fullWindow.Seconds() {
			return number((at - from).Seconds(), 0)
		}
	}
	return "never"
}

func (o openingScale) table(rows []openingRow) string {
	head := fmt.Sprintf("| %s browsers, %d admissions/s | countdown of %.0f s, and %.0f s of the sale | %.0f s after an outage of %.0f s |\n",
		grouped(o.buyers), openingRate, o.countdown.Seconds(), o.open.Seconds(), o.reopen.Seconds(), o.outage.Seconds())
	return head + tableRows(rows)
}

// tableRows returns a table without its first line.
func tableRows(rows []openingRow) string {
	var b strings.Builder
	b.WriteString("| --- | --- | --- |\n")
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", row.figure, row.left, row.right)
	}
	return b.String()
}

func failedChecks(rows []openingRow) (err error) {
	for _, row := range rows {
		if row.failed {
			err = errors.Join(err, fmt.Errorf("the opening failed a check: %s", row.figure))
		}
	}
	return err
}
