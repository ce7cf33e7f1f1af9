package gate

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	// idleTimeout is how long a buyer keeps a place without polling, as with a locked phone.
	idleTimeout = 30 * time.Minute
	// defaultCallTimeout bounds how long a browser waits for the server before it is told of an outage. It outlasts an election.
	defaultCallTimeout = 4 * time.Second
	// longPollTimeout stays below the read timeouts of common proxies.
	longPollTimeout = 25 * time.Second

	// A waiter is near the front within this time or number of places. A hidden tab runs its timers once a minute.
	nearETA    = time.Minute
	nearPlaces = 10

	// Poll intervals where the server gives no hint.
	outagePoll = 5 * time.Second
	closedPoll = 30 * time.Second
)

// States of a place, and of the page.
const (
	stateWaiting   = "waiting"
	stateCountdown = "countdown"
	statePaused    = "paused"
	stateClosed    = "closed"
	stateOutage    = "outage"
	stateFull      = "full" // the server takes no more reservations
	stateLost      = "lost"
	stateAdmitted  = "admitted"
	stateCookies   = "cookies"  // the browser returns no cookie
	stateDone      = "done"     // the thank-you URL, without a visit
	stateShopDown  = "shopdown" // the shop did not respond
)

const causeUnknown reservation.Cause = "unknown"

// place is what a browser is told. Serials and tokens are not part of it.
type place struct {
	State     string            `json:"state"`
	ID        string            `json:"id,omitempty"`
	Ahead     *int              `json:"ahead,omitempty"`
	ETA       *int              `json:"eta_seconds,omitempty"`
	OpensIn   int               `json:"opens_in_seconds,omitempty"` // relative, because a browser's clock may be wrong
	Reason    string            `json:"reason,omitempty"`           // why the sale is closed
	Ended     reservation.Cause `json:"ended,omitempty"`            // why the previous place or visit is gone
	PollAfter int               `json:"poll_after_seconds,omitempty"`
	Long      bool              `json:"long,omitempty"` // make a long poll now
}

// inquiry is how a browser asks for its place.
type inquiry int

const (
	shortPoll inquiry = iota
	longPoll
	rejoin // a navigation, which replaces a place that has ended
)

// room is the gate's side of the semaphore.
type room struct {
	cfg     *Config
	client  *reservation.Client
	metrics *metrics
	visits  visits
	lobby   lobby
	faults  throttledLog

	// calls keeps a silent server from tying up every connection. Each long poll also takes one of the server's.
	calls, longPolls allowance
	draining         context.Context // ends the long polls
	drain            context.CancelFunc
}

func newRoom(cfg *Config, client *reservation.Client, m *metrics) *room {
	r := &room{cfg: cfg, client: client, metrics: m}
	r.calls.limit = share(cfg.MaxConnections, 4)
	r.longPolls.limit = share(cfg.MaxConnections, 8)
	r.draining, r.drain = context.WithCancel(context.Background())
	r.visits = visits{cfg: cfg, client: client, draining: r.draining, known: map[permit]*visit{}}
	return r
}

// locate returns the visitor's place and new cookie. It joins the queue for a visitor who has no place yet.
func (r *room) locate(ctx context.Context, v visitor, how inquiry) (place, visitor) {
	var ended reservation.Cause
	switch {
	case v.wasAdmitted():
		var admitted bool
		admitted, ended = r.visits.use(v)
		if admitted {
			return place{State: stateAdmitted, ID: v.reference()}, v
		}
	case v.serial != 0:
		res := r.client.Ref(v.reference(), v.serialText())
		mayPollLong, err := r.poll(ctx, res, how)
		if !errors.Is(err, reservation.ErrNotFound) {
			return r.describe(v, res, mayPollLong, err)
		}
		ended = cmp.Or(res.Status().Ended, causeUnknown)
	}

	// A place that the server has lost is replaced without asking, since the buyer did nothing to lose it.
	if ended != "" && ended != causeUnknown && how != rejoin {
		return place{State: stateLost, ID: v.reference(), Ended: ended}, v
	}
	if ended != "" {
		v = v.successor()
	}
	res, err := r.join(v)
	p, v := r.describe(v, res, true, err)
	p.Ended = ended
	return p, v
}

var errOverloaded = errors.New("too many calls are waiting for the server")

