package clientsuite

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"testing"
)

// timeline checks the times of a rule in virtual time, where load has no effect. client/RULES.md says which rule.
type timeline struct {
	name   string
	script script
	check  func(history)
}

// span is a range of seconds.
type span struct{ min, max float64 }

// rounding is the error of a simulator's clock, in seconds.
const rounding = 0.001

func exactly(s float64) span { return span{s, s} }

// thenPause is a time that the pause of H3 follows.
func thenPause(s float64) span { return span{s + 0.1, s + 0.2} }

// polled is a time that a background thread notices by looking every 50 ms.
func polled(s float64) span { return span{s, s + 0.05} }

func granted(after, lease float64) reply {
	const body = `{"id":"x","serial":"7","state":"held","keys":["a"],"token":"1","expires_in_seconds":%v}`
	return reply{After: after, Status: http.StatusOK, Body: fmt.Sprintf(body, lease)}
}

func permitted(after, lease float64) reply {
	const body = `{"id":"x","serial":"7","state":"held","semaphore":"a","keys":["a#0"],"token":"1","expires_in_seconds":%v}`
	return reply{After: after, Status: http.StatusOK, Body: fmt.Sprintf(body, lease)}
}

func queued(after, hint float64) reply {
	const body = `{"id":"x","serial":"7","state":"waiting","poll_after_seconds":%v}`
	return reply{After: after, Status: http.StatusAccepted, Body: fmt.Sprintf(body, hint)}
}

func busyFor(seconds string) reply {
	return reply{Status: http.StatusTooManyRequests, RetryAfter: seconds}
}

var (
	grant   = granted(0, 900)
	deleted = reply{Status: http.StatusNoContent}
	outage  = reply{Status: http.StatusBadGateway}
	silent  = reply{After: 3600, Status: http.StatusGatewayTimeout}

	notFound = reply{Status: http.StatusNotFound, Body: `{"code":"not_found","ended":"removed"}`}
)

// usualReplies apply to the kinds that a script leaves out.
var usualReplies = replies{create: {grant}, poll: {grant}, renew: {grant}, release: {deleted}}

// waiter returns the script of a hold that is queued with a hint, and whose polls get these replies.
func waiter(hint float64, polls ...reply) script {
	return script{Queue: true, Replies: replies{create: {queued(1, hint)}, poll: polls}}
}

// outageOfWaiter returns the script of a waiter whose first 40 polls fail, and whose next get these replies.
func outageOfWaiter(hint, idle float64, then ...reply) script {
	s := waiter(hint, slices.Concat(slices.Repeat([]reply{outage}, 40), then, []reply{grant})...)
	s.Idle = idle
	return s
}

// backoffDeadline ends a wait while its retries are 20 to 30 s apart.
var backoffDeadline = script{Queue: true, Idle: 300, Deadline: 100, Replies: replies{create: {queued(1, 50)}, poll: {outage}}}

// overdue returns a timeline in which the server falls silent, and the hold has a deadline of 3 s.
func overdue(name string, r replies) timeline {
	r[release] = []reply{silent}
	return timeline{name, script{Queue: true, Deadline: 3, Block: 1, Replies: r}, func(h history) {
		h.expect("the return", h.first(holdReturned), span{3, 4})
		h.expect("the release", h.first(release), span{0, h.first(holdReturned)})
	}}
}

// lost returns a timeline in which a lease of 9 s is lost during a block of 10 s, and no release gets a response.
func lost(name string, renewal reply) timeline {
	r := replies{create: {granted(0, 9)}, renew: {renewal}, release: {silent}}
	return timeline{name, script{Block: 10, Linger: 1, Replies: r}, func(h history) {
		h.expect("the return", h.first(holdReturned), span{3, 10}) // asyncio cancels the block
		h.expect("the release", h.first(release)-h.first(holdReturned), polled(0))
	}}
}

// leftAfter is the response to a last poll that has run out.
func leftAfter(after float64) reply {
	return reply{After: after, Status: http.StatusNotFound, Body: `{"code":"not_found","ended":"released"}`}
}

