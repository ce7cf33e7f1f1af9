package admin

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Limits that a Source needs to pace its walks.
const (
	// QuickKeys is how many keys a quick search scans in vain before it gives up.
	QuickKeys = 100_000
	// QueueWalkRest is for how many times its duration the result of a walk over the queues is reused.
	// Under load it alternates with requests, so it gets about a thirtieth of the table's time.
	QueueWalkRest = 15
)

const (
	// keysKept is how many keys of each order a survey keeps, unless somebody asks for more.
	keysKept = 100
	// surveysKept is for how many subjects the last survey is kept.
	surveysKept = 8
	// sampleKeys is how many keys a survey scans before it may turn to those that are waited for.
	sampleKeys = 1 << 14
	// A survey is shown again for surveyPace times as long as its scan took, and a second at least.
	// A long scan mostly pauses, so it gets about a thirtieth of the table's time.
	surveyPace = 4
	// progressPeriod is how often a survey reports that it has advanced.
	progressPeriod = 250 * time.Millisecond
)

var errStopping = errors.New("stopping")

// walkFunc has the contract of Source.WalkKeys.
type walkFunc = func(show func(*locktable.KeyView), between func() bool) bool

// subject is what a survey is about.
type subject struct {
	filter  keyFilter
	allKeys bool // see needsAllKeys; otherwise, a large table is only sampled for keys without waiters
	quick   bool // the scan ends after QuickKeys, even if the list is not full
}

// survey is what one walk has found.
type survey struct {
	subject
	done    chan struct{} // closed when the walk has ended
	scanned atomic.Int64  // keys so far

	kept  int // keys of each order, if there are as many
	asked int // the most that somebody wanted to see of them; guarded by surveys.mu

	at      time.Time                      // when it began: its times are of that moment
	until   time.Time                      // how long it is shown
	first   map[string][]locktable.KeyView // by order, sorted
	sampled bool                           // the scan ended early, and may have missed keys without waiters
	matched int                            // keys that passed the filter; if sampled, some count twice
}

// answers reports whether a finished survey can be shown for a subject.
func (s *survey) answers(about subject, limit int) bool {
	sameResult := s.subject == about || s.scanned.Load() <= sampleKeys
	return s.filter == about.filter && sameResult && limit <= s.kept && time.Now().Before(s.until)
}

// surveys shares walks among all who look: there is one at a time for each subject.
type surveys struct {
	source     Source
	semaphores Semaphores
	walkQueues walkFunc // nil: every survey scans all keys

	mu      sync.Mutex
	last    []*survey
	running []*survey
}

// of returns a survey that is new enough and shows so many keys, or makes one. Meanwhile it calls
// progress with the number of keys scanned. The error is that of ctx, or errStopping.
func (ss *surveys) of(ctx context.Context, about subject, limit int, progress func(scanned int)) (*survey, error) {
	tick := time.NewTicker(progressPeriod)
	defer tick.Stop()
	for {
		s, mine := ss.find(about, limit)
		if mine {
			return s, ss.run(ctx, s, func() {
				select {
				case <-tick.C:
					progress(int(s.scanned.Load()))
				default:
				}
			})
		}
		if err := s.await(ctx, tick.C, progress); err != nil {
			return nil, err
		}
		if s.first != nil && limit <= s.kept { // otherwise its caller has left, or wanted fewer
			return s, nil
		}
	}
}

// find returns a survey to share, finished or not, or else a new one that the caller must run.
func (ss *surveys) find(about subject, limit int) (s *survey, mine bool) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	kept := max(keysKept, limit)
	for _, last := range ss.last {
		if last.answers(about, limit) {
			last.asked = max(last.asked, limit)
			return last, false
		}
		if last.subject == about {
			kept = max(kept, last.asked) // whoever wants to see more will be back
		}
	}
	for _, running := range ss.running {
		if running.subject == about {
			return running, false
		}
	}
	s = &survey{subject: about, done: make(chan struct{}), kept: kept, asked: limit}
	ss.running = append(ss.running, s)
	return s, true
}

// await waits for the end of a survey that another request runs.
func (s *survey) await(ctx context.Context, tick <-chan time.Time, progress func(scanned int)) error {
	for {
		select {
		case <-s.done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
			progress(int(s.scanned.Load()))
		}
	}
}

// run completes a survey unless ctx ends first, and calls stepped between the steps.
func (ss *surveys) run(ctx context.Context, s *survey, stepped func()) error {
	defer ss.finish(s)
	complete := ss.walk(s, func() bool {
		stepped()
		return ctx.Err() == nil
	})
	switch {
	case complete:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return errStopping
}

// finish shares the result of a survey, if it has one.
func (ss *surveys) finish(s *survey) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	close(s.done)
	ss.running = slices.DeleteFunc(ss.running, func(other *survey) bool { return other == s })
	if s.first == nil {
		return
	}
	ss.last = slices.DeleteFunc(ss.last, func(other *survey) bool { return other.subject == s.subject })
	if len(ss.last) == surveysKept {
		ss.last = slices.Delete(ss.last, 0, 1)
	}
	ss.last = append(ss.last, s)
}

// walk scans the keys. Once it has a sample that fills the list, and the orders rank only keys that
// are waited for, it visits just those instead of the rest. So does a quick search that gives up.
func (ss *surveys) walk(s *survey, goOn func() bool) (complete bool) {
	s.at = time.Now()
	found := newRanking(2 * s.kept) // the sample and the queues may both show a key
	matches := s.filter.matcher(ss.semaphores)
	scanned, matched := 0, 0
	show := func(v *locktable.KeyView) {
		scanned++
		if matches(v.Key) {
			matched++
			found.offer(v)
		}
	}
	between := func() bool {
		s.scanned.Store(int64(scanned))
		return goOn()
	}

	complete = ss.source.WalkKeys(show, func() bool {
		if ss.walkQueues != nil {
			filled := !s.allKeys && scanned > sampleKeys && matched >= s.kept
			givesUp := s.quick && scanned > QuickKeys
			s.sampled = filled || givesUp
		}
		return between() && !s.sampled
	})
	rest := surveyPace * time.Since(s.at)
	if s.sampled || (complete && ss.walkQueues != nil) {
		began := time.Now()
		complete = ss.walkQueues(func(v *locktable.KeyView) {
			onlyReservations := v.Token == 0 && v.Waiters == 0 // even a complete scan lacks such a key
			if s.sampled || onlyReservations {
				show(v)
			}
		}, between)
		rest += QueueWalkRest * time.Since(began)
	}
	if complete {
		s.first, s.matched = found.sorted(s.kept), matched
		s.until = time.Now().Add(max(time.Second, rest))
	}
	return complete
}
