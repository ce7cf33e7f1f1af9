package reservation

import (
	"fmt"
	"math"
	"net/http"
	"time"
)

// This file decides when to dial a stream, and when calls are single requests instead. It has no I/O and no clock.
// client/RULES.md states the rule, and all clients run client/testdata/fallback.json.

const (
	// connectTimeout bounds a dial with its TLS handshake, and upgradeTimeout then the wait for the response.
	connectTimeout = 7 * time.Second
	upgradeTimeout = 2 * time.Second
	// dialPatience is when a dial is overdue, unless a call's limit divided by patienceShare is less.
	dialPatience  = 500 * time.Millisecond
	patienceShare = 3
	// maxDialSpacing ends the doubling pauses between dials.
	maxDialSpacing = 2 * time.Second
	// failedFor and refusedFor are the times until the next trial, after a failure that may pass and after any other.
	failedFor  = time.Second
	refusedFor = time.Minute
	// persistentAfter is how long trials may get 5xx before that counts as lasting.
	persistentAfter = 5 * time.Second
)

// A moment is the time since any fixed point.
type moment = time.Duration

// These moments leave room for adding a duration.
const (
	longAgo moment = math.MinInt64 / 2
	never   moment = math.MaxInt64 / 2
)

// A way is what a call does without a current stream.
type way string

const (
	wayWait   way = "wait"
	wayOld    way = "old"   // use the stream that has said bye
	wayProbe  way = "probe" // a single request that is no long poll
	waySingle way = "single"
)

// route is the next step of a call. One that waits asks again at until, and whenever a dial or a probe ends.
type route struct {
	way   way
	dials bool
	until moment
}

// An ending is the HTTP status of a single request, or why it has none.
type ending int

const (
	endingOK      ending = http.StatusOK // stands for any success
	endingFailed  ending = -1
	endingTimeout ending = -2 // also if its caller has left
)

// A reaction is what follows from the ending of a single request.
type reaction string

const (
	reactNot   reaction = "nothing"
	reactTrial reaction = "trial" // dial, now that the server is known to be alive
	reactFail  reaction = "fail"  // fail the attempts that wait
)

// fallback is the record of one address.
type fallback struct {
	isSingly  bool   // the address has fallen back
	hasWorked bool   // the latest stream has delivered a line
	cause     string // of a refusal whose warning awaits a single request that is served
	warning   string // see takeWarning
	hasWarned bool

	firstDial      moment // longAgo once a dial has failed, so that every call finds it overdue
	nextDial       moment
	spacing        time.Duration
	nextProbe      moment
	nextTrial      moment
	trialConnected moment
	failingSince   moment // when trials began to get 5xx
}

func newFallback() fallback {
	var f fallback
	f.opened()
	return f
}

// patienceOf returns how long a call with this limit waits for a dial before it tries another way.
func patienceOf(limit time.Duration) time.Duration { return min(dialPatience, limit/patienceShare) }

// route directs a call that finds no current stream. limit is the whole time that its attempt has for connecting.
func (f *fallback) route(now moment, limit time.Duration, isUrgent, hasOld bool) route {
	if f.isSingly {
		return route{way: waySingle}
	}
	dials := now >= f.nextDial
	if dials {
		f.firstDial = min(f.firstDial, now)
		f.nextDial = now + f.spacing
		f.spacing = min(2*f.spacing, maxDialSpacing)
	}
	patience := patienceOf(limit)
	overdue := f.firstDial + patience
	trialOverdue := f.trialConnected + patience
	switch {
	case now < overdue:
		return route{way: wayWait, dials: dials, until: overdue}
	case hasOld:
		return route{way: wayOld, dials: dials}
	case isUrgent, now >= trialOverdue:
		return route{way: waySingle, dials: dials}
	case now >= f.nextProbe:
		f.nextProbe = now + limit
		return route{way: wayProbe, dials: dials}
	}
	return route{way: wayWait, dials: dials, until: min(f.nextDial, f.nextProbe, trialOverdue)}
}

