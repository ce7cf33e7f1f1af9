package history

import (
	"slices"
	"time"
)

// ShortFromReply is the rule of CheckFromReply.
const ShortFromReply Rule = "lease too short when timed from its reply"

const (
	// stallTakes is the most that a stall may take from a lease that is timed from the reply (GUARANTEES.md).
	stallTakes = time.Second
	// outageNoticed is how long timers may run on in an outage: a second until the next record, stallTakes, and a second for a busy machine.
	outageNoticed = stallTakes + 2*time.Second
)

// Outage records a span in which no quorum could write. It must follow those recorded before.
func (r *Recorder) Outage(from, to time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.h.Outages = append(r.mu.h.Outages, Window{from, to})
}

type outages []Window

// after returns the earliest end of a server's timer that starts at from.
func (o outages) after(from, d time.Duration) time.Duration {
	end := from + d
	for _, w := range o {
		paused := max(w.From+outageNoticed, from)
		if paused < min(end, w.To) {
			end += w.To - paused
		}
	}
	return end
}

// over returns the end of the outage that contains an instant, or else that instant.
func (o outages) over(at time.Duration) time.Duration {
	for _, w := range o {
		if w.From <= at && at < w.To {
			return w.To
		}
	}
	return at
}

// withLateEffects returns a copy of h in which an operator's change that failed in an outage lasts until its end, when it may commit.
func (h *History) withLateEffects() *History {
	late := *h
	late.Controls = slices.Clone(h.Controls)
	for i, c := range h.Controls {
		if !c.Acknowledged {
			late.Controls[i].Return = outages(h.Outages).over(c.Return)
		}
	}
	late.Purges = slices.Clone(h.Purges)
	for i, p := range h.Purges {
		if !p.Acknowledged {
			late.Purges[i].Return = outages(h.Outages).over(p.Return)
		}
	}
	return &late
}

// CheckFromReply adds the leases that were too short for a client that times them from the reply, as the upstream clients do. It judges
// the first grant of each kept key, whose acquire must have been sent once and never released. The reply may take Limits.Silence, plus
// the time in which the machine stood still. It returns how many leases it has judged.
func (r *Report) CheckFromReply(h *History, l Limits, kept func(key string) bool) (judged int) {
	machine := &clock{stalls: sortedWindows(h.Stalls)}
	for _, k := range byKey(h.Ops) {
		if !kept(k.key) || len(k.grants) < 2 {
			continue
		}
		judged++
		holder, rival := k.grants[0], k.grants[1]
		sentBy := rival.Return - holder.Lease + stallTakes
		if holder.Return > machine.late(sentBy, l.Silence) {
			r.add(ShortFromReply, "%v came only %v after %v", rival, rival.Return-holder.Return, holder)
		}
	}
	return judged
}
