package history

import (
	"slices"
	"time"
)

// checkSemaphores holds every permit to the controls of its semaphore. grants are in token order.
func checkSemaphores(r *Report, controls []Control, grants []*grant) {
	type subject struct {
		semaphore string
		rule      Rule
	}
	changes := map[subject][]Control{}
	for _, c := range controls {
		s := subject{c.Semaphore, c.Rule}
		changes[s] = append(changes[s], c)
	}
	holders := map[string][]*grant{}
	next := map[string]time.Duration{} // the earliest instant at which the rate allows a grant
	for _, g := range grants {
		name := g.cart.Semaphore
		inside := slices.DeleteFunc(holders[name], func(other *grant) bool { return !other.holdsAt(g.at.To) })
		for _, rule := range []Rule{OverCapacity, WhileStopped, BeforeOpening} {
			if list := changes[subject{name, rule}]; list != nil && len(inside) >= mostPermits(list, g.at) {
				r.add(rule, "%v, granted in %v with %d inside", g.seen, g.at, len(inside))
			}
		}
		holders[name] = append(inside, g)

		if rate := changes[subject{name, OverRate}]; rate != nil {
			// One interval of slack: a leader can be suspended between reading its clock and granting.
			if g.at.To+rate[0].Interval < next[name] {
				r.add(OverRate, "%v, granted in %v but not due before %v", g.seen, g.at, next[name])
			}
			next[name] = max(next[name], g.at.From) + rate[0].Interval
		}
	}
}

// mostPermits returns the highest limit that may have been in force at some instant of w. changes are in the order of their calls.
func mostPermits(changes []Control, w Window) (most int) {
	var replaced time.Duration // whatever took effect before this instant was replaced before w
	for _, c := range slices.Backward(changes) {
		latest := c.Return
		if !c.Acknowledged {
			latest += lateness
		}
		mayHaveLasted := latest > replaced
		mayHaveBegun := max(c.Call, c.NotBefore) <= w.To
		if mayHaveLasted && mayHaveBegun {
			most = max(most, c.Permits)
		}
		if c.Acknowledged && c.Return < w.From {
			replaced = max(replaced, c.Call)
		}
	}
	return most
}
