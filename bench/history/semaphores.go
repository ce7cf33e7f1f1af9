package history

import (
	"slices"
	"time"
)

// controlDelay is how long after its failure a change may still reach a leader, for example over a link that has healed.
const controlDelay = 5 * time.Second

// checkSemaphores holds every permit to the controls of its semaphore. granted is in token order.
func checkSemaphores(r *Report, controls []Control, granted []*reservation) {
	type subject struct {
		semaphore string
		rule      Rule
	}
	changes := map[subject][]Control{}
	for _, c := range controls {
		s := subject{c.Semaphore, c.Rule}
		changes[s] = append(changes[s], c)
	}
	holders := map[string][]*reservation{}
	next := map[string]time.Duration{} // the earliest instant at which the rate allows a grant
	for _, v := range granted {
		name := v.first.Cart.Semaphore
		inside := slices.DeleteFunc(holders[name], func(other *reservation) bool { return !other.holdsAt(v.granted.To) })
		for _, rule := range []Rule{OverCapacity, WhileStopped, BeforeOpening} {
			if list := changes[subject{name, rule}]; list != nil && len(inside) >= mostPermits(list, v.granted) {
				r.add(rule, "%v, granted in %v with %d inside", v.held, v.granted, len(inside))
			}
		}
		holders[name] = append(inside, v)

		if rate := changes[subject{name, OverRate}]; rate != nil {
			// One interval of slack: a leader can be suspended between reading its clock and granting.
			if v.granted.To+rate[0].Interval < next[name] {
				r.add(OverRate, "%v, granted in %v but not due before %v", v.held, v.granted, next[name])
			}
			next[name] = max(next[name], v.granted.From) + rate[0].Interval
		}
	}
}

// mostPermits returns the highest limit that may have been in force at some instant of w. changes are in the order of their calls.
func mostPermits(changes []Control, w Window) (most int) {
	var replaced time.Duration // whatever took effect before this instant was replaced before w
	for _, c := range slices.Backward(changes) {
		latest := c.Return
		if !c.Acknowledged {
			latest += controlDelay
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
