package history

import (
	"cmp"
	"slices"
	"time"
)

// reservation is what the requests prove about one serial.
type reservation struct {
	first, held, ended *Request      // the first response, the first with a token, and the first that reported the end
	deleted            time.Duration // when the first Delete was sent
	waitsUntil         time.Duration // it cannot idle out or miss its offer before this instant
	heldUntil          time.Duration // its lease cannot expire before this instant
	granted            Window        // contains the instant of the grant
}

// holdsAt reports whether the grant cannot have ended by the instant t.
func (v *reservation) holdsAt(t time.Duration) bool { return t < min(v.heldUntil, v.deleted) }

// checkReservations checks the guarantees of docs/SALES.md. It assumes that no semaphore shuffles.
func checkReservations(r *Report, h *History) {
	var granted []*reservation
	for _, v := range bySerial(r, h.Requests) {
		until := min(max(v.waitsUntil, v.heldUntil), v.deleted)
		if v.ended != nil && v.ended.Return < until {
			r.add(ReservationLost, "%v, but %v cannot end before %v", v.ended, v.first, until)
		}
		if v.held != nil {
			granted = append(granted, v)
			r.LastToken = max(r.LastToken, v.held.Token)
		}
	}
	r.Reservations = len(granted)
	if r.Reservations == 0 {
		return
	}
	slices.SortStableFunc(granted, func(a, b *reservation) int { return cmp.Compare(a.held.Token, b.held.Token) })
	dateGrants(r, h, granted)
	checkReservedKeys(r, granted)
	checkReservationOrder(r, granted)
	checkSemaphores(r, h.Controls, granted)
}

// bySerial groups the requests into reservations, and checks each response against the earlier ones.
func bySerial(r *Report, requests []Request) (all []*reservation) {
	requests = slices.SortedStableFunc(slices.Values(requests), func(a, b Request) int { return cmp.Compare(a.Return, b.Return) })
	index := map[uint64]*reservation{}
	for i := range requests {
		q := &requests[i]
		if target := index[q.Target]; target != nil {
			target.addressed(r, q)
		}
		if q.Serial == 0 {
			continue
		}
		if index[q.Serial] == nil {
			index[q.Serial] = &reservation{first: q, deleted: Never}
			all = append(all, index[q.Serial])
		}
		index[q.Serial].reported(r, q)
	}
	return all
}

// addressed takes note of a request that was meant for v.
func (v *reservation) addressed(r *Report, q *Request) {
	another := q.Serial != 0 && q.Serial != q.Target
	if q.Verb == Delete {
		v.deleted = min(v.deleted, q.Call)
	}
	if another && (q.Verb == Poll || q.Verb == Renew) {
		r.add(WrongSerial, "%v", q)
	}
	if q.State == Ended || q.Serial > q.Target { // a lower serial may be a stale "waiting"
		v.ended = cmp.Or(v.ended, q)
	}
}

// reported takes note of a response that carries v's serial.
func (v *reservation) reported(r *Report, q *Request) {
	if q.Cart.ID != v.first.Cart.ID {
		r.add(WrongSerial, "%v and %v", v.first, q)
	}
	switch {
	case q.State == Waiting && q.Verb != Get:
		// A claim whose response is lost replaces the offer with the lease, which may be shorter.
		v.waitsUntil = max(v.waitsUntil, q.Call+min(q.Cart.Idle, q.PollAfter+q.Cart.Claim, q.Cart.Lease))
	case q.State == Held:
		v.held = cmp.Or(v.held, q)
		if v.held.Token != q.Token {
			r.add(GrantedTwice, "%v and %v", v.held, q)
		}
		if v.ended != nil && v.ended.Return < q.Call {
			r.add(Resurrected, "%v after %v", q, v.ended)
		}
		v.heldUntil = max(v.heldUntil, q.Call+q.ExpiresIn)
	}
}

// dateGrants narrows the instant of each grant by the order of all tokens: a grant follows the request for every lower token, and
// precedes the response for every higher one. The lock traffic of a drill thus dates a grant to a few milliseconds, however late its
// buyer polls.
func dateGrants(r *Report, h *History, granted []*reservation) {
	type grant struct {
		token uint64
		*Window
	}
	var all []grant
	for _, v := range granted {
		v.granted = Window{v.first.Cart.Since, v.held.Return}
		all = append(all, grant{v.held.Token, &v.granted})
	}
	for i := range h.Ops {
		if op := &h.Ops[i]; op.Outcome == Granted {
			all = append(all, grant{op.Token, &Window{op.Call, op.Return}})
		}
	}
	slices.SortFunc(all, func(a, b grant) int { return cmp.Compare(a.token, b.token) })
	for i := 1; i < len(all); i++ {
		if all[i].token == all[i-1].token {
			r.add(TokenReused, "token %d", all[i].token)
		}
		all[i].From = max(all[i].From, all[i-1].From)
	}
	for i := len(all) - 2; i >= 0; i-- {
		all[i].To = min(all[i].To, all[i+1].To)
	}
	for _, v := range granted {
		if v.granted.To < v.granted.From || v.held.Token <= h.Above {
			r.add(TokenFell, "%v", v.held)
		}
	}
}

// checkReservedKeys finds two holders of one key. granted is in token order.
func checkReservedKeys(r *Report, granted []*reservation) {
	holders := map[string]*reservation{}
	for _, v := range granted {
		for _, key := range v.held.Keys {
			if previous := holders[key]; previous != nil && previous.holdsAt(v.granted.To) {
				r.add(DoubleHolder, "%v while held by %v", v.held, previous.held)
			}
			holders[key] = v
		}
	}
}

// checkReservationOrder finds a reservation that was granted after one that arrived later. granted is in token order.
func checkReservationOrder(r *Report, granted []*reservation) {
	newest := map[string]*reservation{} // by queue: the latest arrival granted so far
	for _, v := range granted {
		for _, queue := range v.first.Cart.queues() {
			n := newest[queue]
			switch {
			case n == nil || n.first.Cart.Since < v.first.Cart.Since:
				newest[queue] = v
			case v.first.Return < n.first.Cart.Since:
				r.add(OutOfOrder, "%v was acknowledged before %v arrived, but got token %d", v.first, n.held, v.held.Token)
			}
		}
	}
}
