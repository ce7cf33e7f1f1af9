package history

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// place is the earliest place that a join was told; later than all for who was told none.
func (o *Op) place() uint64 {
	least := uint64(math.MaxUint64)
	for _, s := range o.Stood {
		least = min(least, s.Place)
	}
	return least
}

// checkPlaces holds joins to the order of their places. A place that was shown again stays what it was; and of those who are
// present, the one with the earliest place is next: only who is away while a key is handed over is overtaken. A join was present
// at a grant if it stood at the node that made it from the earliest instant at which that can have taken effect until it was
// answered.
func checkPlaces(r *Report, k *keyed, c *clock) {
	var waiting []*Op // by place
	for _, op := range k.ops {
		if op.Stood == nil {
			continue
		}
		waiting = append(waiting, op)
		for i, s := range op.Stood[1:] {
			if before := op.Stood[i]; s.Place > before.Place {
				r.add(PlaceLost, "%v had place %d on node %d, and %d on node %d", op, before.Place, before.Node, s.Place, s.Node)
			}
		}
	}
	if waiting == nil {
		return
	}
	checkNewPlaces(r, k, waiting)
	slices.SortStableFunc(waiting, func(a, b *Op) int { return cmp.Compare(a.place(), b.place()) })
	from := k.earliest()
	for i, g := range k.grants {
		since, away := from[i], false
		if g.Stood == nil { // behind those alone who stood there when it was called
			since = g.Call
		} else {
			r.Joins++
		}
		place := g.place()
		keep := waiting[:0]
		for n, w := range waiting {
			if w.place() >= place {
				keep = append(keep, waiting[n:]...)
				break
			}
			over := w.Stood[len(w.Stood)-1].To < from[i] // and no later grant is earlier
			if w.Outcome == Granted {
				over = w.Token <= g.Token
			}
			if over {
				continue
			}
			keep = append(keep, w)
			away = away || w.Stood[0].From < since
			for n, s := range w.Stood {
				if s.Node == g.Node && w.waited(n, since, g.Return, c) {
					r.add(OutOfOrder, "%v stood on place %d from %v to %v, yet %v of place %d came first", w, w.place(), s.From, s.To, g, place)
				}
			}
		}
		waiting = keep
		if away && g.Stood != nil {
			r.Overtook++
		}
	}
}

// waited says that a join certainly stood at its i-th place from one instant to another. Where its session was lost, the server
// may have ended that some time before the client saw it.
func (o *Op) waited(i int, from, to time.Duration, c *clock) bool {
	s := o.Stood[i]
	if i < len(o.Stood)-1 || o.Queued == 0 || o.open() {
		to = c.late(to, c.l.NoticeDead)
	} else if o.Outcome == TimedOut {
		s.To = min(s.To, o.Call+o.Wait-c.l.Early)
	}
	return s.From < from && s.To > to
}

// checkNewPlaces finds joins that were given a place before others that their node had told already when they were called.
func checkNewPlaces(r *Report, k *keyed, joins []*Op) {
	var told []Stand
	for _, op := range joins {
		told = append(told, op.Stood...)
	}
	slices.SortFunc(told, func(a, b Stand) int { return int(a.From - b.From) })
	latest, next := map[int32]uint64{}, 0
	for _, op := range k.ops {
		if len(op.Stood) != 1 || op.Stood[0].From < op.Call { // who came back may have an old place
			continue
		}
		for ; next < len(told) && told[next].From < op.Call; next++ {
			latest[told[next].Node] = max(latest[told[next].Node], told[next].Place)
		}
		if s := op.Stood[0]; s.Place < latest[s.Node] {
			r.add(OutOfOrder, "%v was given place %d, though %d had been told before", op, s.Place, latest[s.Node])
		}
	}
}
