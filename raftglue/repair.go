package raftglue

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/store"
)

// A running node has its whole state in memory, so a new snapshot replaces a damaged snapshot or
// log; see "Damage" in internal/store/DESIGN.md.

const (
	// scrubPause is the shortest time between two checks of the files.
	scrubPause = 5 * time.Second
	// scrubBytesPerSecond lengthens that pause for a large state.
	scrubBytesPerSecond = 4 << 20
	// scrubDiskPeriod is how often a check bypasses the page cache, and so competes with commits.
	scrubDiskPeriod = time.Hour
	// savePeriod is the time between the snapshots of a node whose log cannot be repaired for now.
	savePeriod = 30 * time.Second
	// stopAttempts is how often a stopping node tries to repair while it expects no commit.
	stopAttempts = 10
	// stopPatience is how long it waits for a commit. The rest of the stop needs time too.
	stopPatience = 3 * time.Second
)

// repairs paces the attempts at a repair.
type repairs struct {
	logBlocked bool      // the last RepairLog has failed, so another snapshot would not help it
	saved      time.Time // the last snapshot
	warned     time.Time
	resigned   time.Time
}

// DiskDamage returns how often this node has found a file damaged since its start, and
// whether damage is yet to be repaired. Any goroutine may call it.
func (n *Node) DiskDamage() (found uint64, pending bool) {
	c := n.consensus.Load()
	if c == nil || c.stores.Integrity() == nil {
		return 0, false
	}
	files := c.stores.Integrity()
	return files.Found(), files.Damaged()
}

// Repairing reports whether Stop would first work on damaged files, and so needs more time. Any
// goroutine may call it.
func (n *Node) Repairing() bool {
	_, damaged := n.DiskDamage()
	return damaged && n.failure.Load() == nil
}

func (n *Node) logDamage(err error) {
	if errors.Is(err, store.ErrBeyondRepair) {
		n.log.Error("a file in the data directory is damaged and cannot be repaired; "+n.remedy(), "error", err)
		return
	}
	n.log.Error("a file in the data directory is damaged; check the disk, and do not restart this node until it is repaired", "error", err)
}

// remedy says what to do with a directory that stays damaged.
func (n *Node) remedy() string {
	const runbook = ` (RUNBOOK.md, "A file is damaged")`
	if !n.standalone {
		return "replace this member" + runbook
	}
	return "a plain restart may repeat tokens, so use `ticketingd recover` on the directory or a backup. If that fails, " +
		"move the directory away, and restart with FIRST_TOKEN=auto, and GRACE set to the longest lease" + runbook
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
func (n *Node) scrub(files *store.Integrity) {
	cachedSince := time.Now()
	delay := scrubPause
	for pause.For(delay, n.stop) {
		if time.Since(cachedSince) >= scrubDiskPeriod {
			files.DropCache()
			cachedSince = time.Now()
		}
		before := files.BytesRead()
		files.Verify()
		if files.Damaged() {
			n.repairFiles(files)
		}
		n.logIfRepaired(files)
		seconds := float64(files.BytesRead()-before) / scrubBytesPerSecond
		delay = max(scrubPause, time.Duration(seconds*float64(time.Second)))
	}
}

// repairFiles rewrites the small files that are lost.
func (n *Node) repairFiles(files *store.Integrity) {
	if err := files.RepairFiles(); err != nil {
		n.logRepairFailure(err)
	}
}

func (n *Node) logRepairFailure(err error) {
	n.log.Warn("cannot repair the data directory; retrying", "error", err)
}

// logIfRepaired logs the end of any damage once, also if it has passed by itself.
func (n *Node) logIfRepaired(files *store.Integrity) {
	found := files.Found()
	if !files.Damaged() && n.consensus.Load().repairsLogged.Swap(found) < found {
		n.log.Info("the data directory is repaired")
	}
}

// repair makes one attempt to replace a damaged snapshot or log. Only compact calls it, because the
// Machine takes one snapshot at a time.
func (n *Node) repair(c *consensus) {
	files, state := c.stores.Integrity(), &c.repairs
	awaited := files.TakeMissed()
	saved := state.saved
	due := awaited || time.Since(saved) >= savePeriod
	var err error
	switch {
	case !files.Repairable():
		if (due || files.SnapshotDamaged()) && files.Recoverable() {
			err = n.saveForRecovery(c)
		}
	case files.SnapshotDamaged() || files.LogDamaged():
		err = n.replaceDamaged(c, due || !state.logBlocked)
		n.logIfRepaired(files)
	}
	if err != nil && !errors.Is(err, raft.ErrRaftShutdown) && time.Since(state.warned) >= savePeriod {
		state.warned = time.Now()
		n.logRepairFailure(err)
	}
	if awaited && state.saved.Equal(saved) && files.Damaged() {
		n.resignForDamage(c)
	}
}

// replaceDamaged writes a snapshot if the newest is damaged, or if it is due and there is more to
// save. It then removes what it can of a damaged log.
func (n *Node) replaceDamaged(c *consensus, due bool) error {
	files := c.stores.Integrity()
	if files.SnapshotDamaged() || due {
		if err := n.saveState(c); err != nil {
			return err
		}
	}
	err := files.RepairLog()
	c.repairs.logBlocked = err != nil
	return err
}

// saveState writes a snapshot, unless the newest is intact and up to date.
func (n *Node) saveState(c *consensus) error {
	files := c.stores.Integrity()
	// Raft raises the applied index only after it has passed an entry to the Machine.
	latest := max(c.applied(), c.raft.CommitIndex())
	if newest, _ := c.stores.NewestSnapshot(); newest >= latest && !files.SnapshotDamaged() {
		return nil
	}
	err := files.TrySnapshot(func() error {
		err := n.await(c.raft.Snapshot())
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return c.rewriteRestored()
		}
		return err
	})
	if err == nil {
		c.repairs.saved = time.Now()
	}
	return err
}

