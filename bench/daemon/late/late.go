// Package late tells how late this process was, for tests that measure time: upper bounds are widened by that, so that a machine that
// stands still fails no test; lower bounds never are.
package late

import (
	"os"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	period = 5 * time.Millisecond
	least  = 2 * time.Millisecond // what is less is not noted
	factor = 4                    // an answer crosses that many queues for a processor
	// looksEvery is how many periods lie between two looks at the cores.
	looksEvery = 4
	// counted is how long the kernel may take to count what a hypervisor took away: a few of its ticks.
	counted = 50 * time.Millisecond
)

// span is a time in which somebody wanted to run and did not.
type span struct {
	end    time.Time
	lasted time.Duration
}

var watch struct {
	sync.Mutex
	woke  time.Time // when Watch did last; zero: not yet
	cores Cores
	pids  []int  // of Include
	spans []span // by their ends
}

// Watch looks until the process ends. What was before it is not known.
func Watch() {
	for tick, n := time.NewTicker(period), 0; ; n++ {
		runtime.Gosched() // behind all who are ready: whom a timer wakes comes first
		watch.Lock()
		now := time.Now()
		if by := now.Sub(watch.woke) - period; !watch.woke.IsZero() && by > least {
			note(by)
		}
		watch.woke = now
		if n%looksEvery == 0 {
			look()
		}
		watch.Unlock()
		<-tick.C
	}
}

// Include also counts how long the threads of another process wait for a core, until the returned function is called.
func Include(pid int) (exclude func()) {
	watch.Lock()
	defer watch.Unlock()
	watch.pids = append(watch.pids, pid)
	return func() {
		watch.Lock()
		defer watch.Unlock()
		watch.pids = slices.DeleteFunc(watch.pids, func(other int) bool { return other == pid })
	}
}

// note keeps a span that ends now. watch is locked.
func note(lasted time.Duration) { watch.spans = append(watch.spans, span{time.Now(), lasted}) }

// look notes what the kernel has counted since the last look. watch is locked.
func look() {
	watch.cores.Look(append([]int{os.Getpid()}, watch.pids...), func(lasted, _ time.Duration) { note(lasted) })
}

// Slack is what an upper bound of something that began at from is widened by.
func Slack(from time.Time) time.Duration {
	watch.Lock()
	defer watch.Unlock()
	look()
	worst := max(0, time.Since(watch.woke)-period) // whoever asks may be awake before Watch is
	for i := len(watch.spans) - 1; i >= 0 && watch.spans[i].end.After(from); i-- {
		worst = max(worst, watch.spans[i].lasted)
	}
	return factor * worst
}

// Kept says whether something that began at from, and took so long, has kept an upper bound.
func Kept(from time.Time, took, bound time.Duration) bool {
	if took <= bound || took <= bound+Slack(from) {
		return true
	}
	<-time.After(counted)
	return took <= bound+Slack(from)
}
