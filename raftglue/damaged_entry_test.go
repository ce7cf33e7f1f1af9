package raftglue

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func (w *world) require(errs ...error) {
	w.t.Helper()
	if err := errors.Join(errs...); err != nil {
		w.t.Fatal(err)
	}
}

func useSmallSegments(t *testing.T) { useSegmentsOf(t, 32<<10) }

// useRealSegments is for tests that depend on the size, which TestMain may lower.
func useRealSegments(t *testing.T) { useSegmentsOf(t, 64<<20) }

// useSegmentsOf changes a global variable, so the test must not be parallel. Its subtests may be.
func useSegmentsOf(t *testing.T, size int) {
	before := wal.DefaultSegmentSize
	wal.DefaultSegmentSize = size
	t.Cleanup(func() { wal.DefaultSegmentSize = before })
}

// damageEntry flips a bit of an entry in the log's first segment, and empties the log's cache.
func (w *world) damageEntry(p *process, index uint64) {
	w.t.Helper()
	const headerBytes, frameBytes = 32, 8
	paths, err := filepath.Glob(filepath.Join(p.dir.Path, "wal", "*.wal"))
	w.require(err)
	content, err := os.ReadFile(paths[0])
	w.require(err)
	at := headerBytes
	for next := uint64(1); next < index || content[at] != segment.FrameEntry; at += frameBytes {
		if content[at] == segment.FrameEntry {
			length := int(binary.LittleEndian.Uint32(content[at+4:]))
			at += (length + frameBytes - 1) / frameBytes * frameBytes
			next++
		}
	}
	file, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
	w.require(err)
	_, err = file.WriteAt([]byte{content[at+frameBytes] ^ 64}, int64(at+frameBytes))
	w.require(err, file.Close(), p.consensus.Load().stores.Log.DeleteRange(0, 0))
}

// delayLinks lets virtual time pass even while two members repeat a request.
func (w *world) delayLinks() {
	for a := range w.procs {
		for b := range w.procs {
			w.net.Delay(hostOf(a), hostOf(b), time.Millisecond)
		}
	}
}

// appendUncommitted gives a leader without a quorum more entries on its disk.
func (w *world) appendUncommitted(leader *process, entries uint64) {
	for i := range entries {
		leader.Propose(fmt.Appendf(nil, "uncommitted %d", i), func() {})
	}
	wait(testElection / 10)
	w.require(leader.consensus.Load().own.syncAll())
}

func (w *world) awaitAllRecords() {
	w.t.Helper()
	w.mustCommit(time.Minute)
	for _, p := range w.procs {
		w.within(time.Minute, "it has caught up or failed", func() bool {
			return p == nil || p.failure.Load() != nil || slices.Contains(p.reg.all(), w.acked[len(w.acked)-1])
		})
	}
	w.check()
}

// damageScenes commit two records, bring a member into its role with a tail of uncommitted entries,
// call damage, and then heal the cluster. a and b are the followers.
var damageScenes = map[string]func(w *world, leader *process, a, b int, tail uint64, damage func(*process)){
	"leader": func(w *world, leader *process, a, b int, tail uint64, damage func(*process)) {
		w.kill(a)
		w.mustCommit(time.Second)
		w.mustCommit(time.Second)
		w.kill(b)
		w.appendUncommitted(leader, tail)
		damage(leader)
		w.start(a) // only the damaged member can lead it
		w.within(time.Minute, "it commits or fails", func() bool { return leader.failure.Load() != nil || w.commit(time.Second) })
		w.start(b)
	},
	"former leader": func(w *world, leader *process, a, b int, tail uint64, damage func(*process)) {
		w.mustCommit(time.Second)
		w.mustCommit(time.Second)
		w.kill(a)
		w.kill(b)
		w.appendUncommitted(leader, tail)
		w.within(time.Minute, "it steps down", func() bool { return w.leader() == nil })
		w.isolate(leader.slotNow())
		w.start(a)
		w.start(b)
		w.mustCommit(time.Minute)
		damage(leader)
	},
	"follower": func(w *world, leader *process, a, b int, tail uint64, damage func(*process)) {
		w.mustCommit(time.Second)
		w.mustCommit(time.Second)
		wait(testElection)
		w.kill(b)
		slot, c := leader.slotNow(), leader.consensus.Load()
		term, last := c.raft.CurrentTerm(), c.raft.LastIndex()
		w.kill(slot)
		w.isolate(a)
		// A leader sends entries before it syncs them, so only this follower may have them.
		req := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: last, PrevLogTerm: term}
		req.ProtocolVersion = raft.ProtocolVersionMax
		for i := range tail {
			req.Entries = append(req.Entries, &raft.Log{Index: last + 1 + i, Term: term, Data: []byte("uncommitted")})
		}
		w.procs[a].consensus.Load().trans.rpcs <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}
		w.start(slot)
		w.start(b)
		w.mustCommit(time.Minute)
		damage(w.procs[a])
	},
}

