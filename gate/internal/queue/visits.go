package queue

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

const (
	// RenewInterval is the least time between two renewals of a permit, unless the visit is shorter than two of them. The gate
	// confirms the permit of a silent buyer as often, so that it knows of the end before the buyer returns.
	RenewInterval = 30 * time.Second
	// GracePeriod is how long requests still pass after a visit has ended, so that a buyer sees the result of a checkout.
	GracePeriod = 2 * time.Minute
	// maxVisits bounds the visits that one gate remembers. Forgetting one costs a renewal, which finds out again whether it has ended.
	maxVisits = 1 << 18
	// maxConfirmations bounds the confirmations in progress. They travel in batches.
	maxConfirmations = 512
)

type permit struct{ id, serial uint64 }

// visit is what this gate knows beyond the ticket.
type visit struct {
	holder   ticket.Visitor
	renewAt  time.Time
	heldAt   time.Time         // the last moment at which this gate knew that the permit was held
	askedAt  time.Time         // of the last call to which the server responded
	leaseEnd time.Time         // as last seen; another gate may have renewed it since
	inUse    time.Time         // until when the requests that this gate has seen would have kept the lease
	end      time.Time         // at the latest; the grace period counts from it
	ended    reservation.Cause // set once this gate has seen the permit end

	firstCheck context.Context // ends with the call that a new ticket has caused, or after Options.FirstCheck; nil if there was none

	removed context.Context // ends at a removal; nil until a stream needs it
	remove  context.CancelFunc
}

func (v *visit) isRunning(now time.Time) bool { return v.ended == "" && now.Before(v.end) }

func (v *visit) watchRemoval() {
	if v.removed == nil {
		v.removed, v.remove = context.WithCancel(context.Background())
	}
}

// visits tracks admitted buyers. Only sweep and useToWrite wait for the server.
//
// A copy of a ticket can therefore pass after its visit has ended, in three ways:
//
//   - A gate that has not seen the ticket since its start admits it until the server responds.
//     Writes wait for that response, for Options.FirstCheck at most. A request causes no such check
//     in the first renewInterval of a visit, nor in the GracePeriod after Options.MaxVisit.
//   - If the server has forgotten the ending, a copy that stays in use passes until MaxVisit.
//   - A copy from before the admission has no time of admission, so its MaxVisit starts again at
//     each gate.
type visits struct {
	opts   *Options
	server *Server

	mu    sync.Mutex
	known map[permit]*visit
}

func (s *visits) renewInterval() time.Duration { return min(RenewInterval, s.opts.Visit/2) }

// recorded returns the record of an admitted visitor, if there is one. It ignores the alias that
// begin has made for a waiting ticket, or an ended visit would pass again as part of another. mu is held.
func (s *visits) recorded(v ticket.Visitor) (_ *visit, ok bool) {
	record, ok := s.known[permit{v.ID, v.Serial}]
	return record, ok && record.holder.Serial == v.Serial
}

// lookup returns the record of an admitted visitor, which it creates if necessary. mu is held.
func (s *visits) lookup(v ticket.Visitor) *visit {
	if known, ok := s.recorded(v); ok {
		return known
	}
	admitted := time.UnixMilli(v.Admitted)
	created := &visit{
		holder: v, renewAt: admitted.Add(s.renewInterval()), heldAt: admitted, askedAt: admitted,
		leaseEnd: admitted.Add(s.opts.Visit), inUse: admitted.Add(s.opts.Visit), end: admitted.Add(s.opts.MaxVisit),
	}
	s.remember(permit{v.ID, v.Serial}, created)
	return created
}

// remember needs mu.
func (s *visits) remember(key permit, record *visit) {
	if len(s.known) >= maxVisits {
		for arbitrary := range s.known {
			delete(s.known, arbitrary)
			break
		}
	}
	s.known[key] = record
}

// begin admits a visitor whose reservation has this serial and is held for the remaining time. A replayed ticket keeps its first time
// of admission.
func (s *visits) begin(v ticket.Visitor, serial uint64, remaining time.Duration, isCode bool) ticket.Visitor {
	now := s.opts.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	visit := s.lookup(ticket.Visitor{ID: v.ID, Serial: serial, Admitted: now.UnixMilli()})
	if v.Serial != serial && !isCode { // a code's ticket without a serial is the same before each of its visits
		s.remember(permit{v.ID, v.Serial}, visit)
	}
	visit.heldAt, visit.leaseEnd = now, now.Add(remaining)
	if remaining < visit.renewAt.Sub(now) { // the grant was claimed long ago, and that response was lost
		visit.renewAt = now
	}
	return visit.holder
}

