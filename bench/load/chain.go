package load

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// HotKeys is the load of keys that everybody wants: Waiters acquires queue for each while one holds it, each on a connection of its
// own as far as there are connections. The holder releases at once and queues again in the same write, so that no queue gets
// shorter.
type HotKeys struct {
	Keys     int
	Waiters  int   // of each key
	Conns    int   // 0: one for each waiter and holder
	KeyBytes int   // MinKeyBytes..128
	Wait     uint8 // seconds; 0: the longest
	Lease    uint8 // likewise
	Warm     time.Duration
	Measure  time.Duration
}

// chain is the state of a run. Each client has two actors, so that it can queue again before its release is answered. The second
// ones come places behind the first, and so have the same connections.
type chain struct {
	*run
	HotKeys
	places   int
	queued   []bool          // clients
	idle     []bool          // actors
	released []time.Duration // by key: when the latest release was sent; 0: none yet
	served   []int64         // by key: grants
	joined   []int64         // by client: how many there had been when it queued
}

// Run runs the load. A hand-over is the time from the moment before the release is written to the moment after the next holder's
// grant is read.
func (l HotKeys) Run(t Target) (Result, error) {
	if l.Keys < 1 || l.Waiters < 1 || l.Conns < 0 || l.KeyBytes < MinKeyBytes || l.KeyBytes > MaxKeyBytes {
		return Result{}, fmt.Errorf("%w: %+v", ErrRange, l)
	}
	l.Wait = cmp.Or(l.Wait, waitSeconds)
	l.Lease = cmp.Or(l.Lease, leaseSeconds)
	clients := l.Keys * (l.Waiters + 1)
	conns := cmp.Or(l.Conns, clients)
	monitor := history.NewMonitor(0, history.DefaultLimits())
	depth := (clients + conns - 1) / conns
	places := depth * conns
	r, err := newRun(t, Result{Workload: "hot", Conns: conns, Depth: depth, KeyBytes: l.KeyBytes}, conns, 2*places, newKeys(l.Keys, l.KeyBytes), monitor)
	if err != nil {
		return Result{}, err
	}
	defer r.Close()
	c := &chain{run: r, HotKeys: l, places: places, queued: make([]bool, places), idle: make([]bool, 2*places), released: make([]time.Duration, l.Keys),
		served: make([]int64, l.Keys), joined: make([]int64, places)}
	for actor := range c.idle {
		c.idle[actor] = true
	}
	for client := range clients { // one after another: what comes at once overtakes on its way
		c.At(l.Warm/2*time.Duration(client)/time.Duration(clients), client)
	}
	result, err := r.measure(c, t.CPU, l.Warm, l.Measure, func() {})
	result.judge()
	result.told(monitor)
	return result, err
}

// Due queues a client.
func (c *chain) Due(actor int) {
	client := actor % c.places
	switch {
	case c.draining || c.queued[client]:
	case c.idle[actor] && c.Acquire(actor, client%c.Keys, c.Wait, c.Lease):
		c.queued[client], c.idle[actor], c.joined[client] = true, false, c.served[client%c.Keys]
	default:
		c.At(c.Now()+redialFirst, actor)
	}
}

// Answered hands over.
func (c *chain) Answered(actor int, a Answer) {
	c.count(a)
	client := actor % c.places
	if a != Granted {
		if c.idle[actor] = true; a != Released && a != NotHeld {
			c.queued[client] = false
		}
		if !c.queued[client] {
			c.Due(actor)
		}
		return
	}
	key := client % c.Keys
	if c.released[key] > 0 {
		c.acquired(c.Now() - c.Sent(actor))
	}
	if c.measured && c.released[key] > 0 {
		Note(c.result.HandOverTimes, c.Now()-c.released[key])
		_ = c.result.GrantsBefore.RecordValue(c.served[key] - c.joined[client]) // within the bounds it takes all
	}
	c.served[key]++
	c.queued[client] = false
	c.released[key] = c.now()
	c.Release(actor)
	if second := (actor + c.places) % (2 * c.places); c.idle[second] {
		c.Due(second)
	}
}
