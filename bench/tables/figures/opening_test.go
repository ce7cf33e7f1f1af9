package main

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

// soundOpening opens at 100 s, admits at the full rate from 120 s, and is down from 200 s to 260 s.
func soundOpening() (*opening, *crowd.Result) {
	o := &opening{countdown: 100 * time.Second, stopped: 200 * time.Second, back: 260 * time.Second, seen: newOpeningRecord()}
	r := &crowd.Result{Elapsed: 300 * time.Second, Buyers: []crowd.Buyer{
		{Stage: crowd.Queued, LastWaiting: 290 * time.Second},
		{Stage: crowd.Served, Admitted: 103 * time.Second},
	}}
	for at := 120 * time.Second; at < o.stopped; at += time.Second / openingRate {
		r.Buyers = append(r.Buyers, crowd.Buyer{Stage: crowd.Served, Admitted: at})
	}
	for buyer := range r.Buyers {
		o.pages = append(o.pages, openingPage{id: strconv.Itoa(buyer)})
		o.drawn = append(o.drawn, strconv.Itoa(buyer+1))
	}
	for in := range phases {
		o.seen.noteAttempt(in, 0, crowd.Request{Verb: crowd.Enter}, in == duringOutage)
		o.seen.noteAttempt(in, 0, crowd.Request{Verb: crowd.Poll}, in == duringOutage)
	}
	return o, r
}

func TestTheFiguresOfAnOpening(t *testing.T) {
	o, r := soundOpening()
	rows := o.rows(r)
	if err := failedChecks(rows); err != nil {
		t.Error(err)
	}
	for _, want := range []string{"first admission, s | 3.0 | never |", "full rate, s | 19 | never |", "polls/s | 1 | 1 |"} {
		if table := o.table(rows); !strings.Contains(table, want) {
			t.Errorf("no %q in\n%s", want, table)
		}
	}
}

func TestEachCheckOfAnOpeningCanFail(t *testing.T) {
	for want, spoil := range map[string]func(*opening, *crowd.Result){
		"told of an outage": func(o *opening, _ *crowd.Result) {
			o.seen.noteAttempt(beforeOutage, 0, crowd.Request{Verb: crowd.LongPoll}, true)
		},
		"admitted buyers": func(o *opening, _ *crowd.Result) {
			o.seen.noteAttempt(afterOutage, 0, crowd.Request{Verb: crowd.Release}, true)
		},
		"overtaken":        func(_ *opening, r *crowd.Result) { r.Buyers[1].Admitted = 124 * time.Second },
		"lost their place": func(_ *opening, r *crowd.Result) { r.Buyers[0].Stage = crowd.Lost },
		"not confirmed":    func(_ *opening, r *crowd.Result) { r.Buyers[0].LastWaiting = 190 * time.Second },
		"generator":        func(_ *opening, r *crowd.Result) { r.ArrivalLag = time.Minute },
	} {
		o, r := soundOpening()
		spoil(o, r)
		if err := failedChecks(o.rows(r)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want a failure with %q, got %v", want, err)
		}
	}
}

func TestOvertakersAreCountedByTheDraw(t *testing.T) {
	o := &opening{stopped: 10, drawn: []string{"b", "reloads", "c", "a"}}
	r := &crowd.Result{}
	entered := map[string]time.Duration{"reloads": 1, "a": 2, "far back": 3, "b": 4, "c": 12, "after the outage": 11}
	for _, id := range []string{"reloads", "a", "b", "c", "far back", "after the outage"} {
		o.pages = append(o.pages, openingPage{id: id})
		r.Buyers = append(r.Buyers, crowd.Buyer{Stage: crowd.Served, Admitted: entered[id]})
	}
	if got, want := o.overtakers(r), []int{3, 2, 0}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
