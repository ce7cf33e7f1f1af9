package raftglue

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/store"
)

// hashicorp/raft reconciles a follower's log with its snapshot only when nothing is lost or repeated. The code in this file
// maintains two rules in all other cases:
//
//   - The log never disagrees with the newest snapshot.
//   - A request that starts in the compacted part of the log, or at a damaged entry that is applied, is accepted.

// followerLog is the log as Raft sees it.
type followerLog struct {
	raft.LogStore
	applied func() uint64
	files   *store.Integrity // nil for a log in memory
}

// IsMonotonic implements raft.MonotonicLogStore, which makes Raft discard the whole log when it installs a snapshot. Otherwise
// a log in memory would keep a deposed leader's entries, and could later replicate them as committed.
func (followerLog) IsMonotonic() bool { return true }

// GetLog implements raft.LogStore. Raft remembers the last index of a discarded log, and rejects new entries up to that index
// unless it can compare them. It is given an entry of term 0, which conflicts with any real one and is therefore replaced.
func (l followerLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) || index <= l.applied() {
		return err
	}
	if last, lastErr := l.LastIndex(); lastErr != nil || last != 0 {
		return err
	}
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

var errOvertaken = errors.New("raftglue: a snapshot has overtaken these entries")

// StoreLogs implements raft.LogStore. A request may wait for Raft while a snapshot is installed, and its entries would then leave
// a gap in the log.
func (l followerLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) > 0 && entries[0].Index <= l.applied() {
		return errOvertaken
	}
	return l.LogStore.StoreLogs(entries)
}

// covers reports whether this node already has everything in a snapshot that ends with the given entry.
func (l followerLog) covers(index, term uint64) bool {
	if index <= l.applied() {
		return true
	}
	var entry raft.Log
	return l.LogStore.GetLog(index, &entry) == nil && entry.Term == term
}

// skipCompacted rewrites an incoming request whose previous entry is applied, but compacted or damaged. Raft would reject it,
// and the leader would alternate between that request and its snapshot forever. Applied entries are committed, so they match
// those of any leader whose term Raft accepts, and need no comparison.
func (l followerLog) skipCompacted(req *raft.AppendEntriesRequest) {
	applied := l.applied()
	if req.PrevLogEntry > applied {
		return
	}
	first, err := l.FirstIndex()
	inLog := first != 0 && max(req.PrevLogEntry, 1) >= first
	if err != nil || (inLog && l.canRead(max(req.PrevLogEntry, 1), min(applied, lastIndexOf(req)))) {
		return
	}
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, lastIndexOf(req))
	known := min(applied, lastIndexOf(req)) - req.PrevLogEntry
	req.Entries = req.Entries[known:]
	req.PrevLogEntry, req.PrevLogTerm = 0, 0
}

// canRead reports whether Raft can compare the applied entries from first to last. It reads nothing
// until damage is known: if Raft finds it first, it rejects one request, and the leader sends another.
func (l followerLog) canRead(first, last uint64) bool {
	if l.files == nil || !l.files.LogDamaged() {
		return true
	}
	var entry raft.Log
	for index := first; index <= last; index++ {
		if l.LogStore.GetLog(index, &entry) != nil {
			return false
		}
	}
	return true
}

// lastIndexOf returns the index up to which a follower's log matches the leader's once it has accepted req.
func lastIndexOf(req *raft.AppendEntriesRequest) uint64 {
	return req.PrevLogEntry + uint64(len(req.Entries))
}

// discardSupersededLog completes a snapshot installation that was interrupted before it removed a conflicting log. It must run
// before Raft starts.
func discardSupersededLog(st *store.State) error {
	snapshots, err := st.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	newest := snapshots[0]
	var entry raft.Log
	conflicts := st.Log.GetLog(newest.Index, &entry) == nil && entry.Term != newest.Term
	if !conflicts {
		return nil
	}
	_, content, err := st.Snapshots.Open(newest.ID)
	if err != nil {
		return fmt.Errorf("the snapshot that replaces the log cannot be read: %w", err)
	}
	first, firstErr := st.Log.FirstIndex()
	last, lastErr := st.Log.LastIndex()
	if err := errors.Join(content.Close(), firstErr, lastErr); err != nil {
		return err
	}
	return st.Log.DeleteRange(first, last)
}
