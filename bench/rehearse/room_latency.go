package rehearse

import (
	"fmt"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

// Latency describes one kind of request. Each is timed from when it was due until it was served,
// with all its retries. One that was never served counts until it failed or the run ended.
type Latency struct {
	Count    int     `json:"count"`
	P50      float64 `json:"p50_ms"`
	P99      float64 `json:"p99_ms"`
	Max      float64 `json:"max_ms"`
	Unserved int     `json:"unserved"`
}

// Latencies are those of a waiting room's crowd.
type Latencies struct {
	FirstVisits Latency `json:"first_visits"` // until the buyer had a place
	Polls       Latency `json:"polls"`        // with reloads, and without long polls
	Admitted    Latency `json:"admitted"`     // requests of admitted buyers
	MaxP99      float64 `json:"max_p99_ms"`   // with which a run passes
}

// namedLatency is a Latency with its names in a report.
type namedLatency struct {
	Latency
	label, plural string
}

func (l *Latencies) named() []namedLatency {
	return []namedLatency{
		{l.FirstVisits, "first visits", "first visits"},
		{l.Polls, "polls", "polls"},
		{l.Admitted, "admitted buyers", "requests of admitted buyers"},
	}
}

func (l Latency) text() string {
	if l.Count == 0 {
		return "none was timed"
	}
	text := fmt.Sprintf("p50 %s, p99 %s, max %s, of %s", seconds(l.P50), seconds(l.P99), seconds(l.Max), counted(l.Count, "request", "requests"))
	if l.Unserved > 0 {
		text += fmt.Sprintf("; %s not served", counted(l.Unserved, "was", "were"))
	}
	return text
}

// shortfall says how the crowd was not served, or returns "" if it was.
func (l *Latencies) shortfall() string {
	switch first, admitted := l.FirstVisits, l.Admitted; {
	case first.Unserved > 0:
		return fmt.Sprintf("%s of %s first visits got no place", grouped(first.Unserved), grouped(first.Count))
	case admitted.Unserved > 0:
		return fmt.Sprintf("%s of %s requests of admitted buyers failed", grouped(admitted.Unserved), grouped(admitted.Count))
	}
	for _, kind := range l.named() {
		if kind.P99 > l.MaxP99 {
			return fmt.Sprintf("the p99 of %s is %s, above the limit of %s", kind.plural, seconds(kind.P99), seconds(l.MaxP99))
		}
	}
	return ""
}

// queueServed reports whether the requests of waiting buyers were served.
func (l *Latencies) queueServed() bool {
	return l.FirstVisits.Unserved == 0 && max(l.FirstVisits.P99, l.Polls.P99) <= l.MaxP99
}

// stopwatch collects a crowd's timings. It is not safe for concurrent use.
type stopwatch struct {
	limit    time.Duration
	times    [crowd.Classes]*hdrhistogram.Histogram
	unserved [crowd.Classes]int
	trouble  []span // in which a request was late or failed
}

func newStopwatch(limit time.Duration) *stopwatch {
	s := &stopwatch{limit: limit}
	for class := range s.times {
		s.times[class] = load.NewHistogram()
	}
	return s
}

func (s *stopwatch) note(t crowd.Timing) {
	load.Note(s.times[t.Class], t.End-t.Due)
	if !t.Served {
		s.unserved[t.Class]++
	}
	if !t.Served || t.End-t.Due > s.limit {
		s.trouble = extend(s.trouble, span{t.Due, t.End})
	}
}

func (s *stopwatch) latencies() Latencies {
	of := func(class crowd.Class) Latency {
		h := s.times[class]
		ms := func(percent float64) float64 { return load.Microseconds(h, percent) / 1e3 }
		return Latency{Count: int(h.TotalCount()), P50: ms(50), P99: ms(99), Max: ms(100), Unserved: s.unserved[class]}
	}
	return Latencies{
		FirstVisits: of(crowd.FirstVisits), Polls: of(crowd.Polls), Admitted: of(crowd.AdmittedRequests),
		MaxP99: s.limit.Seconds() * 1e3,
	}
}
