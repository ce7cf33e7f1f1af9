package raftglue

import (
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

// Raft assumes that no voter forgets. If one is reverted to a disk snapshot unnoticed, a leader can be elected that lacks committed
// entries. This file lets a member that has those entries find out, keep them and say so; see "Lost entries" in DESIGN.md.

// markPause is the shortest time between two writes of the commit mark.
const markPause = 10 * time.Millisecond

// history is what this node knows to be committed.
type history struct {
	mu     sync.Mutex
	mark   store.CommitMark // the newest committed entry, from this start or an earlier one
	lost   atomic.Bool      // mark.Lost, for readers that take no lock
	change chan struct{}    // room for one: mark is yet to be saved

	// anchor is the entry to compare with the leader next. It lags behind mark, which may already name an entry of that leader.
	// Only runJoin uses it.
	anchor store.CommitMark

	led atomic.Pointer[termStart] // of this node's latest leadership
}

// termStart says that a leader's entries after an index are of its own term.
type termStart struct{ term, after uint64 }

// newHistory resumes from the mark in dir, if there is one that belongs to this log.
func newHistory(dir *store.Dir, st *store.State) *history {
	h := &history{change: make(chan struct{}, 1)}
	if dir == nil {
		return h
	}
	mark := dir.CommitMark()
	snapshot, _ := st.NewestSnapshot()
	var entry raft.Log
	inLog := st.Log.GetLog(mark.Index, &entry) == nil && entry.Term == mark.Term
	if inLog || mark.Index <= snapshot {
		h.mark, h.anchor = mark, mark
		h.lost.Store(mark.Lost)
	}
	return h
}

func (h *history) current() store.CommitMark {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mark
}

// noteCommitted is called once per applied batch, and never waits for the disk.
func (h *history) noteCommitted(index, term uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if index > h.mark.Index {
		h.mark.Index, h.mark.Term = index, term
		h.signal()
	}
}

func (h *history) noteLost() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mark.Lost = true
	h.lost.Store(true)
	h.signal()
}

func (h *history) signal() {
	select {
	case h.change <- struct{}{}:
	default:
	}
}

// committedIndex is an index up to which this node's log is committed.
func (c *consensus) committedIndex() uint64 { return max(c.history.current().Index, c.applied()) }

// withdraw takes a node whose committed entries the cluster has lost out of Raft. It does not block.
func (c *consensus) withdraw() {
	c.history.noteLost()
	c.removed.Store(true)
	c.wake()
	if r := c.early.Load(); r != nil {
		r.Shutdown()
	}
}

// keepHistory saves the commit mark, and logs a loss; Node.Stop ends it.
func (n *Node) keepHistory(c *consensus) {
	var warned, reported bool
	for stopping := false; ; {
		mark := c.history.current()
		err := n.saveMark(mark)
		if err != nil && !warned {
			warned = true
			n.log.Warn("cannot record the commit index; after a restart, this member may not notice lost entries", "error", err)
		}
		if mark.Lost && !reported {
			reported = true
			n.log.Error("committed entries were lost", "reason", n.lossReason(c), "commit_index", mark.Index)
		}
		if stopping {
			return
		}
		stopping = !n.awaitChange(c.history)
	}
}

func (n *Node) saveMark(mark store.CommitMark) error {
	if n.dir == nil {
		return nil
	}
	return n.dir.SaveCommitMark(mark)
}

// awaitChange waits for markPause and then for a change of the mark. It returns false if the node stops first.
func (n *Node) awaitChange(h *history) bool {
	if !pause.For(markPause, n.stop) {
		return false
	}
	select {
	case <-h.change:
		return true
	case <-n.stop:
		return false
	}
}

// lossReason explains why a node that has withdrawn is not ready.
func (n *Node) lossReason(c *consensus) string {
	return fmt.Sprintf("the cluster has lost entries that this member saw committed, so tokens up to %d may be issued twice: stop the "+
		"sale, and keep this member's data (RUNBOOK.md, \"Tokens fell or entries were lost\")", n.highestToken(c))
}

var errCommitted = errors.New("raftglue: the leader's log conflicts with committed entries")

// guardedLog refuses to remove committed entries from the end of the log.
type guardedLog struct {
	raft.LogStore
	consensus *consensus
}

// DeleteRange implements raft.LogStore. Compaction and the installation of a snapshot delete from the first entry, which a snapshot
// covers. Any other deletion is a conflict with the leader.
func (l guardedLog) DeleteRange(lo, hi uint64) error {
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	conflict := first != 0 && (lo > first || lo > l.consensus.applied())
	if conflict && lo <= l.consensus.committedIndex() {
		l.consensus.withdraw()
		return errCommitted
	}
	return l.LogStore.DeleteRange(lo, hi)
}

// refusesSnapshot reports whether a snapshot that ends with the given entry must not be installed: this node has all of it, or it
// contradicts a committed entry.
func (c *consensus) refusesSnapshot(index, term uint64) bool {
	mark := c.history.current()
	// Terms never fall along a log.
	contradicts := index >= mark.Index && term < mark.Term
	var entry raft.Log
	if index <= mark.Index && c.own.GetLog(index, &entry) == nil {
		contradicts = entry.Term != term
	}
	if contradicts {
		c.withdraw()
	}
	return c.history.lost.Load() || c.log.covers(index, term)
}

// noteTermStart is called when this node has become the leader.
func (c *consensus) noteTermStart() {
	term := c.raft.CurrentTerm() // first, so that a late call never pairs a newer term with an older log
	c.history.led.Store(&termStart{term: term, after: c.raft.LastIndex()})
}

// describeEntry returns what the log has at index, or nil unless this node leads throughout the call.
func (c *consensus) describeEntry(index uint64) *peers.LeaderEntry {
	e := &peers.LeaderEntry{LeaderTerm: c.raft.CurrentTerm()}
	if c.raft.State() != raft.Leader {
		return nil
	}
	e.LastIndex = c.raft.LastIndex()
	var entry raft.Log
	led := c.history.led.Load()
	switch {
	case c.own.GetLog(index, &entry) == nil:
		e.Term, e.Checksum = entry.Term, crc32.ChecksumIEEE(entry.Data)
	case led != nil && led.term == e.LeaderTerm && index > led.after: // compacted, or after LastIndex
		e.Term = led.term
	}
	if c.raft.CurrentTerm() != e.LeaderTerm {
		return nil
	}
	return e
}

// compareAnchor checks the leader's description of the anchor, which was requested in the given term. The log's content is
// compared too, because a voter that forgot its vote lets a term have two leaders.
func (c *consensus) compareAnchor(leader *peers.LeaderEntry, term uint64) {
	if leader == nil || leader.LeaderTerm < term { // only a leader of that term or a later one must have the entry
		return
	}
	anchor := c.history.anchor
	differs := leader.Term != anchor.Term
	var own raft.Log
	if !differs && leader.Checksum != 0 && c.own.GetLog(anchor.Index, &own) == nil {
		differs = crc32.ChecksumIEEE(own.Data) != leader.Checksum
	}
	known := leader.Term != 0
	if leader.LastIndex < anchor.Index || (known && differs) {
		c.withdraw()
		return
	}
	c.history.anchor = c.history.current()
}