// sceneEntries are applied in each scene: the configuration, the start of a term, a barrier and two records.
const sceneEntries = 5

func TestADamagedMemberCatchesUpOrFails(t *testing.T) {
	useSmallSegments(t)
	for role := range damageScenes {
		for _, tail := range []uint64{0, 2} {
			for back := range sceneEntries + tail {
				if slow.Sampled() && (tail == 0 || back > tail) { // keeps the uncommitted entries and the last applied one
					continue
				}
				t.Run(fmt.Sprintf("%s/tail %d/entry last-%d", role, tail, back), func(t *testing.T) {
					t.Parallel()
					playDamageScene(t, role, tail, back)
				})
			}
		}
	}
}

func playDamageScene(t *testing.T, role string, tail, back uint64) {
	var abandoned bool
	defer func() {
		if abandoned { // a failed read blocks until the process ends, for which synctest panics
			_ = recover()
		}
	}()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		w.delayLinks()
		leader := w.led()
		var damaged *process
		damageScenes[role](w, leader, (leader.slotNow()+1)%3, (leader.slotNow()+2)%3, tail, func(p *process) {
			damaged = p
			last := p.consensus.Load().raft.LastIndex()
			if applied := p.appliedIndex(); applied != sceneEntries || last != applied+tail {
				t.Fatalf("%d of %d entries are applied", applied, last)
			}
			w.damageEntry(p, last-back)
		})
		w.net.HealAll()
		w.delayLinks()
		w.awaitAllRecords()
		failure := damaged.failure.Load()
		if failure == nil {
			w.awaitRepair(damaged)
			w.restartAndCompare()
			return
		}
		if back >= tail {
			t.Errorf("an applied entry has ended the node: %v", *failure)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.procs[damaged.slotNow()] = nil
		abandoned = damaged.Stop(ctx) != nil
	})
}

// No snapshot ends with the empty entry that starts a term, and no later entry can commit without it.
func TestAQuorumThatNeedsTheDamagedStartOfATerm(t *testing.T) {
	useSmallSegments(t)
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Second)
		wait(testElection)
		slot := w.led().slotNow()
		behind, p := (slot+1)%3, w.procs[(slot+2)%3]
		w.kill(behind)
		w.kill(slot)
		c := p.consensus.Load()
		term, last := c.raft.CurrentTerm(), c.raft.LastIndex()
		req := &raft.AppendEntriesRequest{Term: term + 1, PrevLogEntry: last, PrevLogTerm: term, LeaderCommitIndex: last + 1}
		req.ProtocolVersion = raft.ProtocolVersionMax
		req.Entries = []*raft.Log{{Index: last + 1, Term: term + 1, Type: raft.LogNoop}}
		c.trans.rpcs <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}
		w.within(time.Second, "it is applied", func() bool { return p.appliedIndex() > last })
		w.damageEntry(p, last+1)
		w.delayLinks()
		w.start(behind)
		w.mustCommit(10 * time.Second)
		w.awaitRepair(p)
		w.restartAndCompare()
	})
}
