package history

import "time"

// CheckTenure adds the violations of a stricter order, for a span in which the caller knows that one leader kept its term and that no
// client hung up. However slow that leader is, it must not disconnect or turn away a waiter that it has queued in that span, nor let
// another overtake it. Check excuses all of these, because it takes them for a change of leader.
func (r *Report) CheckTenure(h *History, tenure Window) {
	during := func(from, to time.Duration) bool { return from > tenure.From && to < tenure.To }
	for i := range h.Ops {
		op := &h.Ops[i]
		for n := 1; n < len(op.Stood); n++ {
			if lost := op.Stood[n-1]; during(lost.From, lost.To) {
				r.add(Displaced, "%v was queued at %v, and lost its session at %v", op, lost.From, lost.To)
			}
		}
		if op.Outcome == Unknown && during(op.Queued, op.Gone) {
			r.add(Displaced, "%v was queued at %v, and lost its session at %v", op, op.Queued, op.Gone)
		}
		if op.Outcome == Busy && during(op.Queued, op.Return) {
			r.add(Displaced, "%v was queued at %v", op, op.Queued)
		}
	}
	for _, o := range h.Overtakings() {
		if during(o.Overtaken.Stood[0].From, o.By.Return) {
			r.add(OutOfOrder, "%v had the earlier place, yet %v came first under the same leader", o.Overtaken, o.By)
		}
	}
}

// Overtaking is a join that was granted after one with a later place.
type Overtaking struct{ Overtaken, By *Op }

// Overtakings lists the joins that were granted out of the order of their places, whether they were connected or not.
func (h *History) Overtakings() (found []Overtaking) {
	for _, k := range byKey(h.Ops) {
		var latest *Op // by place, of the grants so far
		for _, g := range k.grants {
			switch {
			case len(g.Stood) == 0:
			case latest != nil && g.place() < latest.place():
				found = append(found, Overtaking{g, latest})
			default:
				latest = g
			}
		}
	}
	return found
}
