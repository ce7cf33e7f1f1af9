package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

// The waiting room of the crowd. The rate limits it at first, and the capacity once offers to absent buyers have gathered.
const (
	crowdRate     = 5 // permits per second
	crowdVisit    = 15 * time.Second
	crowdCapacity = 120 // permits
	// crowdReadyWithin allows an empty member to replay minutes of log on a busy machine.
	crowdReadyWithin = 2 * time.Minute
	// crowdSurplus is how many buyers arrive for each permit. Two in five leave, and a queue remains until the end.
	crowdSurplus = 2.5
	// One rest in longRestEvery is longRest times as long. A new leader expects the longest gap of every waiter, so with default terms
	// it passes nobody over in its first 90 s.
	longRestEvery, longRest = 10, 12
	// collapsedShare is the share of crowdRate below which admission has collapsed. Leaders that last less than 90 s offer a permit
	// to everyone who has left, so a correct server can fall to about a third.
	collapsedShare = 0.2
	// judgedAfter is how long the crowd must wait for that share to count. The first offers mostly go to buyers who have just left.
	judgedAfter = 2 * time.Minute
)

// rest lets the load run before a fault: between from and to, or as long as -crowd says.
func (d *drill) rest(from, to time.Duration) {
	switch {
	case d.crowd == 0:
		d.pause(from, to)
	case d.result.done%longRestEvery == longRestEvery/2:
		time.Sleep(longRest * d.crowd)
	default:
		d.pause(d.crowd/2, d.crowd*3/2)
	}
}

// startCrowd opens the semaphore to the mixed crowd, whose reservations have the default terms.
func (d *drill) startCrowd(ctx context.Context, s *sale, seed uint64) {
	expected := d.crowd * time.Duration(d.count+d.count*longRest/longRestEvery)
	options := crowd.Options{
		Buyers: crowdCapacity + int(expected.Seconds()*crowdRate*crowdSurplus), Mix: crowd.Mixed(), Seed: seed,
		Pace: crowdRate, Over: expected / 2, Visit: crowdVisit, Duration: d.limit,
		Progress: func(sample crowd.Sample) { s.admitted.Store(int64(sample.Admitted())) },
	}
	room := &crowd.API{Client: &http.Client{Transport: s.tap, Timeout: serveWithin}, URLs: s.urls(), Token: s.token, Semaphore: s.door}
	s.running.Go(func() { // stop ends it
		s.change(ctx, rand.New(rand.NewPCG(seed, 0)), "", object{"capacity": crowdCapacity, "rate": fmt.Sprintf("%d/s", crowdRate)},
			history.Control{Rule: history.OverCapacity, Permits: crowdCapacity},
			history.Control{Rule: history.OverRate, Interval: time.Second / crowdRate})
		var err error
		s.crowd, err = crowd.Run(ctx, room, options)
		if err != nil && ctx.Err() == nil {
			s.rec.Stray("the crowd ended: " + err.Error())
		}
	})
}

// addCrowd reports what became of the crowd. Nobody who came back may have lost the place, and admission may not collapse.
func (r *result) addCrowd(c *crowd.Result) {
	if busy := c.BusyUntil(); busy > 0 {
		share := float64(c.Admissions(0, busy)) / busy.Seconds() / crowdRate
		summary := fmt.Sprintf("crowd: admitted at %.0f%% of the rate for %v", 100*share, busy.Round(time.Second))
		r.notes = append(r.notes, summary)
		if share < collapsedShare && busy >= judgedAfter {
			r.failures = append(r.failures, fmt.Sprintf("%v: %s", errCollapse, summary))
		}
	}
	for kind, stages := range c.Count() {
		if stages == [crowd.Stages]int{} {
			continue
		}
		r.notes = append(r.notes, fmt.Sprintf("crowd, %v: %d admitted, %d queued, %d left, %d lost their place", crowd.Kind(kind),
			stages[crowd.Inside]+stages[crowd.Served], stages[crowd.Queued], stages[crowd.Left], stages[crowd.Lost]))
		if stages[crowd.Lost] > 0 {
			r.failures = append(r.failures, fmt.Sprintf("%d buyers lost their place: %v", stages[crowd.Lost], crowd.Kind(kind)))
		}
	}
}
