package reservation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// releaseGrace is how long Hold waits for a release after its context has ended. The program may be about to exit.
	releaseGrace = 500 * time.Millisecond
	// releaseFor is how long a release is retried beyond the known lease. It covers the sweep, and a default lease that began unnoticed.
	releaseFor = 2 * time.Minute
	// releasePause separates the calls of a background release.
	releasePause = time.Second
	// lastSweepPause ends the doubling pauses between the DELETEs that follow a stray PUT.
	lastSweepPause = 32 * time.Second
	// drainTimeout is how long Client.Close waits for background releases.
	drainTimeout = 5 * time.Second
	maxReleases  = 10_000 // in the background, per client
)

var errReleasePending = fmt.Errorf("%w: the release continues in the background", ErrIndeterminate)

// release ends the reservation. It waits for one call, or until shortly after ctx ends, and leaves the rest to the background.
func (r *Reservation) release(ctx context.Context) error {
	if r.Serial() == "" && r.Status().State == Ended && !r.strayPut {
		return nil // the handle found no reservation, so any that has the ID now is another's
	}
	waiting, cancel := outlive(ctx, releaseGrace)
	defer cancel()
	job := r.planRelease(ctx)
	switch {
	case job == nil:
		return r.delete(waiting)
	case ctx.Err() == nil && !r.strayPut: // the caller is likely to stay for the response
		return job.run(waiting)
	}
	index := r.client.current.Load()
	select {
	case err := <-job.start():
		return err
	case <-waiting.Done():
		r.client.leaveIfSilent(index, time.Now()) // the DELETE goes on, and may yet be answered
		return errReleasePending
	}
}

// releaseInBackground starts a release without waiting for it. If it reports false, the lease has to expire by itself.
func (r *Reservation) releaseInBackground(ctx context.Context) bool {
	job := r.planRelease(ctx)
	if job != nil {
		job.start()
	}
	return job != nil
}

// planRelease marks the reservation as released. It returns nil if the release may not continue in the background. Otherwise the
// caller must run or start the result. Only the values of ctx are used.
func (r *Reservation) planRelease(ctx context.Context) *pendingRelease {
	r.mu.Lock()
	leased := max(time.Until(r.expires), duration(float64(r.terms.Lease)))
	r.mu.Unlock()
	r.markReleased()
	if r.Serial() == "" && !r.strayPut { // a later DELETE could end another reservation with the caller's ID
		return nil
	}

	background, stop := context.WithTimeout(context.WithoutCancel(ctx), leased+releaseFor)
	job := &pendingRelease{reservation: r, background: background, stop: stop, settled: make(chan struct{}), done: make(chan struct{})}
	if !r.client.releases.add(job) {
		stop()
		return nil
	}
	return job
}

// run makes the first call in the caller's goroutine, which saves waking a thread twice. If waiting ends first, that call is
// abandoned, and repeated in the background.
func (job *pendingRelease) run(waiting context.Context) error {
	calling := job.background
	if waiting.Done() != nil {
		var cancel context.CancelFunc
		calling, cancel = context.WithCancel(calling)
		defer cancel()
		defer context.AfterFunc(waiting, cancel)()
	}
	err := job.reservation.delete(calling)
	switch {
	case errors.Is(err, context.Canceled) && waiting.Err() != nil:
		job.start()
		return errReleasePending
	case settles(err):
		job.complete(err)
	default:
		go job.complete(err) // ends with job.background, which Client.Close stops
	}
	return err
}

// start runs the whole release in the background. The channel gets the result of the first call.
func (job *pendingRelease) start() <-chan error {
	first := make(chan error, 1) // the caller may have left
	go func() {                  // ends with job.background, which Client.Close stops
		err := job.reservation.delete(job.background)
		first <- err
		job.complete(err)
	}()
	return first
}

// complete does what remains after a first call that has returned err.
func (job *pendingRelease) complete(err error) {
	r := job.reservation
	defer r.client.releases.remove(job)
	for !settles(err) && job.background.Err() == nil {
		sleep(job.background, releasePause)
		err = r.delete(job.background)
	}
	close(job.settled)
	if r.strayPut {
		r.sweep(job.background)
	}
}

// settles reports whether the result of a DELETE is final: a success, or a rejection by Ticketing or this package.
func settles(err error) bool {
	if transient(err) {
		return false
	}
	e, ok := errors.AsType[*Error](err)
	fromProxy := ok && e.Code == ""
	return !fromProxy
}

// sweep ends what a delayed PUT creates after the release. That reservation has a serial of its own.
func (r *Reservation) sweep(ctx context.Context) {
	for pause := releasePause; pause <= lastSweepPause; pause *= 2 {
		sleep(ctx, pause)
		if ctx.Err() != nil {
			return
		}
		_ = r.client.Ref(r.id, "").delete(ctx) // the next round is the retry
	}
}

// pendingRelease is a release that may outlive its caller.
type pendingRelease struct {
	reservation *Reservation
	background  context.Context // ends with stop, or when the lease must have ended
	stop        context.CancelFunc
	settled     chan struct{} // closed when at most the sweep remains
	done        chan struct{}
}

// releases is the set of a client's pending releases.
type releases struct {
	mu      sync.Mutex
	pending map[*pendingRelease]struct{}
}

// add reports false if the set is full.
func (s *releases) add(job *pendingRelease) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) >= maxReleases {
		return false
	}
	if s.pending == nil {
		s.pending = map[*pendingRelease]struct{}{}
	}
	s.pending[job] = struct{}{}
	return true
}

func (s *releases) remove(job *pendingRelease) {
	job.stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pending, job)
	close(job.done)
}

// finish completes the pending releases of an ID. Otherwise a PUT could return a reservation that one of them is about to end.
func (s *releases) finish(ctx context.Context, id string) error {
	for _, r := range s.withID(id) {
		if err := r.delete(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *releases) withID(id string) []*Reservation {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found []*Reservation
	for job := range s.pending {
		if job.reservation.id == id {
			found = append(found, job.reservation)
		}
	}
	return found
}

// drain gives the pending releases drainTimeout to settle, and then stops them.
func (s *releases) drain() {
	s.mu.Lock()
	jobs := slices.Collect(maps.Keys(s.pending))
	s.mu.Unlock()
	patience, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	for _, job := range jobs {
		select {
		case <-job.settled:
		case <-patience.Done():
		}
		job.stop()
		<-job.done
	}
}
