package history

import "slices"

func sameKeys(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// changes returns the cart changes of v that may have taken effect.
func (v *reservation) changes() (patches []*Request) {
	for _, q := range v.requests {
		if q.Verb == Patch && (q.State == Held || q.State == Unreported) {
			patches = append(patches, q)
		}
	}
	return patches
}

// checkCart checks that v got each further token from a change of its own, and held only key sets that it asked for.
func checkCart(r *Report, v *reservation) {
	changes := v.changes()
	for _, q := range changes {
		if q.State == Held && !sameKeys(q.Keys, q.Want) {
			r.add(WrongCart, "%v", q)
		}
	}
	for i, g := range v.grants {
		original := i == 0 && v.cart.accepts(g.seen.Keys)
		cause := slices.IndexFunc(changes, func(q *Request) bool { return q.Call <= g.at.To && sameKeys(q.Want, g.seen.Keys) })
		patched := slices.ContainsFunc(v.requests, func(q *Request) bool { return q.Verb == Patch })
		switch {
		case original:
		case cause >= 0:
			changes = slices.Delete(changes, cause, cause+1)
		case i > 0 && !patched:
			r.add(GrantedTwice, "%v and %v", v.grants[0].seen, g.seen)
		default:
			r.add(WrongCart, "%v, created by %v", g.seen, v.first)
		}
	}
}

// checkReservedKeys finds two holders of one key. grants are in token order.
func checkReservedKeys(r *Report, grants []*grant) {
	holders := map[string]*grant{}
	for _, g := range grants {
		for _, key := range g.seen.Keys {
			previous := holders[key]
			holders[key] = g
			handedOver := previous != nil && previous.reservation != g.reservation
			if !handedOver || previous.mayHaveFreed(key, g.at) {
				continue
			}
			if change := previous.patchBetween(previous.at, g.at); change != nil {
				r.add(KeptKeyFreed, "%v was granted %s, which %v keeps", g.seen, key, change)
			} else {
				r.add(DoubleHolder, "%v while held by %v", g.seen, previous.seen)
			}
		}
	}
}

// mayHaveFreed reports whether g may have given up the key by the end of w, through its ending or a change.
func (g *grant) mayHaveFreed(key string, w Window) bool {
	drops := func(q *Request) bool {
		return !slices.Contains(q.Want, key) && q.Call <= w.To && q.settled() >= g.at.From
	}
	return !g.holdsAt(w.To) || slices.ContainsFunc(g.changes(), drops)
}

// patchBetween returns a Patch of v, successful or not, that may have run between two grants, or nil.
func (v *reservation) patchBetween(earlier, later Window) *Request {
	for _, q := range v.requests {
		if q.Verb == Patch && q.Call <= later.To && q.settled() >= earlier.From {
			return q
		}
	}
	return nil
}
