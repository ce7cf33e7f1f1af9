package locktable

import (
	"cmp"
	"slices"
	"time"
)

// semaphoreEpoch is the leader-only state of a semaphore.
type semaphoreEpoch struct {
	arriving   int           // creations in flight that will wait
	granting   int           // grants in flight
	unproposed int           // of those, the ones still in the batch
	lastGrant  time.Duration // when the latest was proposed
	late       time.Duration // how long after it was due
	listed     bool          // in salesEpoch.semaphores
	timer      time.Duration // its earliest entry in salesEpoch.timers; 0 if none is known

	stallSince   time.Duration // when a view first found it able to grant; 0 if the latest view did not
	stallGranted uint64        // semaphore.granted at that time
}

type semaphoreTimer struct {
	at  time.Duration
	sem *semaphore
}

const (
	// offersInFlight bounds the offers and drops in flight at the head of one semaphore's queue; more follow as these commit.
	offersInFlight = 512
	// rateResolution is the shortest spacing that timers can keep. Faster rates are granted in groups.
	rateResolution = time.Millisecond
	// ratePipeline is the time's worth of rate-limited grants that may be in flight. It bounds the burst after a stalled log.
	ratePipeline = 20 * time.Millisecond
	// timerLatency is how late a timer usually fires, at most.
	timerLatency = 2 * time.Millisecond
	// exactSpacing is the shortest interval that timer latency hardly stretches. Shorter ones make up for it.
	exactSpacing = 20 * time.Millisecond
	// openingCheck is how often a future opening is compared with the wall clock, which may be stepped.
	openingCheck = time.Second
)

// review lists a semaphore for serveQueues.
func (s *salesEpoch) review(sem *semaphore) {
	if !sem.listed {
		sem.listed = true
		s.semaphores = append(s.semaphores, sem)
	}
}

// reviewAt lists a semaphore for serveQueues at that time or earlier.
func (s *salesEpoch) reviewAt(sem *semaphore, at time.Duration) {
	if sem.timer != 0 && sem.timer <= at {
		return
	}
	i, _ := slices.BinarySearchFunc(s.timers, at+1, func(t semaphoreTimer, at time.Duration) int { return cmp.Compare(t.at, at) })
	s.timers, sem.timer = slices.Insert(s.timers, i, semaphoreTimer{at, sem}), at
}

// reviewAll lists every queue for serveQueues.
func (t *Table) reviewAll() {
	t.selling.unreviewed = len(t.sales.keyQueueList)
	for _, sem := range t.sales.semaphores {
		t.selling.review(sem)
	}
}

// reviewTouched lists the reservation queues of the touched keys for serveQueues.
func (t *Table) reviewTouched() {
	for _, k := range t.touched {
		if q := t.sales.keyQueues[string(k.name)]; q != nil && k.free() {
			t.selling.keyQueues = append(t.selling.keyQueues, q)
		}
	}
}

// reviewQueuesOf lists whatever r may have stopped blocking, connected waiters included.
func (t *Table) reviewQueuesOf(r *reservation) {
	if sem := t.sales.byNumber[r.semaphore]; sem != nil {
		t.selling.review(sem)
	}
	for _, k := range t.lookUp(KeySet(r.keySet())) {
		if k.key != nil {
			t.touch(k.key)
		} else if q := t.sales.keyQueues[string(k.name)]; q != nil {
			t.selling.keyQueues = append(t.selling.keyQueues, q)
		}
	}
}

// salesDeadline returns when serveSales next has work, or Forever.
func (t *Table) salesDeadline() time.Duration {
	s, at := t.selling, Forever
	if t.refused {
		return at
	}
	if len(s.semaphores)+len(s.keyQueues)+s.unreviewed+len(s.undecided) > 0 {
		return t.now
	}
	if len(s.timers) > 0 {
		at = s.timers[0].at
	}
	if t.sales.waiting() > 0 {
		at = min(at, max(s.sweepAt, t.born))
	}
	if t.grace {
		at = min(at, t.graceOver)
	}
	return at
}

// serveQueues makes offers to the heads of the listed queues, and sweeps when that is due. After about tickMost steps it leaves the
// rest to the next call.
func (t *Table) serveQueues(now time.Duration) {
	s := t.selling
	for ; len(s.timers) > 0 && s.timers[0].at <= now; s.timers = s.timers[1:] {
		if due := s.timers[0]; due.sem.timer == due.at {
			due.sem.timer = 0
			s.review(due.sem)
		}
	}
	for steps := 0; steps < tickMost && len(s.semaphores) > 0; s.semaphores = s.semaphores[1:] {
		steps += 1 + t.serveSemaphore(now, s.semaphores[0])
	}
	for steps := 0; steps < tickMost && len(s.keyQueues) > 0; steps, s.keyQueues = steps+1, s.keyQueues[1:] {
		t.serveKey(now, s.keyQueues[0])
	}
	// Counting down misses none: a removal only moves the last queue to a lower index.
	s.unreviewed = min(s.unreviewed, len(t.sales.keyQueueList))
	for range min(s.unreviewed, tickMost) {
		s.unreviewed--
		t.serveKey(now, t.sales.keyQueueList[s.unreviewed])
	}
	if now >= s.sweepAt {
		t.sweepAbandoned(now)
	}
}

