package load

import (
	"fmt"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

const watchEvery = 250 * time.Millisecond

const longestTime = 24 * time.Hour // that a histogram holds; what is longer counts as that

// NewHistogram makes a histogram of nanoseconds, to a thousandth.
func NewHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, int64(longestTime), 3)
}

// Note counts a duration.
func Note(h *hdrhistogram.Histogram, d time.Duration) {
	_ = h.RecordValue(int64(min(max(d, 1), longestTime))) // within the bounds it takes all
}

// Microseconds is a percentile of a histogram of nanoseconds.
func Microseconds(h *hdrhistogram.Histogram, percent float64) float64 {
	return float64(h.ValueAtPercentile(percent)) / 1e3
}

// run is what a measurement has in common with others: the crowd, the window, and what was seen in it.
type run struct {
	*Crowd
	measured bool // within the window
	draining bool // nobody acquires any more
	result   Result
	watch    Watch
	forsakes bool // some holders die, and who waits for them is not waited for
}

const leaveAfter = time.Second

// Watch is told, some times a second, how a run stands within its window; since is 0 before and after that. It must not keep the
// result. An error of it ends the run.
type Watch func(since time.Duration, r *Result) error

func newRun(t Target, r Result, conns, actors int, keys []string, log Log) (*run, error) {
	c, err := NewCrowd(t, conns, actors, keys, log)
	if err != nil {
		return nil, err
	}
	r.AcquireTimes, r.HandOverTimes, r.ReleaseTimes, r.GrantsBefore = NewHistogram(), NewHistogram(), NewHistogram(), NewHistogram()
	return &run{Crowd: c, result: r, watch: t.Watch}, nil
}

// count counts an answer in the window, and behind it what was lost of that which began before.
func (r *run) count(a Answer) {
	if a == Lost && (r.measured || r.draining) {
		r.result.Lost++
	}
	if a == Lost || !r.measured {
		return
	}
	switch r.result.Replies++; a {
	case Granted:
		r.result.Grants++
	case Busy:
		r.result.Busy++
	case TimedOut:
		r.result.TimedOut++
	case NotHeld:
		r.result.NotHeld++
	}
}

// acquired notes how long a grant took. One that comes behind the window is noted too: else a stall that reaches its end would not show.
func (r *run) acquired(took time.Duration) {
	if r.measured || r.draining {
		Note(r.result.AcquireTimes, took)
	}
}

// measure plays for warm, then for the length of the window, and then until nothing is under way.
func (r *run) measure(p Player, server CPU, warm, length time.Duration, atEnd func()) (Result, error) {
	r.Play(p)
	defer r.LogPendingReleases()
	if err := r.playFor(warm); err != nil {
		return r.result, err
	}
	w := Window{Server: server}
	r.measured = true
	if err := w.Open(); err != nil {
		return r.result, err
	}
	if err := r.playFor(length); err != nil {
		return r.result, err
	}
	if err := w.Close(&r.result); err != nil {
		return r.result, err
	}
	r.measured, r.draining = false, true
	atEnd()
	if err := r.drain(); err != nil {
		return r.result, err
	}
	r.result.fill()
	return r.result, nil
}

// drain goes on until nothing is under way. It is an error if nothing is answered for stallTimeout.
func (r *run) drain() error {
	begun, last, left := r.now(), r.now(), r.UnderWay()
	for r.UnderWay() > 0 {
		if r.forsakes && r.now() > begun+leaveAfter {
			return nil // who waits behind a holder that died leaves with his connection
		}
		if r.UnderWay() < left {
			last, left = r.now(), r.UnderWay()
		}
		if r.now() > last+stallTimeout {
			return fmt.Errorf("%w: %d requests", ErrStalled, r.UnderWay())
		}
		if r.watch != nil {
			if err := r.watch(0, &r.result); err != nil {
				return err
			}
		}
		if err := r.Step(100 * time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// playFor ends with an error if nothing is answered for stallTimeout.
func (r *run) playFor(d time.Duration) error {
	last, seen := r.now(), r.result.Replies
	begun, told := last, last
	for end := r.now() + d; r.now() < end; {
		if now := r.now(); r.watch != nil && now-told >= watchEvery {
			told = now
			since := time.Duration(0)
			if r.measured {
				since = now - begun
			}
			if err := r.watch(since, &r.result); err != nil {
				return err
			}
		}
		if err := r.Step(min(10*time.Millisecond, end-r.now())); err != nil {
			return err
		}
		if r.result.Replies != seen || !r.measured || r.UnderWay() == 0 {
			last, seen = r.now(), r.result.Replies
		} else if r.now()-last > stallTimeout {
			return ErrStalled
		}
	}
	return nil
}

// fill takes the figures out of the histograms.
func (r *Result) fill() {
	r.AcquireP50, r.AcquireP99 = Microseconds(r.AcquireTimes, 50), Microseconds(r.AcquireTimes, 99)
	r.AcquireMax = Microseconds(r.AcquireTimes, 100)
	r.RoundTripP50 = Microseconds(r.ReleaseTimes, 50)
	if r.HandOvers = uint64(r.HandOverTimes.TotalCount()); r.HandOvers > 0 {
		r.HandOverP50, r.HandOverP99 = Microseconds(r.HandOverTimes, 50), Microseconds(r.HandOverTimes, 99)
	}
}

// judge makes a run void that another answer than grants and releases came to.
func (r *Result) judge() {
	if r.Busy+r.TimedOut+r.NotHeld+r.Lost > 0 && r.Void == "" {
		r.Void = fmt.Sprintf("%d busy, %d timed out, %d not held, %d lost", r.Busy, r.TimedOut, r.NotHeld, r.Lost)
	}
}

// told lists what a monitor has found.
func (r *Result) told(m *history.Monitor) {
	for _, v := range m.End().Violations {
		r.Violations = append(r.Violations, v.String())
	}
}