// departure returns a timeline in which the server ends the wait at the last of these polls, of which the first is the creation.
func departure(name string, deadline float64, waits ...float64) timeline {
	var polls []reply
	for _, wait := range waits {
		polls = append(polls, queued(wait, 1))
	}
	polls[len(polls)-1] = leftAfter(waits[len(waits)-1])
	r := replies{create: polls[:1], poll: append(polls[1:], notFound)}
	return timeline{name, script{Queue: true, Deadline: deadline, Linger: 5, Replies: r}, func(h history) {
		h.expectWaits(create, waits[0])
		h.expectWaits(poll, waits[1:]...)
		h.expectWaits(release)
		h.expect("the return", h.first(holdReturned), exactly(deadline))
	}}
}

// punctual returns a timeline in which the key is freed after a share of the deadline, during the last of these polls.
// The grant takes 0.1 s to arrive, which may be after the deadline.
func punctual(name string, share, deadline float64, waits ...float64) timeline {
	const roundTrip = 0.1
	last := waits[len(waits)-1]
	polls := slices.Repeat([]reply{queued(1, 1)}, len(waits)-1)
	polls = append(polls, granted(last-(1-share)*deadline+roundTrip, 900))
	r := replies{create: polls[:1], poll: append(polls[1:], notFound)}
	return timeline{name, script{Queue: true, Deadline: deadline, Replies: r}, func(h history) {
		h.expectWaits(create, waits[0])
		h.expectWaits(poll, waits[1:]...)
		h.expect("the block", h.first(blockBegan), exactly(share*deadline+roundTrip))
	}}
}

// olderServer keeps a waiter after its last poll, and grants just before its deadline.
var olderServer = script{Queue: true, Deadline: 3, Replies: replies{
	create: {queued(1, 1)}, poll: {queued(1, 1), queued(0.75, 1), granted(0.2, 900)},
}}

// nearlyExpired is a block that ends 0.3 s before a lease that cannot be renewed.
var nearlyExpired = script{Block: 8.7, Replies: replies{create: {granted(0, 9)}, renew: {silent}, release: {silent}}}

// shortPermit is a long block under a lease of 3 s, which arrives after 0.9 s of a poll.
var shortPermit = script{Queue: true, Block: 4, Replies: replies{
	create: {queued(1, 1)}, poll: {permitted(0.9, 3)}, renew: {permitted(0, 3)},
}}