// recall returns the admitted form of an earlier ticket, if this gate has seen the admission. Some clients never replace a ticket,
// and some front proxies drop the new one.
func (s *visits) recall(v ticket.Visitor) ticket.Visitor {
	if v.WasAdmitted() {
		return v
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if known, ok := s.known[permit{v.ID, v.Serial}]; ok {
		return known.holder
	}
	return v
}

// use reports whether the visitor may pass, and if not, why. It renews the permit in the background when that is due.
func (s *visits) use(v ticket.Visitor) (admitted bool, ended reservation.Cause) {
	now := s.opts.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	_, known := s.recorded(v)
	visit := s.lookup(v)
	left := visit.end.Sub(now)
	if left <= -GracePeriod {
		return false, cmp.Or(visit.ended, reservation.CauseExpired)
	}
	if now.Before(visit.inUse) {
		visit.inUse = now.Add(s.opts.Visit)
	}
	if visit.isRunning(now) && !now.Before(visit.renewAt) {
		visit.renewAt = now.Add(s.renewInterval())
		checked := func() {}
		if !known {
			visit.firstCheck, checked = context.WithTimeout(context.Background(), s.opts.FirstCheck)
		}
		s.server.background.Go(func() { // ends within the client's RetryFor
			defer checked()
			s.renew(v, min(s.opts.Visit, left))
		})
	}
	return true, ""
}

// useToWrite is use for a request that may place an order. It waits for the visit's first check, if that is in progress.
func (s *visits) useToWrite(v ticket.Visitor) (admitted bool) {
	admitted, _ = s.use(v)
	s.mu.Lock()
	check := s.lookup(v).firstCheck
	s.mu.Unlock()
	if !admitted || check == nil {
		return admitted
	}
	<-check.Done()
	admitted, _ = s.use(v)
	return admitted
}

// isRunning reports whether an admitted visitor's visit has not ended, as far as this gate knows.
func (s *visits) isRunning(v ticket.Visitor) bool {
	now := s.opts.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lookup(v).isRunning(now)
}

// removal returns a context that ends when this gate learns that an operator has removed the visitor.
func (s *visits) removal(v ticket.Visitor) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	visit := s.lookup(v)
	visit.watchRemoval()
	return visit.removed
}

func (s *visits) renew(v ticket.Visitor, lease time.Duration) {
	sent := s.opts.Now()
	res := s.server.client.Ref(v.Reference(), v.SerialText())
	s.learn(v, sent, res, res.Renew(context.Background(), lease))
}

// confirm asks whether the permit is still held, without renewing it. It reports whether the server responded.
func (s *visits) confirm(ctx context.Context, v ticket.Visitor) bool {
	ctx, cancel := context.WithTimeout(ctx, s.server.opts.CallTimeout)
	defer cancel()
	sent := s.opts.Now()
	res := s.server.client.Ref(v.Reference(), v.SerialText())
	err := res.Poll(ctx)
	s.learn(v, sent, res, err)
	return err == nil || errors.Is(err, reservation.ErrNotFound)
}

// learn ends the visit if the server says why the permit is gone. One that has lost its state cannot, and that is an outage. But one
// that has forgotten the cause cannot either, so the visit then ends as its lease would have.
func (s *visits) learn(v ticket.Visitor, sent time.Time, res *reservation.Reservation, err error) {
	now, cause := s.opts.Now(), res.Status().Ended
	s.mu.Lock()
	defer s.mu.Unlock()
	visit := s.lookup(v)
	if err == nil || errors.Is(err, reservation.ErrNotFound) {
		visit.askedAt = sent
	}
	if err == nil && sent.After(visit.heldAt) {
		visit.heldAt, visit.leaseEnd = sent, sent.Add(res.Remaining())
	}
	if visit.leaseEnd.After(visit.inUse) {
		visit.inUse = visit.leaseEnd
	}
	if cause == "" && errors.Is(err, reservation.ErrNotFound) && !now.Before(visit.inUse) {
		cause, visit.leaseEnd = reservation.CauseExpired, visit.inUse
	}
	var end time.Time
	switch cause {
	case "":
		return
	case reservation.CauseRemoved:
		end = now.Add(-GracePeriod)
		visit.watchRemoval()
		visit.remove()
	case reservation.CauseExpired:
		end = earlier(visit.leaseEnd, now)
	default:
		end = visit.heldAt
	}
	visit.end, visit.ended = earlier(visit.end, end), cause
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// finish starts the grace period, and frees the permit in the background. If that fails, its lease runs out.
func (s *visits) finish(v ticket.Visitor) {
	now := s.opts.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	_, known := s.recorded(v)
	visit := s.lookup(v)
	if visit.isRunning(now) {
		visit.end, visit.ended = now, reservation.CauseReleased
		checked := func() {}
		if !known {
			visit.firstCheck, checked = context.WithTimeout(context.Background(), s.opts.FirstCheck)
		}
		s.server.background.Go(func() { s.release(v, checked) }) // ends after releaseAttempts, or when the gate stops
	}
}

// release confirms first, because a release cannot tell itself from an earlier one, and an old ticket must get no new grace period.
func (s *visits) release(v ticket.Visitor, checked func()) {
	s.confirm(s.server.draining, v)
	checked()
	s.server.free(v.Reference(), v.SerialText())
}

// sweep confirms the visits that are due. It gives up at an outage, and the next sweep tries again.
func (s *visits) sweep(ctx context.Context) {
	var outage atomic.Bool
	due := make(chan ticket.Visitor)
	visitors := s.prune()
	var workers sync.WaitGroup
	for range min(len(visitors), maxConfirmations) {
		workers.Go(func() { // until due is closed
			for v := range due {
				if !outage.Load() && !s.confirm(ctx, v) {
					outage.Store(true)
				}
			}
		})
	}
	for _, v := range visitors {
		due <- v
	}
	close(due)
	workers.Wait()
}

// prune forgets the visits that their tickets alone no longer admit, and returns those that are due for a confirmation.
func (s *visits) prune() (due []ticket.Visitor) {
	now := s.opts.Now()
	oldest := now.Add(-s.opts.MaxVisit - GracePeriod).UnixMilli()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, visit := range s.known {
		isAlias := key.serial != visit.holder.Serial
		switch {
		case visit.holder.Admitted < oldest:
			delete(s.known, key)
		case !isAlias && visit.isRunning(now) && now.Sub(visit.askedAt) >= RenewInterval:
			due = append(due, visit.holder)
		}
	}
	return due
}