// opened records a new stream. The other dials are closed, and not reported.
func (f *fallback) opened() {
	f.isSingly = false
	f.cause = ""
	f.nextTrial = longAgo
	f.failingSince = never
	f.startOver()
}

// delivered records the first line of a stream.
func (f *fallback) delivered() { f.hasWorked = true }

// barren records a stream that has failed a call before it delivered any line. Each stream is reported once.
func (f *fallback) barren(now moment) {
	if f.hasWorked { // the server may have frozen just after the upgrade
		f.hasWorked = false
		return
	}
	f.fallBack(now + failedFor)
}

// connectedTrial records that a trial has its connection.
func (f *fallback) connectedTrial(now moment) { f.trialConnected = now }

// unreachable records a dial that has failed to connect, other than by a timeout. The calls that wait fail with it.
func (f *fallback) unreachable(now moment, isTrial bool) {
	f.startOver()
	if isTrial {
		f.nextTrial = now + failedFor
	}
}

// unanswered records a dial that has connected, and then got no response.
func (f *fallback) unanswered(now moment, cause string, isTrial bool) {
	f.firstDial = longAgo
	if isTrial {
		f.giveUp(now, "the upgrade failed: "+cause)
	}
}

// refused records the response to an upgrade that has opened no stream.
func (f *fallback) refused(now moment, status int, isTrial bool) {
	cause := fmt.Sprint("the upgrade got HTTP ", status)
	mayPass := isUnanswered(status) || status == http.StatusTooManyRequests
	switch {
	case status == http.StatusUnauthorized:
		f.fallBack(now + refusedFor)
	case mayPass && isTrial:
		f.fallBack(now + failedFor)
		f.failingSince = min(f.failingSince, now)
		if status < http.StatusInternalServerError {
			f.failingSince = never
		}
		if now >= f.failingSince+persistentAfter {
			f.giveUp(now, cause)
		}
	case mayPass:
		f.firstDial = longAgo
	case isTrial:
		f.giveUp(now, cause)
	default:
		f.fallBack(now + refusedFor)
		f.cause = cause
	}
}

// judge records a single request that route has ordered.
func (f *fallback) judge(now moment, end ending, isProbe bool) reaction {
	if isProbe {
		f.nextProbe = longAgo
	}
	if f.firstDial == never && !f.isSingly { // a stream has opened meanwhile
		return reactNot
	}
	switch end {
	case http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusNoContent, http.StatusNotFound, http.StatusConflict, http.StatusGone:
		return f.served(now)
	}
	if end != endingFailed && !isUnanswered(int(end)) {
		return reactNot
	}
	f.failingSince = never
	if isProbe {
		return reactFail
	}
	return reactNot
}

// takeWarning returns why no stream opens, once for the address. At all other times it returns "".
func (f *fallback) takeWarning() string {
	warning := f.warning
	f.warning = ""
	return warning
}

// served records that single requests reach the API.
func (f *fallback) served(now moment) reaction {
	if f.cause != "" {
		f.warn(f.cause)
	}
	if now < f.nextTrial {
		return reactNot
	}
	f.nextTrial = now + connectTimeout + upgradeTimeout
	return reactTrial
}

func (f *fallback) startOver() {
	f.firstDial = never
	f.nextDial = longAgo
	f.spacing = dialPatience
	f.nextProbe = longAgo
	f.trialConnected = never
}

func (f *fallback) fallBack(nextTrial moment) {
	f.isSingly = true
	f.nextTrial = nextTrial
}

func (f *fallback) giveUp(now moment, cause string) {
	f.fallBack(now + refusedFor)
	f.warn(cause)
}

func (f *fallback) warn(cause string) {
	if !f.hasWarned {
		f.hasWarned = true
		f.warning = cause
	}
}

// isUnanswered reports whether an HTTP status decides nothing about its request.
func isUnanswered(status int) bool {
	return status == http.StatusRequestTimeout || status >= http.StatusInternalServerError
}
