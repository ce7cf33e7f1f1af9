package history

import (
	"slices"
	"sort"
	"time"
)

// longestGap is the longest time between two requests that a leader expects of a waiter.
const longestGap = time.Minute

// presence is a span in which a waiter can be neither overdue nor away, and cannot have missed an offer. Each of its responses
// arrived before the span would otherwise have ended.
type presence struct {
	Window
	first, last *Request // both report "waiting"
}

// presences returns the spans in which v was certainly present, and how many of its requests may have found it absent.
// changes are the spans in which a new leader may have begun.
func (v *reservation) presences(changes []Window) (spans []presence, lapses int) {
	var until time.Duration                 // the end of the latest span
	quietSince := v.first.Return + lateness // no earlier request, a failed Put included, reached a leader after this instant
	noticed := v.cart.Since                 // a request reached a leader at or after this instant
	for _, q := range v.requests {
		continues := q.Return < until
		if q != v.first && (!continues || q.State == Unreported) {
			lapses++
		}
		shortestGap := q.Call - quietSince
		quietSince = max(quietSince, q.settled())
		if q.State != Waiting || q.Serial != v.first.Serial {
			continue
		}
		longGap := q.Return-noticed+lateness > longestGap+v.cart.Claim
		mayBeAway := !continues && q.Return > v.cart.Since+v.cart.Claim
		unknownGap := mayBeAway && slices.ContainsFunc(changes, func(w Window) bool { return w.From <= q.Return && noticed-lateness <= w.To })
		noticed = max(noticed, q.Call)
		if longGap || unknownGap { // it may stay overdue
			continue
		}
		// If a deposed leader answered, then only its successor's assumption of the longest gap protects the waiter.
		expected := min(max(q.PollAfter, shortestGap), min(longestGap, v.cart.Idle)-lateness)
		until = max(until, q.Call+expected+v.cart.Claim)
		if !continues {
			spans = append(spans, presence{From: q.Return, first: q})
		}
		spans[len(spans)-1].To = until
		spans[len(spans)-1].last = q
	}
	return spans, lapses
}

// checkPresentWaiter finds permits that went to someone behind v while v was present. grants are in token order.
//
// An offer that is missed has a token that nobody sees. So v counts as waiting only before a later "waiting" in the same span, or
// before a token that was issued within that span.
func checkPresentWaiter(r *Report, v *reservation, grants []*grant, changes []Window) {
	if !v.cart.mayBeAway() {
		return
	}
	spans, _ := v.presences(changes)
	for _, span := range spans {
		var ownToken uint64
		if len(v.grants) > 0 && v.grants[0].at.To < span.To {
			ownToken = v.grants[0].seen.Token
		}
		start := sort.Search(len(grants), func(i int) bool { return grants[i].at.From >= span.From })
		for _, g := range grants[start:] {
			stillWaited := g.seen.Token < ownToken || g.at.To < span.last.Call-lateness
			if !stillWaited {
				break
			}
			if rule := v.overtakenBy(g, span); rule != "" {
				r.add(rule, "%v was granted in %v, while %v was present from %v until %v", g.seen, g.at, v.first, span.first, span.To)
				break
			}
		}
	}
}

// overtakenBy returns the rule that g breaks if v waited for it during span, or "" if g may rank first.
func (v *reservation) overtakenBy(g *grant, span presence) Rule {
	if g.reservation == v || g.cart.Semaphore != v.cart.Semaphore || g.mayBePromoted() {
		return ""
	}
	arrivedFirst := v.first.Return < g.cart.Since
	promoted := slices.ContainsFunc(v.promotions, func(p *Request) bool { return p.State == Waiting && p.Return < g.at.From })
	switch {
	case arrivedFirst && span.first == v.first:
		return PassedOverEarly
	case arrivedFirst:
		return RankLost
	case promoted:
		return PromotionIgnored
	}
	return ""
}

// mayBePromoted reports whether a promotion may have preceded the grant.
func (g *grant) mayBePromoted() bool {
	return slices.ContainsFunc(g.promotions, func(p *Request) bool { return p.Call <= g.at.To })
}
