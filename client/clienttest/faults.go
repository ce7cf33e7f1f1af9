package clienttest

import (
	"errors"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Expire ends the lease on key, and on all keys acquired with it, and grants the next waiter. The holder's ticket context
// ends with client.ErrLost: before Expire returns for a ticket from Server.Broker, and soon after over Server.Addr. A
// client.Strict holder is not notified. A reservation that holds key ends as with ExpireReservation. The test fails if key is not held.
func (s *Server) Expire(key string) {
	s.tb.Helper()
	s.endLease(key, true)
}

// Revoke is like Expire, but the holder does not notice until it renews or releases, like a process that was paused past its
// lease. Use it to test fencing.
func (s *Server) Revoke(key string) {
	s.tb.Helper()
	s.endLease(key, false)
}

func (s *Server) endLease(key string, notify bool) {
	s.tb.Helper()
	if id, ok := s.reservationHolding(key); ok {
		s.expireReservation(id, notify)
		return
	}
	var keys locktable.KeySet
	var notified []*conn
	s.update(func(now time.Duration) {
		v, _ := s.table.ViewKey(now, []byte(key))
		if v.Token == 0 || v.Reserved { // an offer is not held yet
			return
		}
		keys = slices.Clone(s.table.HeldWith([]byte(key), v.Token))
		for _, c := range s.conns {
			if notify && c.greeted {
				c.reply(&codec.Reply{Kind: codec.NotHeld, Token: uint64(v.Token), Key: keys.First()})
				notified = append(notified, c)
			}
		}
		s.table.Release(now, &locktable.Release{Session: sessionID(0), Token: v.Token, Keys: keys})
	})
	if keys == nil {
		s.tb.Errorf("clienttest: cannot end the lease on %q: the key is not held", key)
	}
	for _, c := range notified {
		c.sync()
	}
}

// FailNext makes the next new acquire that names key fail with err. Repeated calls fail further acquires, in order.
// client.ErrBusy and client.ErrTimeout are returned immediately, and client.ErrIndeterminate when the wait or the context of
// the acquire ends. Any other err fails the test. Reservations are not affected.
func (s *Server) FailNext(key string, err error) {
	s.tb.Helper()
	if !slices.Contains([]error{client.ErrBusy, client.ErrTimeout, client.ErrIndeterminate}, err) {
		s.tb.Errorf("clienttest: FailNext cannot produce %v; use client.ErrBusy, ErrTimeout or ErrIndeterminate", err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures[key] = append(s.failures[key], err)
}

// nextFailure consumes the failure that is due for a, if any. mu is held.
func (s *Server) nextFailure(a *locktable.Acquire) error {
	if a.Lease == 0 || a.Place != 0 || s.table.Knows(a) {
		return nil
	}
	for rest := a.Keys; len(rest) > 0; rest = rest[1+len(rest.First()):] {
		if due := s.failures[string(rest.First())]; len(due) > 0 {
			s.failures[string(rest.First())] = due[1:]
			return due[0]
		}
	}
	return nil
}

// inject answers a with an injected failure, and reports whether there was one. mu is held.
func (s *Server) inject(c *conn, a *locktable.Acquire) bool {
	cancellations, ignored := s.ignored[a.ID]
	err := client.ErrIndeterminate
	if !ignored {
		err = s.nextFailure(a)
	}
	reply := codec.Reply{Kind: codec.TimedOut, Flags: codec.Flags(a.Flags), ID: a.ID, Key: a.Keys.First()}
	switch {
	case err == nil:
		return false
	case errors.Is(err, client.ErrBusy):
		reply.Kind = codec.Busy
	case errors.Is(err, client.ErrTimeout):
	case a.Flags&locktable.Placed == 0:
		_ = c.Close()
	case cancellations == 0: // the broker repeats a cancellation only after its caller has given up
		s.ignored[a.ID] = 0
		if a.Lease == 0 {
			s.ignored[a.ID]++
		}
		reply.Kind, reply.Place = codec.Queued, 1
	}
	c.reply(&reply)
	return true
}