// call runs f with a context that a browser cannot cancel, because that would abort the batch that f shares with others.
func (r *room) call(f func(context.Context) error) error {
	if !r.calls.take() {
		return errOverloaded
	}
	defer r.calls.release()
	ctx, cancel := context.WithTimeout(context.Background(), r.cfg.callTimeout)
	defer cancel()
	return f(ctx)
}

func (r *room) join(v visitor) (res *reservation.Reservation, err error) {
	request := reservation.Request{Semaphore: r.cfg.Semaphore, Lease: r.cfg.Visit, Idle: idleTimeout}
	err = r.call(func(ctx context.Context) error {
		res, err = r.client.Create(ctx, v.reference(), request)
		if errors.Is(err, reservation.ErrConflict) { // another tab has joined through a gate with a different --visit
			res = r.client.Ref(v.reference(), "")
			return res.Poll(ctx)
		}
		return err
	})
	if err == nil {
		r.metrics.joins.Inc()
	}
	return res, err
}

// poll updates res. It reports false if a long poll was cut short, so that the page pauses before its next one.
func (r *room) poll(ctx context.Context, res *reservation.Reservation, how inquiry) (mayPollLong bool, err error) {
	if how != longPoll {
		return true, r.call(res.Poll)
	}
	if !r.longPolls.take() {
		return false, r.call(res.Poll)
	}
	defer r.longPolls.release()

	// These cancel rather than set a deadline, which the client would take for a silent server.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.draining, cancel)()
	timeout := time.AfterFunc(r.cfg.callTimeout, cancel)
	defer timeout.Stop()

	responses := 0
	err = res.Wait(ctx, func(status reservation.Status) {
		responses++
		timeout.Reset(longPollTimeout)
		if responses > 1 || !isNear(status) { // the first response comes at once
			cancel()
		}
	})
	if responses > 0 && errors.Is(err, context.Canceled) {
		return r.draining.Err() == nil, nil
	}
	return false, err
}

func isNear(s reservation.Status) bool {
	soon := s.ETA >= 0 && s.ETA <= nearETA
	fewAhead := s.Ahead >= 0 && s.Ahead < nearPlaces
	return s.Blocked == "" && (soon || fewAhead)
}

// describe turns the outcome of a join or poll into a place and a cookie.
func (r *room) describe(v visitor, res *reservation.Reservation, mayPollLong bool, err error) (place, visitor) {
	p := place{ID: v.reference()}
	if err == nil && v.serial == 0 {
		v.serial, err = strconv.ParseUint(res.Serial(), 10, 64)
	}
	if err != nil {
		return r.describeFailure(p, err), v
	}
	status := res.Status()
	if status.State == reservation.Held {
		r.metrics.admissions.Inc()
		p.State = stateAdmitted
		return p, r.visits.begin(v, res.Remaining())
	}

	r.lobby.sawWaiter()
	p.State = stateWaiting
	p.PollAfter = max(1, int(status.PollAfter.Seconds()))
	p.Long = mayPollLong && isNear(status)
	if status.Ahead >= 0 {
		p.Ahead = new(status.Ahead)
	}
	if status.ETA >= 0 {
		p.ETA = new(wholeSeconds(status.ETA))
	}
	switch reservation.SemaphoreState(status.Blocked) {
	case reservation.SemaphorePaused:
		p.State = statePaused
	case reservation.SemaphoreNotOpen:
		p.State = stateCountdown
		p.OpensIn = max(1, wholeSeconds(status.OpenAt.Sub(r.cfg.Now())))
	}
	return p, v
}

func (r *room) describeFailure(p place, err error) place {
	if e, ok := errors.AsType[*reservation.Error](err); ok && errors.Is(err, reservation.ErrClosed) {
		p.State, p.Reason, p.PollAfter = stateClosed, e.Reason, wholeSeconds(closedPoll)
		return p
	}
	p.State, p.PollAfter = stateOutage, wholeSeconds(outagePoll)
	if errors.Is(err, reservation.ErrBusy) {
		p.State = stateFull
	}
	if !errors.Is(err, context.Canceled) {
		r.metrics.serverErrors.Inc()
		r.faults.warn(r.cfg, "buyers cannot join or poll; those who are admitted still pass", err)
	}
	return p
}
