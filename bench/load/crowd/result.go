package crowd

import (
	"cmp"
	"slices"
	"time"
)

const (
	// staleness is how old a Waiting reply may be without counting as evidence against the server.
	staleness = time.Second
	// rateStarts is the number of instants from which RateExcess counts grants.
	rateStarts = 256
)

// Result is what a crowd has seen. Its checks report only what the replies prove, so a slow machine causes no false violation.
type Result struct {
	Options  Options // with the defaults filled in
	Buyers   []Buyer
	Samples  []Sample
	Elapsed  time.Duration
	Complete bool          // no buyer had a request left
	Due      int           // buyers whose time to arrive had come
	Opening  time.Duration // when the countdown was to end, by the latest reply that had one; otherwise 0

	Requests    int
	Retries     int           // replies in state Unknown
	LastProblem string        // of the latest reply that had one
	Lag         time.Duration // the longest that a due request waited for a worker, arrivals aside
	ArrivalLag  time.Duration // the same, of arrivals
	Slowest     time.Duration // the longest that a request was in flight, long polls aside
}

// Count returns the number of buyers of each kind in each stage.
func (r *Result) Count() (n [Kinds][Stages]int) {
	for i := range r.Buyers {
		n[r.Buyers[i].Kind][r.Buyers[i].Stage]++
	}
	return n
}

// Admissions returns how many buyers were admitted at or after from, and before to.
func (r *Result) Admissions(from, to time.Duration) int {
	return len(r.where(func(b *Buyer) bool { return b.WasAdmitted() && from <= b.Admitted && b.Admitted < to }))
}

// Deferred returns the indexes of the buyers whom a rule has made wait outside.
func (r *Result) Deferred() []int { return r.where(func(b *Buyer) bool { return b.Deferred }) }

// BusyUntil returns until when a buyer who followed the hint was waiting. After that the room may have lacked demand.
func (r *Result) BusyUntil() (until time.Duration) {
	for i := range r.Buyers {
		b := &r.Buyers[i]
		if b.Stage == Queued && b.Punctual && b.overdueAt > r.Elapsed {
			return r.Elapsed
		}
		until = max(until, b.PunctualUntil)
	}
	return until
}

// where returns the indexes of the buyers that match.
func (r *Result) where(match func(*Buyer) bool) (found []int) {
	for i := range r.Buyers {
		if match(&r.Buyers[i]) {
			found = append(found, i)
		}
	}
	return found
}

// Overtaking names two buyers: Later was admitted ahead of Earlier, which had arrived before it and was not overdue.
type Overtaking struct{ Earlier, Later int }

// rank returns bounds of b's position in the order of arrival: its serial or, in a room that reports none, the time of its Join.
func (b *Buyer) rank() (low, high uint64) {
	if b.Serial != 0 {
		return b.Serial, b.Serial
	}
	return uint64(b.JoinSent), uint64(b.Joined)
}

// Overtakings returns one entry for each buyer that overtook another. The proof is a lower token, or that the other was still told
// to wait afterwards. It assumes no shuffle and no promotion.
func (r *Result) Overtakings() (found []Overtaking) {
	low := func(i int) uint64 { rank, _ := r.Buyers[i].rank(); return rank }
	high := func(i int) uint64 { _, rank := r.Buyers[i].rank(); return rank }
	earlier := r.where(func(b *Buyer) bool { return b.Stage != Outside })
	slices.SortFunc(earlier, func(a, b int) int { return cmp.Compare(high(a), high(b)) })
	admitted := r.where((*Buyer).WasAdmitted)
	slices.SortFunc(admitted, func(a, b int) int { return cmp.Compare(low(a), low(b)) })

	// Of the buyers that arrived before the current one: who waited until the latest time, and who got the highest token.
	var lastWaiter, lastGranted int
	var waitedUntil time.Duration
	var highestToken uint64
	for _, later := range admitted {
		for ; len(earlier) > 0 && high(earlier[0]) < low(later); earlier = earlier[1:] {
			b := &r.Buyers[earlier[0]]
			if b.PunctualUntil > waitedUntil {
				lastWaiter, waitedUntil = earlier[0], b.PunctualUntil
			}
			if b.Punctual && b.Token > highestToken {
				lastGranted, highestToken = earlier[0], b.Token
			}
		}
		switch b := &r.Buyers[later]; {
		case b.Token < highestToken:
			found = append(found, Overtaking{lastGranted, later})
		case b.Admitted+staleness < waitedUntil:
			found = append(found, Overtaking{lastWaiter, later})
		}
	}
	return found
}

// PeakInside returns the most buyers that certainly held a permit at the same time.
func (r *Result) PeakInside() (peak int) {
	var starts, ends []time.Duration
	for _, i := range r.where(func(b *Buyer) bool { return b.WasAdmitted() && b.Admitted < b.HeldUntil }) {
		starts = append(starts, r.Buyers[i].Admitted)
		ends = append(ends, r.Buyers[i].HeldUntil)
	}
	slices.Sort(starts)
	slices.Sort(ends)
	for i, start := range starts {
		ended, _ := slices.BinarySearch(ends, start+1)
		peak = max(peak, i+1-ended)
	}
	return peak
}

// Burst is a number of grants that were all made between two times.
type Burst struct {
	Grants   int
	From, To time.Duration
}

// RateExcess returns the burst that exceeds that many grants per second by the most, or false if none does. A buyer may claim its
// permit long after the grant, so a grant counts only for intervals that also contain the buyer's last Waiting reply.
func (r *Result) RateExcess(perSecond float64) (worst Burst, exceeded bool) {
	admitted := r.where((*Buyer).WasAdmitted)
	slices.SortFunc(admitted, func(a, b int) int { return cmp.Compare(r.Buyers[a].Admitted, r.Buyers[b].Admitted) })
	var most float64
	for start := range time.Duration(rateStarts) {
		burst := Burst{From: r.Elapsed / rateStarts * start}
		for _, i := range admitted {
			b := &r.Buyers[i]
			if b.LastWaiting < burst.From {
				continue
			}
			burst.Grants++
			burst.To = b.Admitted
			allowed := 1 + perSecond*(burst.To-burst.From+staleness).Seconds()
			if excess := float64(burst.Grants) - allowed; excess > most {
				worst, most = burst, excess
			}
		}
	}
	return worst, most > 0
}

// ETARatios returns, in ascending order, each estimate of at least that length that an attentive buyer received, divided by the wait
// that followed. The end of a run hides long waits, so an estimate counts only if the run went on for twice its length. A buyer that
// was still waiting then counts as admitted at the end, which leaves every ratio above 0.5 exact.
func (r *Result) ETARatios(atLeast time.Duration) (ratios []float64) {
	for i := range r.Buyers {
		b := &r.Buyers[i]
		admitted := r.Elapsed
		if b.WasAdmitted() {
			admitted = b.Admitted
		}
		for _, e := range b.estimates {
			observable := r.Complete || e.at+2*e.eta <= r.Elapsed
			if observable && e.eta >= atLeast && admitted > e.at {
				ratios = append(ratios, float64(e.eta)/float64(admitted-e.at))
			}
		}
	}
	slices.Sort(ratios)
	return ratios
}
