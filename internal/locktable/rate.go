package locktable

import "time"

const (
	// rateResolution is the shortest spacing that timers can keep. Faster rates are granted in groups.
	rateResolution = time.Millisecond
	// timerLatency is how late a timer usually fires, at most.
	timerLatency = 2 * time.Millisecond
	// exactSpacing is the shortest interval that timer latency hardly stretches. Shorter ones make up for it.
	exactSpacing = 20 * time.Millisecond
)

// rateAllows reports whether the rate allows one more grant now.
func (s *semaphore) rateAllows(now time.Duration) bool {
	if s.rate.Grants == 0 {
		return true
	}
	group, _, _ := s.grantRate().spacing()
	due := now >= s.nextGrant()
	groupFull := s.grouped >= group
	return due && !groupFull && !s.windowIsFull()
}

// nextGrant returns the earliest time that the rate allows. It counts from the last grant, so unused time never accumulates.
func (s *semaphore) nextGrant() time.Duration {
	noneYet := s.granted == 0 && s.granting == s.grouped
	if s.rate.Grants == 0 || noneYet {
		return 0
	}
	_, interval, slack := s.grantRate().spacing()
	return s.lastGrant + interval - min(s.late, slack)
}

// joinBatch records that a grant has been decided, and reports whether the rate now waits for its
// proposal. The next interval usually starts when a group is proposed. On a slow log it starts when
// the group is full, so that the next group can join the same record.
func (s *semaphore) joinBatch(now time.Duration) (urgent bool) {
	s.unproposed++
	s.grouped++
	if s.rate.Grants == 0 {
		return false
	}
	group, _, _ := s.grantRate().spacing()
	if s.grouped >= group && s.commits.areSlow() && s.window() > group {
		s.startInterval(now)
		s.grouped = 0
	}
	return s.grouped >= group
}

// leaveBatch records that the oldest grant in the batch is being proposed or dropped. It reports
// whether that grant belongs to the latest group, whose interval has yet to start.
func (s *semaphore) leaveBatch() (grouped bool) {
	s.unproposed--
	grouped = s.grouped > s.unproposed
	s.grouped = min(s.grouped, s.unproposed)
	return grouped
}

// startInterval starts the interval that follows a group of grants.
func (s *semaphore) startInterval(now time.Duration) {
	if now == s.lastGrant { // the same group
		return
	}
	due := s.nextGrant()
	late := now - due
	if late < 0 || late > exactSpacing || s.fullUntil > due { // not a timer's latency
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
	interval = r.Per / groups
	if interval < exactSpacing {
		slack = min(timerLatency, interval*3/4)
	}
	return group, (r.Per + slack + groups - 1) / groups, slack
}
