package history

import (
	"cmp"
	"slices"
	"time"
)

// reservation is what the requests prove about one serial.
type reservation struct {
	cart         *Cart
	first, ended *Request   // the first response, and the first that reported the end
	requests     []*Request // its buyer's, and its removals, in the order of their responses
	promotions   []*Request
	grants       []*grant // in token order; more than one only after a cart change

	deleted    time.Duration // when the first Delete was sent
	removed    time.Duration // when the first removal or purge that can have ended it was sent
	waitsUntil time.Duration // it cannot idle out or miss its offer before this instant
	heldUntil  time.Duration // its lease cannot expire before this instant
}

// grant is one token of a reservation.
type grant struct {
	*reservation
	seen *Request // the first response with the token
	at   Window   // contains the instant of the grant
}

// queues returns the names of the queues whose waiters a reservation's first grant must not overtake.
func (g *grant) queues() []string {
	switch {
	case g.cart.Semaphore != "":
		return []string{g.cart.Semaphore}
	case g.seen.Verb == Put && g.cart.Pick > 0:
		return g.seen.Keys
	}
	return g.cart.Keys
}

// holdsAt reports whether the reservation, once granted, cannot have ended by the instant t.
func (v *reservation) holdsAt(t time.Duration) bool {
	return t < min(v.heldUntil, v.deleted, v.removed)
}

// checkReservations checks the guarantees of docs/SALES.md. It assumes that no semaphore shuffles.
func checkReservations(r *Report, h *History) {
	h = h.withLateEffects()
	all := bySerial(r, h.Requests, h.Outages)
	var grants, firstGrants []*grant
	for _, v := range all {
		v.notePurges(h.Purges)
		grants = append(grants, v.grants...)
	}
	slices.SortStableFunc(grants, byToken)
	dateGrants(r, h, grants)
	for _, g := range grants {
		r.LastToken = max(r.LastToken, g.seen.Token)
		if g == g.grants[0] {
			firstGrants = append(firstGrants, g)
		}
	}
	r.Reservations = len(firstGrants)
	r.CartChanges = len(grants) - len(firstGrants)

	for _, v := range all {
		checkEnding(r, v)
		checkPurges(r, v, h.Purges)
		checkCart(r, v)
		checkPresentWaiter(r, v, firstGrants, h.Unstable)
	}
	checkReservedKeys(r, grants)
	checkStrictOrder(r, firstGrants)
	checkPicks(r, h.Requests, firstGrants)
	checkSemaphores(r, h.Controls, firstGrants)
}

func byToken(a, b *grant) int { return cmp.Compare(a.seen.Token, b.seen.Token) }

// bySerial groups the requests into reservations, and checks each response against the earlier ones.
func bySerial(r *Report, requests []Request, stalls outages) (all []*reservation) {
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
			index[q.Serial] = &reservation{cart: q.Cart, first: q, deleted: Never, removed: Never}
			all = append(all, index[q.Serial])
		}
		index[q.Serial].reported(r, q, stalls)
	}
	return all
}

// addressed takes note of a request that was meant for v.
func (v *reservation) addressed(r *Report, q *Request) {
	switch q.Verb {
	case Promote:
		v.promotions = append(v.promotions, q)
		return
	case Remove:
		v.removed = min(v.removed, q.Call)
	case Delete:
		v.deleted = min(v.deleted, q.Call)
	}
	v.requests = append(v.requests, q)
	another := q.Serial != 0 && q.Serial != q.Target
	if another && q.namesSerial() {
		r.add(WrongSerial, "%v", q)
	}
	if q.State == Ended || q.Serial > q.Target { // a lower serial may be a stale "waiting"
		v.ended = cmp.Or(v.ended, q)
	}
}

// namesSerial reports whether the server was told which serial the request is for.
func (q *Request) namesSerial() bool { return q.Target != 0 && q.Verb != Put && q.Verb != Get }

