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

// connectionLimit lowers wanted to what the process can open. Half as many streams come on top, and each connection or stream may
// need a second descriptor, to the shop or the server.
func connectionLimit(wanted int) int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return wanted
	}
	descriptors := int(min(files.Cur, math.MaxInt32))
	usable := max(descriptors-spareDescriptors, spareDescriptors)
	return min(wanted, usable/3)
}

func fraction(connections, divisor int) int { return max(1, connections/divisor) }

// allowances divide the connections among the kinds of request that can last long, so that none can take them all. The room's long
// polls have an eighth. Streams have an allowance beside the connections, and take nothing from the others.
type allowances struct {
	admitted, open, held, guests, drained, streams allowance

	refused atomic.Uint64 // requests for which none had room
}

func (a *allowances) divide(connections int) {
	a.admitted.limit = fraction(connections, 2)
	a.open.limit = fraction(connections, 4)
	a.open.assured = fraction(connections, 1024)
	a.held.limit = fraction(connections, 16)
	a.guests.limit = fraction(connections, 32)
	a.drained.limit = fraction(connections, 64)
	a.streams.limit = fraction(connections, 2)
}

// enter takes a share for a request that is about to be forwarded, and reports whether there was one. leave returns it.
//
// A script's read may be a long poll, which nothing shows in advance. Once its allowance is busy, it therefore counts as a stream.
func (a *allowances) enter(q *request, v verdict) (entered bool) {
	if q.asksForStream() {
		return a.enterStream(q, v)
	}
	ordinary, o := a.ordinary(q, v)
	if ordinary.isBusy() && q.mayBeLongPoll() && a.enterStream(q, v) {
		return true
	}
	q.share, entered = ordinary.enter(o)
	return entered
}

func (q *request) leave() { q.share.release() }

// ordinary returns the allowance and the owner of a request that is no stream.
func (a *allowances) ordinary(q *request, v verdict) (*allowance, owner) {
	switch {
	case q.mode != Enforce:
		return &a.admitted, owner{}
	case q.admitted:
		return &a.admitted, owner{visit: q.visitor.ID}
	case v == passGuest:
		return &a.guests, owner{}
	}
	return &a.open, owner{pattern: q.pattern, unsafe: !q.isSafe(), client: q.clientNetwork()}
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
	limit int
	// assured is what an owner may have beyond those rules, since a dozen owners that each take half leave nothing. It is only for
	// an allowance with few possible owners.
	assured int

	mu    sync.Mutex
	used  atomic.Int64 // changes under mu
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
	left, whole := a.limit-int(a.used.Load()), o.whole()
	most := left
	if o.visit != 0 {
		most = min(left, maxRequestsPerVisit)
	}
	greedy := whole != owner{} && a.owned[whole] >= most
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

// isBusy reports whether a quarter is in use, which is half of what one owner can get.
func (a *allowance) isBusy() bool { return int(a.used.Load()) >= fraction(a.limit, 4) }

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
	a.used.Add(int64(change))
	for _, counted := range slices.Compact([]owner{o, o.whole()}) {
		a.owned[counted] += change
		if a.owned[counted] == 0 {
			delete(a.owned, counted)
		}
	}
}