var timelines = []timeline{
	{"retry-time", script{Replies: replies{create: {outage}}}, func(h history) {
		h.expectGaps(create, slices.Repeat([]span{thenPause(0)}, 70)...)
		h.expect("the return", h.first(holdReturned), exactly(15))
	}},
	{"attempt-timeout", script{Replies: replies{create: {silent, grant}}}, func(h history) {
		h.expectGaps(create, thenPause(7))
	}},
	{"retry-after", script{Block: 15, Replies: replies{renew: {busyFor("2"), grant}}}, func(h history) {
		h.expectGaps(renew, span{2, 2.2})
	}},
	{"poll-times", waiter(50, queued(30, 0.2), queued(1, 5), queued(5, 5), grant), func(h history) {
		h.expectWaits(poll, 30, 1, 5, 5)
		h.expectGaps(poll, exactly(30), exactly(1), exactly(5))
	}},
	{"early-polls", waiter(5, queued(1, 5), queued(1, 2), queued(0, 0.01), grant), func(h history) {
		h.expectGaps(poll, exactly(5), exactly(3), exactly(0.1))
	}},
	{"patient-waiter", waiter(1, append(slices.Repeat([]reply{outage}, 400), grant)...), func(h history) {
		h.expectWaits(poll, append([]float64{1}, make([]float64, 400)...)...)
		h.expect("the block", h.first(blockBegan), span{260, 402})
	}},
	{"front-backoff", outageOfWaiter(1, 300), func(h history) { h.expectBackoff(1) }},
	{"back-backoff", outageOfWaiter(50, 300), func(h history) { h.expectBackoff(30) }},
	{"idle-backoff", outageOfWaiter(6, 12), func(h history) { h.expectBackoff(12.0 / 4) }},
	{"short-idle", waiter(3, append(slices.Repeat([]reply{outage}, 80), grant)...), func(h history) {
		const idle = 6
		polls := h.all(poll, 81)
		for i := 1; polls[i].At < polls[0].At+idle; i++ {
			h.expect(fmt.Sprintf("poll %d", i+1), polls[i].At-polls[i-1].At, thenPause(0))
		}
		h.expect("the last poll", polls[80].At-polls[79].At, span{1, 1.65})
	}},
	{"second-outage", outageOfWaiter(3, 300, queued(0, 3), outage, outage), func(h history) {
		polls := h.all(poll, 44)
		h.expect("its first retry", polls[42].At-polls[41].At, thenPause(0))
		h.expect("its second retry", polls[43].At-polls[42].At, thenPause(0))
	}},
	{"backoff-deadline", backoffDeadline, func(h history) {
		h.expect("the return", h.first(holdReturned), span{100, 101})
	}},
	{"poll-timeouts", waiter(1, silent, silent, silent, grant), func(h history) {
		h.expectGaps(poll, thenPause(1+1.5), thenPause(3), thenPause(6))
	}},
	{"longest-pause", waiter(1, busyFor("60"), grant), func(h history) {
		h.expectGaps(poll, exactly(1+1.5))
	}},
	{"timely-grant", waiter(1, granted(0.89, 9)), func(h history) {
		h.expectWaits(poll, 1)
	}},
	{"tardy-grant", waiter(1, granted(0.91, 9), granted(0, 9)), func(h history) {
		h.expectWaits(poll, 1, 0)
	}},
	{"timely-permit", waiter(1, permitted(0.99, 3)), func(h history) {
		h.expectWaits(poll, 1)
	}},
	{"tardy-permit", waiter(1, permitted(1.01, 3), permitted(0, 3)), func(h history) {
		h.expectWaits(poll, 1, 0)
	}},
	{"short-permit", shortPermit, func(h history) {
		// The lease counts from the poll's start. Ruby renews after a third of it, and the others after a third of the rest.
		sent := h.first(poll)
		h.expectWaits(poll, 1)
		h.expect("the first renewal", h.first(renew)-sent, span{1, 0.9 + 2.1/3})
		h.expectGaps(renew, exactly(1), exactly(1))
	}},
	{"renewal-times", script{Block: 10, Replies: replies{create: {granted(0, 9)}, renew: {granted(0, 9)}}}, func(h history) {
		h.expect("the first renewal", h.first(renew), exactly(3))
		h.expectGaps(renew, exactly(3), exactly(3))
	}},
	{"long-lease", script{Block: 25}, func(h history) {
		h.expect("the first renewal", h.first(renew), exactly(10))
		h.expectGaps(renew, exactly(10))
	}},
	{"renewal-timeout", script{Block: 8, Replies: replies{create: {granted(0, 9)}, renew: {silent, granted(0, 9)}}}, func(h history) {
		h.expectGaps(renew, thenPause(3))
	}},
	{"early-loss", nearlyExpired, func(h history) {
		h.expect("the return", h.first(holdReturned), span{8.1, 8.7}) // a hold that is not lost would wait for its release
	}},
	lost("loss-in-silence", silent),
	lost("loss-in-outage", outage),
	lost("loss-by-removal", notFound),
	{"sweep", script{Linger: 130, Replies: replies{create: {outage, grant}}}, func(h history) {
		h.expectGaps(release, polled(1), polled(2), polled(4), polled(8), polled(16), polled(32))
		h.expectWaits(release, make([]float64, 7)...)
	}},
	overdue("overdue-creation", replies{create: {silent}}),
	overdue("overdue-poll", replies{create: {queued(1, 1)}, poll: {silent}}),
	overdue("overdue-release", replies{}),
	{"close-time", script{Replies: replies{release: {outage}}}, func(h history) {
		h.expect("the return", h.first(holdReturned), exactly(15))
		h.expect("closing", h.first(clientClosed), polled(15+5))
	}},
}

