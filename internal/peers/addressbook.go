package peers

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// recallAfter is how long a name server may take before a dial uses its previous answer.
	recallAfter = 20 * time.Millisecond
	// askAgainAfter is how long an unanswered lookup keeps further dials from starting their own.
	askAgainAfter = time.Second
	// lookupTimeout outlasts the 5 s after which a resolver turns to its second name server.
	lookupTimeout = 7 * time.Second
)

// addressBook remembers where each peer's name last pointed, so that dialing needs no name server. Dials still ask, so a peer that
// has moved is found when its name resolves. An outdated address is harmless, because the handshake identifies the peer.
type addressBook struct {
	resolve func(ctx context.Context, address string) ([]string, error)

	mu      sync.Mutex
	entries map[string]*bookEntry // by host:port
}

type bookEntry struct {
	addresses []string
	pending   *lookup // the newest, until it ends
}

type lookup struct {
	began time.Time
	ended chan struct{}
}

// book serves all TCP dials of this process.
var book = newAddressBook(resolve)

func newAddressBook(resolve func(context.Context, string) ([]string, error)) *addressBook {
	return &addressBook{resolve: resolve, entries: map[string]*bookEntry{}}
}

// find returns the IP addresses and port of a peer. It fails only for a name that has never been known.
func (b *addressBook) find(ctx context.Context, address string) ([]string, error) {
	if isNumeric(address) {
		return []string{address}, nil
	}
	l := b.refresh(address)
	if l == nil {
		addresses, err := b.resolve(ctx, address)
		if err != nil {
			return nil, err
		}
		b.suggest(address, addresses)
		return addresses, nil
	}
	pause.For(recallAfter-time.Since(l.began), l.ended)
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.entries[address].addresses, nil
}

func isNumeric(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && net.ParseIP(host) != nil
}

// refresh returns a recent lookup of a known name, or nil for an unknown one. The lookup outlives the dial, so that a slow answer
// serves the next.
func (b *addressBook) refresh(address string) *lookup {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entries[address]
	if e == nil {
		return nil
	}
	if e.pending == nil || time.Since(e.pending.began) >= askAgainAfter {
		e.pending = &lookup{began: time.Now(), ended: make(chan struct{})}
		go b.update(address, e, e.pending) // ends within lookupTimeout
	}
	return e.pending
}

func (b *addressBook) update(address string, e *bookEntry, l *lookup) {
	defer close(l.ended)
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	addresses, err := b.resolve(ctx, address)
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		e.addresses = addresses
	}
	if e.pending == l {
		e.pending = nil
	}
}

// suggest records the addresses of a name that has none yet.
func (b *addressBook) suggest(address string, addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.entries[address] == nil {
		b.entries[address] = &bookEntry{addresses: addresses}
	}
}

// noteOrigin suggests the host from which a peer has connected.
func (b *addressBook) noteOrigin(address string, from net.Addr) {
	origin, isTCP := from.(*net.TCPAddr)
	_, port, err := net.SplitHostPort(address)
	if !isTCP || err != nil || isNumeric(address) {
		return
	}
	host := net.IPAddr{IP: origin.IP, Zone: origin.Zone}
	b.suggest(address, []string{net.JoinHostPort(host.String(), port)})
}

// NoteOrigin records that the peer with the given address has connected from a host, which is then dialed until its name first
// resolves. A node that starts while DNS is down can thus reach the members that reach it. The caller must have verified the peer.
func NoteOrigin(address string, from net.Addr) { book.noteOrigin(address, from) }
