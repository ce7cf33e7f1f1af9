package server

import (
	"os"
	"runtime"
	"sync"

	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/raftglue"
)

// processors runs a follower on one processor. Replication is sequential, and with more processors Go's scheduler wakes
// another thread at every step. The zero value never changes GOMAXPROCS.
//
// On one processor, other work can stall an event loop for 10 ms, so no other node does this.
type processors struct {
	set  func(int) int // runtime.GOMAXPROCS
	full int

	mu        sync.Mutex
	following bool
	snapshots int // being written or restored
}

// mayFollowOnOneCore reports whether a follower has no other work that could delay its heartbeats: an embedding program,
// HTTP forwarding, TLS handshakes or disk writes. An explicit GOMAXPROCS is always respected.
func mayFollowOnOneCore(cfg *settings.Settings) bool {
	return cfg.OwnsProcess && os.Getenv("GOMAXPROCS") == "" &&
		cfg.HTTPBind == "" && cfg.TLSCert == "" && cfg.DataDir == "" && cfg.AuditDir == ""
}

func (p *processors) enable() {
	p.set = runtime.GOMAXPROCS
	p.full = runtime.GOMAXPROCS(0)
}

// setRole restores all processors as soon as the leader is lost, before any election.
func (p *processors) setRole(r raftglue.Role) {
	p.update(func() { p.following = r.Active && !r.Leading && r.Leader.Known })
}

// duringSnapshot restores all processors until done is called.
func (p *processors) duringSnapshot() (done func()) {
	p.update(func() { p.snapshots++ })
	return func() { p.update(func() { p.snapshots-- }) }
}

func (p *processors) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	switch {
	case p.set == nil:
	case p.following && p.snapshots == 0:
		p.set(1)
	default:
		p.set(p.full)
	}
}
