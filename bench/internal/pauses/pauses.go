// Package pauses measures how long grants wait while a service does other work.
package pauses

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/paper"
)

// margin is how long the probe runs before and after an event, whose effects can outlast it.
const margin = 500 * time.Millisecond

// calls numbers the calls of all probes, so that no key is used twice.
var calls atomic.Int64

// Result describes the waits during one event.
type Result struct {
	P99, P999, Longest time.Duration
	Took               time.Duration // by the event
}

// Probe calls acquire with a fresh key every millisecond while event runs, whether or not earlier calls have returned. A wait
// counts from when its call was due. Probe fails if the event or any call does.
func Probe(acquire func(key string) error, event func() error) (r Result, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { // ends with the event
		time.Sleep(margin)
		began := time.Now()
		err = event()
		r.Took = time.Since(began)
		time.Sleep(margin)
		cancel()
	})
	var mu sync.Mutex
	var waits []time.Duration
	var failure error
	for due := time.Now(); ctx.Err() == nil; due = due.Add(time.Millisecond) {
		time.Sleep(time.Until(due))
		all.Go(func() { // ends with its call
			err := acquire(fmt.Sprint("probe-", calls.Add(1)))
			waited := time.Since(due)
			mu.Lock()
			defer mu.Unlock()
			waits = append(waits, waited)
			failure = cmp.Or(failure, err)
		})
	}
	all.Wait()
	slices.Sort(waits)
	r.P99 = waits[len(waits)*99/100]
	r.P999 = waits[len(waits)*999/1000]
	r.Longest = waits[len(waits)-1]
	return r, cmp.Or(err, failure)
}

// Nothing is the event that shows the waits of an idle service.
func Nothing() error {
	time.Sleep(3 * time.Second)
	return nil
}

// Table collects results by event and service, in the order in which they first appear. The zero value is ready for use.
type Table struct {
	events, services []string
	cells            map[[2]string][]Result
}

// Add records one run.
func (t *Table) Add(event, service string, r Result) {
	if t.cells == nil {
		t.cells = map[[2]string][]Result{}
	}
	if !slices.Contains(t.events, event) {
		t.events = append(t.events, event)
	}
	if !slices.Contains(t.services, service) {
		t.services = append(t.services, service)
	}
	cell := [2]string{event, service}
	t.cells[cell] = append(t.cells[cell], r)
}

// Markdown has the medians of each cell's p99.9 and longest wait, and the range of the latter.
func (t *Table) Markdown() string {
	table := "| wait for a grant, ms: p99.9 / longest | " + strings.Join(t.services, " | ") + " |\n"
	table += "|" + strings.Repeat(" --- |", 1+len(t.services)) + "\n"
	for _, event := range t.events {
		table += "| " + event + " |"
		for _, service := range t.services {
			table += " " + summary(t.cells[[2]string{event, service}]) + " |"
		}
		table += "\n"
	}
	return table
}

func summary(runs []Result) string {
	if len(runs) == 0 {
		return "–"
	}
	var p999, longest []float64
	for _, r := range runs {
		p999 = append(p999, r.P999.Seconds()*1000)
		longest = append(longest, r.Longest.Seconds()*1000)
	}
	return fmt.Sprintf("%.0f / %s", paper.Median(p999), paper.Spread(longest, 0))
}
