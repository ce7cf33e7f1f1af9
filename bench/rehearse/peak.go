package rehearse

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const scrapeEvery = 200 * time.Millisecond

// waiterWatch samples the waiters in the servers' own metrics.
type waiterWatch struct {
	limit     *int   // the lowest MAX_RESUMABLE_WAITERS of the servers; nil: unknown
	allQueued func() // takes a sample at once, the first time that it is called
	stop      func()
	unread    []error // of the servers whose metrics could not be read at the start

	mu   sync.Mutex
	most *int
}

// watchWaiters watches the servers at the given admin addresses, and the temporary ones, until the watch is stopped. Some may
// be down, but not all.
func (r *running) watchWaiters(addresses string) (*waiterWatch, error) {
	admins := strings.Fields(strings.ReplaceAll(addresses, ",", " "))
	if r.fleet != nil {
		for _, n := range r.fleet.Nodes {
			admins = append(admins, n.Admin)
		}
	}
	w := &waiterWatch{}
	for _, addr := range admins {
		metrics, err := w.sample(addr)
		if err != nil {
			w.unread = append(w.unread, fmt.Errorf("cannot read the metrics at %s: %w", addr, err))
			continue
		}
		limit := int(metrics["ticketing_resumable_waiters_limit"])
		if w.limit == nil || limit < *w.limit {
			w.limit = &limit
		}
	}
	if len(admins) > 0 && len(w.unread) == len(admins) {
		return nil, fmt.Errorf("%w: %w", ErrOptions, w.unread[0])
	}
	ctx, cancel := context.WithCancel(context.Background())
	queued := make(chan struct{})
	w.stop = cancel
	w.allQueued = sync.OnceFunc(func() { close(queued) })
	for _, addr := range admins {
		go w.watch(ctx, addr, queued) // ends with stop; one for each server, because a frozen one blocks its scrape
	}
	return w, nil
}

func (w *waiterWatch) watch(ctx context.Context, admin string, queued <-chan struct{}) {
	tick := time.Tick(scrapeEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-queued:
			queued = nil
		case <-tick:
		}
		_, _ = w.sample(admin) // a member may be down
	}
}

func (w *waiterWatch) sample(admin string) (daemon.Metrics, error) {
	metrics, err := daemon.Scrape(admin, "")
	if err != nil {
		return nil, err
	}
	waiters, err := metrics.Get(daemon.MetricWaiters)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.most == nil || int(waiters) > *w.most {
		w.most = new(int(waiters))
	}
	return metrics, nil
}

// peak returns the highest sample, or nil if the admin addresses are unknown, or if only followers may have been read.
func (w *waiterWatch) peak() *int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.unread) > 0 && *w.most == 0 {
		return nil
	}
	return w.most
}
