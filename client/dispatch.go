package client

import (
	"math"
	"runtime"
	"sync"
	"time"
)

const (
	// maxContenders is how many goroutines may wait for Broker.mu in lockInTurn before further ones queue elsewhere.
	maxContenders = 64
	// minBatch is how many callers the dispatcher wakes before it yields the processor.
	minBatch = 128
	// If other work keeps the dispatcher waiting, its next batch has one caller per batchPace of that wait, up to maxBatch.
	batchPace = 50 * time.Microsecond
	maxBatch  = 4096
	// checksPerCaller is how many alarms a batch runs for each caller that it may wake. A call needs up to three.
	checksPerCaller = 4

	never = instant(math.MaxInt64)
)

// dispatcher is the goroutine that keeps the time of all requests and sessions, and wakes the callers of failed acquires. It works
// in batches. If each caller had a timer, or all were woken at once, a crowd would fill the queues of the mutex and of Go's
// scheduler, and grants and renewals would wait behind it. It runs no code of the user. Broker.mu guards its state.
//
// Tickets have timers of their own: the end of a lease must not wait for a backlog.
type dispatcher struct {
	alarms    alarmHeap
	failed    place // acquires that are over without a grant, in the order of their ends
	timer     *time.Timer
	firesAt   instant       // without the machine's sleep, during which timers stand still
	stalledAt instant       // when an alarm last ran more than stallLimit late
	wake      chan struct{} // has a value while failed may have requests
	woken     []*request    // the callers of one batch; only the goroutine uses this
	// stop wakes the remaining callers and waits for the end of the goroutine. All requests must be over.
	stop func()
}

func (b *Broker) startDispatcher() {
	quit := make(chan struct{})
	var running sync.WaitGroup
	b.dispatcher = dispatcher{timer: time.NewTimer(never), firesAt: never, wake: make(chan struct{}, 1)}
	b.dispatcher.stop = sync.OnceFunc(func() {
		close(quit)
		running.Wait()
	})
	running.Go(func() { b.dispatch(quit) }) // until Close
}

func (b *Broker) dispatch(quit <-chan struct{}) {
	d := &b.dispatcher
	defer d.timer.Stop()
	for {
		select {
		case <-d.timer.C:
			runtime.Gosched() // a timer overtakes the goroutines that wait for a processor, which would hide a stall
		case <-d.wake:
		case <-quit:
			b.dispatchBatch(minBatch)
			return
		}
		for size := minBatch; b.dispatchBatch(size); {
			began := b.now()
			runtime.Gosched()
			size = int(min(max((b.now()-began)/batchPace, minBatch), maxBatch))
		}
	}
}

// dispatchBatch runs alarms that are due, and wakes up to size callers. It reports whether to yield and run another batch, which a
// lone caller is spared.
func (b *Broker) dispatchBatch(size int) bool {
	d := &b.dispatcher
	b.lockInTurn(nil) // behind the callers of the last batch, if they try again
	checked := b.runAlarms(size * checksPerCaller)
	if b.ctx.Err() != nil {
		size = math.MaxInt // no connection is left to protect, and Close waits
	}
	taken := b.takeFailed(size)
	b.mu.Unlock()
	for _, r := range d.woken {
		r.done <- struct{}{} // has room: it comes once
	}
	clear(d.woken)
	d.woken = d.woken[:0]
	return checked+taken > 1
}

// runAlarms runs up to limit alarms that are due, sets the timer for the next, and returns how many it ran. mu is held.
func (b *Broker) runAlarms(limit int) (n int) {
	d := &b.dispatcher
	now := b.fresh()
	for ; n < limit && len(d.alarms) > 0 && d.alarms[0].at <= now; n++ {
		first := d.alarms[0]
		if now-first.at > stallLimit {
			d.stalledAt = now
		}
		d.alarms.remove(first.alarm)
		first.alarm.owner.check(b, now)
	}
	d.firesAt = never
	if len(d.alarms) > 0 {
		b.fireBy(d.alarms[0].at)
	}
	return n
}

// takeFailed forgets up to limit failed acquires, lists those with a caller in woken, and returns how many it took. mu is held.
func (b *Broker) takeFailed(limit int) (n int) {
	d := &b.dispatcher
	now := b.now()
	for ; n < limit; n++ {
		r, _ := d.failed.ends()
		if r == nil {
			break
		}
		r.inFailed.leave()
		b.forget(r)
		if r.phase == disowned {
			b.endDisowned(r)
		} else {
			b.overloads.countFailure(r, now)
			d.woken = append(d.woken, r)
		}
	}
	return n
}

// addFailed leaves an acquire that is over without a grant to the dispatcher. Broker.mu is held.
func (d *dispatcher) addFailed(r *request) {
	r.inFailed.join(&d.failed, r)
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// checkBy has the owner of a checked at the given instant, unless that is to happen earlier. mu is held.
func (b *Broker) checkBy(a *alarm, at instant) {
	b.dispatcher.alarms.set(a, at)
	b.fireBy(at)
}

// fireBy makes the timer fire at the given instant, unless it fires earlier. Most requests are answered long before their alarm,
// and leave the timer alone: setting one for each would cost a fifth of their processor time. mu is held.
func (b *Broker) fireBy(at instant) {
	d := &b.dispatcher
	if awake := at - instant(b.slept.Load()); awake < d.firesAt {
		d.firesAt = awake
		d.timer.Reset(at - b.now())
	}
}

// lockInTurn takes mu for a goroutine that holds no key. However many of these there are, only a few wait for mu itself, so
// replies, renewals and releases never queue behind a crowd. It returns false, without mu, if it has received from done instead.
func (b *Broker) lockInTurn(done <-chan struct{}) bool {
	defer b.contenders.Add(-1)
	if b.contenders.Add(1) <= maxContenders {
		b.mu.Lock()
		return true
	}
	select {
	case b.nextContender <- struct{}{}:
	case <-done:
		return false
	}
	b.mu.Lock()
	<-b.nextContender
	return true
}