func (t *Table) serveKey(now time.Duration, q *keyQueue) {
	r := q.first()
	if r == nil || r.changing || t.spent(0) {
		return
	}
	for _, k := range t.lookUp(KeySet(r.keySet())) {
		if !t.eligible(k.name, k.key, position{place: r.serial}) {
			return
		}
	}
	t.offer(now, r)
}

// serveSemaphore makes the offers that sem allows, and returns how many reservations it visited.
func (t *Table) serveSemaphore(now time.Duration, sem *semaphore) (visited int) {
	sem.listed = false
	if t.sales.byNumber[sem.number] == nil {
		return 0
	}
	t.openIfDue(now, sem)
	for _, r := range sem.queue.from(0) {
		if visited == offersInFlight || !t.mayGrantPermit(now, sem) {
			break
		}
		if visited++; !r.changing {
			t.offer(now, r)
		}
	}
	if at := sem.nextGrant(); at > now && sem.queue.size > 0 {
		t.selling.reviewAt(sem, at)
	}
	return visited
}

// offer proposes the grant of r, which is eligible. An abandoned reservation that the sweep has not reached is dropped instead.
func (t *Table) offer(now time.Duration, r *reservation) {
	if t.abandoned(now, r) || planting && planted(reservationForgotten, r.serial) {
		t.proposeSale(dropEntry, &saleEntry{target: r}, nil)
		return
	}
	lease := min(max(t.advisedPoll(r)-now, 0)+r.claim.duration(), t.limits.MaxReservationLease)
	t.proposeSale(offerEntry, &saleEntry{target: r, lease: toMillis(lease)}, nil)
}

// openIfDue proposes the opening of sem if its time has come, and otherwise sets a timer for it.
func (t *Table) openIfDue(now time.Duration, sem *semaphore) {
	if sem.opened || t.selling.changing[sem.name] {
		return
	}
	if left := t.untilOpening(now, sem, openingCheck); left > 0 {
		t.selling.reviewAt(sem, now+left)
		return
	}
	config := sem.semaphoreConfig
	config.opened = true
	t.proposeSale(semaphoreEntry, &saleEntry{op: OpenSemaphore, config: &config}, nil)
}

// untilOpening returns the time left until the opening of sem, between 0 and limit.
func (t *Table) untilOpening(now time.Duration, sem *semaphore, limit time.Duration) time.Duration {
	left := int64(sem.openAt) - int64(t.micros(now))
	return time.Duration(min(max(left, 0), limit.Microseconds())) * time.Microsecond
}

// mayGrantPermit reports whether the controls of sem allow one more grant.
func (t *Table) mayGrantPermit(now time.Duration, sem *semaphore) bool {
	if t.grace || t.spent(0) || !sem.hasRoom(sem.granting) || t.selling.changing[sem.name] {
		return false
	}
	if sem.rate.Grants == 0 {
		return true
	}
	group, interval, _ := sem.rate.spacing()
	return now >= sem.nextGrant() && sem.unproposed < group && sem.granting < group*max(1, int(ratePipeline/interval))
}

// nextGrant returns the earliest time that the rate allows. It counts from the last grant, so unused time never accumulates.
func (s *semaphore) nextGrant() time.Duration {
	if s.rate.Grants == 0 || s.granted == 0 && s.granting == s.unproposed {
		return 0
	}
	_, interval, slack := s.rate.spacing()
	return s.lastGrant + interval - min(s.late, slack)
}

// startInterval records that a grant is being proposed.
func (s *semaphore) startInterval(now time.Duration) {
	if now == s.lastGrant { // the same group
		return
	}
	late := now - s.nextGrant()
	if late < 0 || late > exactSpacing { // not a timer's latency
		late = 0
	}
	s.lastGrant, s.late = now, late
}

// spacing divides a rate into groups of grants and the interval between them, such that no period exceeds it. A late group may
// shorten the next interval by up to slack; the intervals of a period are longer by that much in total, so the bound stays exact.
func (r Rate) spacing() (group int, interval, slack time.Duration) {
	slots := int(r.Per / rateResolution)
	group = (r.Grants + slots - 1) / slots
	groups := time.Duration(r.Grants / group)
	if interval = r.Per / groups; interval < exactSpacing {
		slack = min(timerLatency, interval*3/4)
	}
	return group, (r.Per + slack + groups - 1) / groups, slack
}
