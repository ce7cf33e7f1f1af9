package fleet

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const compactedWithin = 2 * time.Minute

// SnapshotIndex returns the index of the node's newest snapshot, or 0 if it has none or does not respond.
func (n *Node) SnapshotIndex() uint64 {
	s, err := n.status()
	if err != nil {
		return 0
	}
	return s.SnapshotIndex
}

// Compact fills the log until no running member has the entries that a stopped one needs next.
func (f *Fleet) Compact() error {
	var done []func() bool
	for _, n := range f.Members {
		if n.Running() {
			done = append(done, n.WatchCompaction())
		}
	}
	var err error
	for end := time.Now().Add(compactedWithin); time.Now().Before(end); {
		if !slices.ContainsFunc(done, func(compacted func() bool) bool { return !compacted() }) {
			return nil
		}
		err = f.growLog()
		if err != nil {
			time.Sleep(100 * time.Millisecond) // for an election
		}
	}
	return errors.Join(fmt.Errorf("fleet: the log was not compacted in %v", compactedWithin), err)
}

// WatchCompaction returns a function that reports whether n can no longer bring a stopped member up to date with entries.
func (n *Node) WatchCompaction() func() bool {
	dir := n.DataDir()
	if n.fleet.Options.Nodes == 1 {
		dir = filepath.Join(dir, "raft")
	}
	segments, _ := filepath.Glob(filepath.Join(dir, "wal", "*.wal")) // sorted; the pattern is valid
	if len(segments) == 0 {
		// Without a data directory, the member returns empty, so any snapshot will do.
		return func() bool { return n.SnapshotIndex() > 0 }
	}
	return func() bool {
		_, err := os.Stat(segments[len(segments)-1])
		return errors.Is(err, os.ErrNotExist)
	}
}

func (f *Fleet) growLog() error {
	leader := f.Leader()
	if leader == nil {
		return errors.New("no leader")
	}
	conn, err := frames.Open(leader.Addr, "", []byte(f.Token), formTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	for range 10 {
		if err := conn.Cycle(frames.CycleKeys, formTimeout); err != nil {
			return err
		}
	}
	return nil
}
