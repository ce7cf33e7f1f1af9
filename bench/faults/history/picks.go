package history

import "slices"

// accepts reports whether a creation of c may be granted these keys.
func (c *Cart) accepts(keys []string) bool {
	if c.Pick == 0 {
		return c.Semaphore != "" || sameKeys(keys, c.Keys)
	}
	return slices.ContainsFunc(c.runs(), func(run []string) bool { return sameKeys(run, keys) })
}

// runs returns the key sets that a pick may get, best first.
func (c *Cart) runs() (runs [][]string) {
	for _, list := range c.From {
		for end := c.Pick; end <= len(list); end++ {
			runs = append(runs, list[end-c.Pick:end])
		}
	}
	return runs
}

// checkPicks finds a pick that passed over a run which no other cart can have held or waited for. grants are the first of each reservation.
func checkPicks(r *Report, requests []Request, grants []*grant) {
	wanted := map[string]map[*Cart]bool{} // by key
	for i := range requests {
		q := &requests[i]
		for _, key := range slices.Concat(q.Cart.Keys, q.Want, slices.Concat(q.Cart.From...)) {
			if wanted[key] == nil {
				wanted[key] = map[*Cart]bool{}
			}
			wanted[key][q.Cart] = true
		}
	}
	for _, g := range grants {
		if g.cart.Pick == 0 {
			continue
		}
		r.Picks++
		runs := g.cart.runs()
		got := slices.IndexFunc(runs, func(run []string) bool { return sameKeys(run, g.seen.Keys) })
		isContended := func(key string) bool { return len(wanted[key]) > 1 }
		free := slices.IndexFunc(runs, func(run []string) bool { return !slices.ContainsFunc(run, isContended) })
		if free >= 0 && free < got && len(g.changes()) == 0 {
			r.add(WorseRun, "%v, although nobody else wanted %s", g.seen, runs[free])
		}
	}
}
