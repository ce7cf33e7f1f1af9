package raftglue

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// An election takes up to eight syncs in sequence. With a fixed timeout, a candidate on slow disks would abandon each election before
// its votes arrive.

const (
	// maxDoublings bounds a candidate's timeout, as a power of two of the election timeout.
	maxDoublings = 4
	// electionSyncs is for how many syncs a candidate's timeout allows.
	electionSyncs = 10
	// stableSyncs is how often bbolt syncs to store a term or a vote.
	stableSyncs = 2
)

// electionPace decides how long a candidate waits for its votes.
type electionPace struct {
	mu    sync.Mutex
	terms int              // begun since the last one with a commit
	syncs [2]time.Duration // the latest; a single slow one is a stall, and says nothing about the next
}

// backOff doubles the timeout, because a term begins. The election for that term already has its timeout, so a failover that needs
// only one is not delayed. Pre-votes begin no term, so neither is the return of a quorum.
func (p *electionPace) backOff() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.terms = min(p.terms+1, maxDoublings)
}

func (p *electionPace) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.terms = 0
}

// noteWrite records a write that began at the given time, and took that many syncs.
func (p *electionPace) noteWrite(began time.Time, syncs time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncs = [2]time.Duration{time.Since(began) / syncs, p.syncs[0]}
}

// timeout is never below base.
func (p *electionPace) timeout(base time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	forSyncs := electionSyncs * min(p.syncs[0], p.syncs[1])
	return min(max(base<<p.terms, forSyncs), base<<maxDoublings)
}

// paceElections gives Raft the timeout for its next election.
func (n *Node) paceElections(c *consensus) {
	if n.standalone {
		return
	}
	// It cannot fail: the timeout is never below the heartbeat timeout.
	_ = c.reload(func(rc *raft.ReloadableConfig) { rc.ElectionTimeout = c.pace.timeout(n.cfg.Election) })
}

// timedLog tells pace how long appends take.
type timedLog struct {
	raft.LogStore
	pace *electionPace
}

// StoreLogs implements raft.LogStore.
func (l timedLog) StoreLogs(entries []*raft.Log) error {
	defer l.pace.noteWrite(time.Now(), 1)
	return l.LogStore.StoreLogs(entries)
}

// timedStable tells pace how long terms and votes take, for a cluster whose disks became slow while it was idle.
type timedStable struct {
	raft.StableStore
	pace *electionPace
}

// Set implements raft.StableStore.
func (s timedStable) Set(key, value []byte) error {
	defer s.pace.noteWrite(time.Now(), stableSyncs)
	return s.StableStore.Set(key, value)
}

// SetUint64 implements raft.StableStore.
func (s timedStable) SetUint64(key []byte, value uint64) error {
	defer s.pace.noteWrite(time.Now(), stableSyncs)
	return s.StableStore.SetUint64(key, value)
}