// saveForRecovery writes a snapshot into a directory that cannot start again, in case the other
// members have lost their logs too.
func (n *Node) saveForRecovery(c *consensus) error {
	// A compaction would write to wal-meta.db, and bbolt crashes if that is damaged.
	if err := c.reload(func(rc *raft.ReloadableConfig) { rc.TrailingLogs = math.MaxUint64 }); err != nil {
		return err
	}
	return n.saveState(c)
}

var errYields = errors.New("raftglue: this node has damaged files, and lets another member lead")

// resignForDamage lets another member send what this one cannot. A leader that can commit resigns
// at most once per savePeriod, because the others may be no better off.
func (n *Node) resignForDamage(c *consensus) {
	tooSoon := time.Since(c.repairs.resigned) < savePeriod && c.termHasCommitted()
	if n.standalone || !c.leading.Load() || tooSoon {
		return
	}
	c.repairs.resigned = time.Now()
	c.trans.yieldsUntil.Store(new(time.Now().Add(n.patience())))
	n.resign(c, c.raft.CurrentTerm(), "a member needs a damaged file, and no snapshot can be written in its place")
}

// finishRepair completes a repair while Raft still runs. It returns when ctx ends, at the latest.
func (n *Node) finishRepair(ctx context.Context) {
	c := n.consensus.Load()
	if c == nil || c.stores.Integrity() == nil || n.failure.Load() != nil {
		return
	}
	c.stores.Integrity().VerifyPresence()
	if !n.Repairing() {
		return
	}
	done := make(chan struct{})
	repair := func() {
		defer close(done)
		n.repairInHaste(ctx, c)
	}
	select {
	case c.lastRepair <- repair:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// repairInHaste is repair without its pauses, and without waiting for space.
func (n *Node) repairInHaste(ctx context.Context, c *consensus) {
	files := c.stores.Integrity()
	files.Hurry()
	began := time.Now()
	for attempt := 1; ; attempt++ {
		patient := c.expectsCommit() && time.Since(began) < stopPatience // before the attempt, which may just miss it
		c.repairs.saved = time.Time{}
		n.repair(c)
		pending := files.SnapshotDamaged() || files.LogDamaged()
		if !pending || !files.Repairable() || (attempt >= stopAttempts && !patient) {
			return
		}
		if !pause.For(compactEvery, ctx.Done()) {
			return
		}
	}
}

// expectsCommit reports whether this node has entries to apply, and a leader that may commit them.
func (c *consensus) expectsCommit() bool {
	_, leader := c.raft.LeaderWithID()
	return leader != "" && c.raft.LastIndex() > c.applied()
}

// checkBeforeClosing rewrites small files that were lost since the last scrub, which must have ended.
func (n *Node) checkBeforeClosing(c *consensus) {
	files := c.stores.Integrity()
	if files == nil || n.failure.Load() != nil {
		return
	}
	n.repairFiles(files)
	n.logIfRepaired(files)
	n.logIfLeftDamaged()
}

func (n *Node) logIfLeftDamaged() {
	if n.Repairing() {
		n.log.Error("stopping with a damaged data directory; the next start may be refused", "remedy", n.remedy())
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