// reported takes note of a response that carries v's serial.
func (v *reservation) reported(r *Report, q *Request, stalls outages) {
	if q.Cart.ID != v.cart.ID {
		r.add(WrongSerial, "%v and %v", v.first, q)
	}
	if q.Target != q.Serial {
		v.requests = append(v.requests, q)
	}
	switch {
	case q.State == Waiting && q.Verb != Get:
		// A claim whose response is lost replaces the offer with the lease, which may be shorter. If a deposed leader answered, the
		// times count from the start of its successor.
		c := v.cart
		bySuccessor := min(c.Idle, min(longestGap, c.Idle/2)+c.Claim) - lateness
		v.waitsUntil = max(v.waitsUntil, stalls.after(q.Call, min(q.PollAfter+c.Claim, c.Lease, bySuccessor)))
	case q.State == Held:
		v.noteToken(r, q)
		if v.ended != nil && v.ended.Return < q.Call {
			r.add(Resurrected, "%v after %v", q, v.ended)
		}
		v.heldUntil = max(v.heldUntil, stalls.after(q.Call, q.ExpiresIn))
	}
}

// noteToken takes note of a response that reports v as held.
func (v *reservation) noteToken(r *Report, q *Request) {
	known := false
	for _, g := range v.grants {
		same := g.seen.Token == q.Token
		known = known || same
		keptToken := same && !sameKeys(g.seen.Keys, q.Keys)
		changeUndone := g.seen.Token > q.Token && g.seen.Return < q.Call
		if keptToken || changeUndone {
			r.add(WrongCart, "%v after %v", q, g.seen)
		}
	}
	if !known {
		v.grants = append(v.grants, &grant{reservation: v, seen: q})
		slices.SortFunc(v.grants, byToken)
	}
}

// dateGrants narrows the instant of each grant by the order of all tokens: a grant follows the request for every lower token, and
// precedes the response for every higher one. The lock traffic of a drill thus dates a grant to a few milliseconds, however late its
// buyer polls. Afterwards, both ends of the windows rise with the token.
func dateGrants(r *Report, h *History, grants []*grant) {
	if len(grants) == 0 {
		return
	}
	type issue struct {
		token uint64
		*Window
	}
	var all []issue
	for _, g := range grants {
		g.at = Window{g.cart.Since, g.seen.Return}
		all = append(all, issue{g.seen.Token, &g.at})
	}
	for i := range h.Ops {
		if op := &h.Ops[i]; op.Outcome == Granted {
			all = append(all, issue{op.Token, &Window{op.Call, op.Return}})
		}
	}
	slices.SortFunc(all, func(a, b issue) int { return cmp.Compare(a.token, b.token) })
	for i := 1; i < len(all); i++ {
		if all[i].token == all[i-1].token {
			r.add(TokenReused, "token %d", all[i].token)
		}
		all[i].From = max(all[i].From, all[i-1].From)
	}
	for i := len(all) - 2; i >= 0; i-- {
		all[i].To = min(all[i].To, all[i+1].To)
	}
	for _, g := range grants {
		if g.at.To < g.at.From || g.seen.Token <= h.Above {
			r.add(TokenFell, "%v", g.seen)
		}
	}
}

// checkStrictOrder finds a reservation that is never passed over, and was granted after one that arrived later. grants are in token order.
func checkStrictOrder(r *Report, grants []*grant) {
	newest := map[string]*grant{} // by queue: the latest arrival granted so far
	for _, g := range grants {
		for _, queue := range g.queues() {
			n := newest[queue]
			overtaken := n != nil && g.first.Return < n.cart.Since
			isNewest := n == nil || n.cart.Since < g.cart.Since
			switch {
			case overtaken && g.cart.mayBeAway():
				r.Returns++
			case overtaken:
				r.add(OutOfOrder, "%v was acknowledged before %v arrived, but got token %d", g.first, n.seen, g.seen.Token)
			case isNewest && !g.mayBePromoted():
				newest[queue] = g
			}
		}
	}
}
