// Package penalty remembers who has proved wrongly who they are, and holds them back (PROTOCOL.md 1.8): on the client ports
// and on the admin pages. It decides who waits how long; it refuses to know what is proved. Any goroutine may call a Book.
package penalty

import (
	"container/list"
	"net/netip"
	"sync"
	"time"
)

// The limits of PROTOCOL.md 1.8.
const (
	Window  = time.Minute
	First   = 500 * time.Millisecond // after the eleventh wrong answer within Window; each further one doubles it
	Longest = 8 * time.Second

	free     = 10    // wrong answers within Window that cost nothing
	capacity = 65536 // addresses remembered, the least recently wrong forgotten first
)

// Book is what is remembered of addresses, of IPv6 by /64. Times are on any clock that only rises.
type Book struct {
	mu     sync.Mutex
	byAddr map[netip.Addr]*list.Element
	recent *list.List // of *entry, the address that was told of last first
}

type entry struct {
	addr  netip.Addr
	wrong [free]time.Duration // ring of the latest wrong answers
	count int                 // of wrong, since the last quiet minute
	hold  time.Duration       // what the address's challenges are held back by
	last  time.Duration
	told  time.Duration // when it was last said that clients there speak another wire; 0: never
}

// NewBook makes an empty one.
func NewBook() *Book {
	return &Book{byAddr: make(map[netip.Addr]*list.Element), recent: list.New()}
}

// counted is what wrong answers are counted for: the address, of IPv6 its /64.
func counted(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if a.Is6() {
		p, err := a.Prefix(64)
		if err != nil {
			return a
		}
		return p.Addr()
	}
	return a
}

// of finds or makes what is remembered of an address; mu is held.
func (p *Book) of(a netip.Addr) *entry {
	a = counted(a)
	el := p.byAddr[a]
	if el == nil {
		if p.recent.Len() >= capacity {
			oldest := p.recent.Back()
			delete(p.byAddr, oldest.Value.(*entry).addr)
			p.recent.Remove(oldest)
		}
		el = p.recent.PushFront(&entry{addr: a})
		p.byAddr[a] = el
	} else {
		p.recent.MoveToFront(el)
	}
	return el.Value.(*entry)
}

// Tell says whether it is time to tell once more that clients of an address speak another wire than their port.
func (p *Book) Tell(a netip.Addr, now time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.of(a)
	if e.told > 0 && now-e.told < Window {
		return false
	}
	e.told = now
	return true
}

// Failed counts a wrong answer.
func (p *Book) Failed(a netip.Addr, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.of(a)
	if e.count > 0 && now-e.last >= Window {
		e.count, e.hold = 0, 0
	}
	oldest := &e.wrong[e.count%free]
	switch {
	case e.hold > 0:
		e.hold = min(2*e.hold, Longest)
	case e.count >= free && now-*oldest < Window:
		e.hold = First
	}
	*oldest = now
	e.count++
	e.last = now
}

// Hold says how long the next try of an address is held back; 0: not at all.
func (p *Book) Hold(a netip.Addr, now time.Duration) time.Duration {
	a = counted(a)
	p.mu.Lock()
	defer p.mu.Unlock()
	el := p.byAddr[a]
	if el == nil {
		return 0
	}
	e := el.Value.(*entry)
	if now-e.last >= Window {
		return 0
	}
	return e.hold
}

// Wait says how long an address has to wait from now on until its next try counts; 0: it may try.
func (p *Book) Wait(a netip.Addr, now time.Duration) time.Duration {
	hold := p.Hold(a, now)
	if hold == 0 {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(0, p.of(a).last+hold-now)
}

// Exhausted reports whether an address that is held back has given ten wrong answers within its present hold. A listener must then
// not say whether a short token is right. That bounds a guesser with parallel connections, and spares the neighbors of a client that
// only repeats an outdated token.
func (p *Book) Exhausted(a netip.Addr, now time.Duration) bool {
	a = counted(a)
	p.mu.Lock()
	defer p.mu.Unlock()
	el := p.byAddr[a]
	if el == nil {
		return false
	}
	e := el.Value.(*entry)
	oldest := e.wrong[e.count%free]
	return e.hold > 0 && now-oldest < e.hold
}
