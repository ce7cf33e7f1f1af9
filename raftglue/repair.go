package raftglue

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/store"
)

// A running node has its whole state in memory, so a new snapshot replaces a damaged snapshot or
// log; see "Damage" in store/DESIGN.md.

const (
	// scrubPause is the shortest time between two checks of the files.
	scrubPause = 5 * time.Second
	// scrubBytesPerSecond lengthens that pause for a large state.
	scrubBytesPerSecond = 4 << 20
	// scrubDiskPeriod is how often a check bypasses the page cache, and so competes with commits.
	scrubDiskPeriod = time.Hour
	// savePeriod is the time between the snapshots of a node whose log cannot be repaired.
	savePeriod = 30 * time.Second
)

// DiskDamage returns how often this node has found its log or snapshot damaged since its start, and
// whether damage is yet to be repaired. Any goroutine may call it.
func (n *Node) DiskDamage() (found uint64, pending bool) {
	c := n.consensus.Load()
	if c == nil || c.stores.Integrity() == nil {
		return 0, false
	}
	files := c.stores.Integrity()
	return files.Found(), files.Damaged()
}

func (n *Node) logDamage(err error) {
	n.log.Error("a file in the data directory is damaged; check the disk, and do not restart this node until it is repaired", "error", err)
}

// appliedIndex is 0 until Raft runs.
func (n *Node) appliedIndex() uint64 {
	c := n.consensus.Load()
	if c == nil {
		return 0
	}
	return c.applied()
}

// scrub looks for damage before a restart or another member needs the files; Node.Stop ends it.
func (n *Node) scrub(c *consensus, files *store.Integrity) {
	cachedSince := time.Now()
	for {
		_, logBytes := c.stores.Size()
		bytes := int64(logBytes) + c.fsm.snapshotBytes.Load()
		pause := max(scrubPause, time.Duration(bytes/scrubBytesPerSecond)*time.Second)
		select {
		case <-time.After(pause):
		case <-n.stop:
			return
		}
		if time.Since(cachedSince) >= scrubDiskPeriod {
			files.DropCache()
			cachedSince = time.Now()
		}
		files.Verify()
	}
}

// repair makes one attempt to replace damaged files. Only compact calls it, because the Machine
// takes one snapshot at a time.
func (n *Node) repair(c *consensus) {
	files := c.stores.Integrity()
	if !files.Repairable() {
		n.saveForRecovery(c)
		return
	}
	var err error
	newest, _ := c.stores.NewestSnapshot()
	if files.SnapshotDamaged() || c.applied() > newest {
		err = n.await(c.raft.Snapshot())
	}
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		err = c.rewriteRestored()
	}
	if err == nil {
		err = files.RepairLog()
	}
	switch {
	case errors.Is(err, raft.ErrRaftShutdown):
	case err != nil:
		n.log.Warn("cannot repair the data directory; retrying", "error", err)
	case !files.Damaged():
		n.log.Info("the data directory is repaired")
	}
}

// saveForRecovery regularly writes a snapshot into a directory that cannot start again, in case
// the other members have lost their logs too.
func (n *Node) saveForRecovery(c *consensus) {
	if time.Since(c.savedForRecovery) < savePeriod || !c.stores.Integrity().Recoverable() {
		return
	}
	err := n.await(c.raft.Snapshot())
	c.savedForRecovery = time.Now()
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && !errors.Is(err, raft.ErrRaftShutdown) {
		n.log.Warn("cannot write a snapshot for a recovery; retrying", "error", err)
	}
}

// rewriteRestored writes the snapshot that this node has started from again, if that is still its
// state. Raft takes none before it has applied an entry, and the quorum for that entry may need a
// member that waits for the snapshot.
func (c *consensus) rewriteRestored() error {
	meta, state, err := c.captureRestored()
	if state == nil {
		return err
	}
	defer state.Release()
	// Raft raises the commit index before it applies an entry, so the capture has no later one.
	if c.raft.CommitIndex() > meta.Index {
		return nil
	}
	sink, err := c.stores.Snapshots.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, c.trans)
	if err != nil {
		return err
	}
	if err := state.Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return nil
}

// captureRestored captures the Machine's state if the newest snapshot is the last thing that Raft
// has finished applying. Otherwise it returns nil.
func (c *consensus) captureRestored() (*raft.SnapshotMeta, raft.FSMSnapshot, error) {
	c.fsm.restoring.Lock()
	defer c.fsm.restoring.Unlock()
	list, err := c.stores.Snapshots.List()
	if err != nil || len(list) == 0 || list[0].Index != c.applied() {
		return nil, nil, err
	}
	state, err := c.fsm.Snapshot()
	return list[0], state, err
}
