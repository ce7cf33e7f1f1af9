package raftglue

import (
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// certificateFaultEvery bounds the log lines about certificates, because an election dials several times a second.
const certificateFaultEvery = 10 * time.Second

// certificateFaults logs the peer connections that failed because either side rejected a certificate.
type certificateFaults struct {
	mu     sync.Mutex
	logged time.Time
}

// heedCertificate logs the error of a connection that this node dialed, if a certificate caused it. Raft reports its own failures
// only at level debug.
func (n *Node) heedCertificate(peer string, err error) {
	if !peers.RejectedCertificate(err) {
		return
	}
	f := &n.certificateFaults
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.logged) < certificateFaultEvery {
		return
	}
	f.logged = time.Now()
	n.log.Error("cannot connect to a member: a peer certificate was rejected", "peer", peer, "error", err)
}
