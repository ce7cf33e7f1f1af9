package gate

import (
	"math"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	// spareDescriptors are kept for listeners, monitoring and idle connections.
	spareDescriptors = 256
	// maxRequestsPerVisit is the most streams that a browser opens to an HTTP/2 front proxy.
	maxRequestsPerVisit = 256
)

// connectionLimit lowers wanted to what the process can open. A browser's connection may need a second, to the shop or the server.
func connectionLimit(wanted int) int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return wanted
	}
	descriptors := int(min(files.Cur, math.MaxInt32))
	usable := max(descriptors-spareDescriptors, spareDescriptors)
	return min(wanted, usable/2)
}

func fraction(connections, divisor int) int { return max(1, connections/divisor) }

// allowances divide the connections among the kinds of request that can last long, so that none can take them all. The room's long
// polls have an eighth.
type allowances struct{ admitted, open, held, guests allowance }

func (a *allowances) divide(connections int) {
	a.admitted.limit, a.admitted.perOwner = fraction(connections, 2), maxRequestsPerVisit
	a.open.limit, a.open.perOwner = fraction(connections, 4), connections
	a.open.assured = fraction(connections, 1024)
	a.held.limit, a.held.perOwner = fraction(connections, 16), maxRequestsPerVisit
	a.guests.limit = fraction(connections, 32)
}

// enter takes a share for a request that is about to be forwarded.
func (a *allowances) enter(q *request, v verdict) (share, bool) {
	switch {
	case q.gate.cfg.Mode != Enforce:
		return a.admitted.enter(owner{})
	case q.admitted:
		return a.admitted.enter(owner{visit: q.visitor.id})
	case v == passGuest:
		return a.guests.enter(owner{})
	}
	return a.open.enter(owner{pattern: q.pattern, unsafe: !q.isSafe(), client: q.clientNetwork()})
}

// owner is a visit, or the reads or the writes of an open pattern. The zero owner stands for anyone, and has no limit of its own.
type owner struct {
	visit   uint64
	pattern int
	unsafe  bool
	client  netip.Prefix // if set, the owner is this client's part of the pattern
}

// whole returns the owner of which o is a part, or o.
func (o owner) whole() owner {
	o.client = netip.Prefix{}
	return o
}

// allowance bounds how many requests of one kind are in progress. An owner never has more of them than are left for the others,
// and the same holds among the clients of a pattern.
type allowance struct {
	limit, perOwner int
	// assured is what an owner may have beyond those rules, since a dozen owners that each take half leave nothing. It is only for
	// an allowance with few possible owners.
	assured int

	mu    sync.Mutex
	used  int
	owned map[owner]int
}

// share is one request's part of an allowance.
type share struct {
	from  *allowance
	owner owner
}

func (a *allowance) enter(o owner) (share, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	left, whole := a.limit-a.used, o.whole()
	greedy := whole != owner{} && a.owned[whole] >= min(left, a.perOwner)
	if (left <= 0 || greedy) && a.owned[whole] >= a.assured {
		return share{}, false
	}
	leftForWhole := max((left-a.owned[whole])/2, a.assured-a.owned[whole], 1)
	if o != whole && a.owned[o] >= leftForWhole {
		return share{}, false
	}
	a.count(o, 1)
	return share{a, o}, true
}

func (s share) release() {
	s.from.mu.Lock()
	defer s.from.mu.Unlock()
	s.from.count(s.owner, -1)
}

// count needs mu.
func (a *allowance) count(o owner, change int) {
	if a.owned == nil {
		a.owned = map[owner]int{}
	}
	a.used += change
	for _, counted := range slices.Compact([]owner{o, o.whole()}) {
		a.owned[counted] += change
		if a.owned[counted] == 0 {
			delete(a.owned, counted)
		}
	}
}

// quota bounds calls that have no owner, without a lock.
type quota struct {
	limit int64
	used  atomic.Int64
}

func (q *quota) take() bool {
	if q.used.Add(1) > q.limit {
		q.release()
		return false
	}
	return true
}

func (q *quota) release() { q.used.Add(-1) }