// marginTimelines apply to a client with a margin.
var marginTimelines = []timeline{
	departure("leave-times", 3, 1, 1, 0.75),
	departure("short-leave", 0.5, 0.45),
	departure("stretched-leave", 1.25, 1.125),
	{"grant-after-leave", olderServer, func(h history) {
		h.expect("the block", h.first(blockBegan), exactly(2.95))
	}},
}

// deadlineTimelines apply to the other clients.
var deadlineTimelines = []timeline{
	departure("leave-times", 2.5, 1, 1, 0.5),
	departure("short-leave", 0.5, 0.5),
	departure("stretched-leave", 1.2, 1.2),
	punctual("punctual-90", 0.9, 2.2, 1, 1.2),
	punctual("punctual-95", 0.95, 0.5, 0.5),
	punctual("punctual-99", 0.99, 2.5, 1, 1, 0.5),
}

func testTimelines(t *testing.T, c client, build string) {
	lines := slices.Concat(timelines, deadlineTimelines)
	if c.margin {
		lines = slices.Concat(timelines, marginTimelines)
	}
	var scripts []script
	for _, line := range lines {
		s := line.script
		s.Replies = maps.Clone(usualReplies)
		maps.Copy(s.Replies, line.script.Replies)
		scripts = append(scripts, s)
	}
	for i, events := range simulate(t, c, build, scripts) {
		t.Run(lines[i].name, func(t *testing.T) {
			lines[i].check(history{t, events})
			if t.Failed() {
				t.Logf("the first events: %+v", events[:min(len(events), 20)])
			}
		})
	}
}

// history is what a client did in one timeline.
type history struct {
	t      *testing.T
	events []event
}

// all returns the events of a kind, of which there must be at least n.
func (h history) all(k kind, n int) []event {
	h.t.Helper()
	found := slices.DeleteFunc(slices.Clone(h.events), func(e event) bool { return e.What != k })
	if len(found) < n {
		h.t.Fatalf("%d events of the kind %s, want at least %d: %+v", len(found), k, n, h.events)
	}
	return found
}

func (h history) first(k kind) float64 {
	h.t.Helper()
	return h.all(k, 1)[0].At
}

func (h history) expect(what string, got float64, want span) {
	h.t.Helper()
	if got < want.min-rounding || got > want.max+rounding {
		h.t.Errorf("%s: after %.3f s, want %.3f to %.3f s", what, got, want.min, want.max)
	}
}

// expectGaps checks the times between the starts of the first requests of a kind.
func (h history) expectGaps(k kind, gaps ...span) {
	h.t.Helper()
	requests := h.all(k, len(gaps)+1)
	for i, want := range gaps {
		h.expect(fmt.Sprintf("%s %d", k, i+2), requests[i+1].At-requests[i].At, want)
	}
}

// expectBackoff checks the gaps between polls that all fail at once, but for the last.
func (h history) expectBackoff(limit float64) {
	h.t.Helper()
	// A client may read its clock before or after the pause of H3, and pause between two calls.
	const early, late = 0.1, 0.15
	polls := h.all(poll, 41)
	var longest []float64
	for i, failed := range polls[:40] {
		spacing := min((failed.At-polls[0].At)/2, limit)
		gap := polls[i+1].At - failed.At
		h.expect(fmt.Sprintf("poll %d", i+2), gap, span{max(0.1, spacing*2/3-early), max(0.2, spacing+late)})
		if spacing == limit {
			longest = append(longest, gap)
		}
	}
	h.expect("the jitter", slices.Max(longest)-slices.Min(longest), span{limit / 10, limit})
}

// expectWaits checks the number of requests of a kind, and the wait parameter of each.
func (h history) expectWaits(k kind, want ...float64) {
	h.t.Helper()
	same := func(e event, wait float64) bool { return math.Abs(e.Wait-wait) <= rounding }
	if requests := h.all(k, 0); !slices.EqualFunc(requests, want, same) {
		h.t.Errorf("the requests are %+v, want the waits %v", requests, want)
	}
}
