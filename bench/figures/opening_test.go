package main

import (
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/crowd"
)

// soundOpening opens at 100 s, admits at the full rate from 120 s, and is down from 200 s to 260 s.
func soundOpening() (*opening, *crowd.Result) {
	o := &opening{openingScale: openingScale{countdown: 100 * time.Second}, stopped: 200 * time.Second, back: 260 * time.Second, seen: newOpeningRecord()}
	r := &crowd.Result{Elapsed: 300 * time.Second, Buyers: []crowd.Buyer{
		{Stage: crowd.Queued, LastWaiting: 290 * time.Second},
		{Stage: crowd.Served, Admitted: 103 * time.Second},
	}}
	for at := 120 * time.Second; at < o.stopped; at += time.Second / openingRate {
		r.Buyers = append(r.Buyers, crowd.Buyer{Stage: crowd.Served, Admitted: at})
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
