package raftglue

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

// inBothStores runs a test in virtual time, on a cluster in memory and on one with data directories.
func inBothStores(t *testing.T, test func(t *testing.T, w *world)) {
	for _, name := range []string{"memory", "disk"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			virtual(t, func(t *testing.T) {
				w := durableWorld(t, dir)
				if name == "memory" {
					w.edit = func(int, *Config) {}
				}
				defer w.stopAll()
				test(t, w)
			})
		})
	}
}

func (w *world) commitMany(n int) {
	w.t.Helper()
	for range n {
		w.mustCommit(time.Second)
	}
}

func (w *world) awaitCatchUp(slot int) {
	w.t.Helper()
	w.within(5*time.Second, "caught up", func() bool { return slices.Equal(w.procs[slot].reg.all(), w.led().reg.all()) })
	w.check()
}

// replyFilter is a network whose accepted connections call before ahead of each write. If it returns false, they close instead.
type replyFilter struct {
	peers.Network
	before *atomic.Pointer[func() bool]
}

func (f replyFilter) Listen(address string) (net.Listener, error) {
	l, err := f.Network.Listen(address)
	return filteredListener{l, f}, err
}

type filteredListener struct {
	net.Listener
	filter replyFilter
}

func (l filteredListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return filteredConn{c, l.filter}, err
}

type filteredConn struct {
	net.Conn
	filter replyFilter
}

func (c filteredConn) Write(p []byte) (int, error) {
	if before := c.filter.before.Load(); before != nil && !(*before)() {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(p)
}

// nthStep returns a function that is true once: when it sees the node's last index change for the nth time.
func nthStep(p *process, n int) func() bool {
	var mu sync.Mutex
	r := p.consensus.Load().raft
	last := r.LastIndex()
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		if r.LastIndex() == last {
			return false
		}
		last = r.LastIndex()
		n--
		return n == 0
	}
}

func TestCatchUpSurvivesLateAndLostReplies(t *testing.T) {
	t.Parallel()
	for step, reply := range []string{"the snapshot", "the first entries"} {
		for _, fault := range []string{"late", "lost", "late during compaction"} {
			t.Run(reply+" "+fault, func(t *testing.T) {
				inBothStores(t, func(t *testing.T, w *world) {
					var filters [3]atomic.Pointer[func() bool]
					stored := w.edit
					w.edit = func(slot int, c *Config) {
						stored(slot, c)
						c.net = replyFilter{c.net, &filters[slot]}
					}
					w.serve()
					leader := w.led().slotNow()
					slot, other := (leader+1)%3, (leader+2)%3
					w.isolate(slot)
					w.commitMany(10)
					w.leaveBehind()
					w.commitMany(3)

					late := w.led().rpcTimeout() + time.Second
					var struck atomic.Bool
					due := nthStep(w.procs[slot], step+1)
					filters[slot].Store(new(func() bool {
						if !due() {
							return true
						}
						struck.Store(true)
						if fault == "lost" {
							return false
						}
						wait(late)
						return true
					}))
					w.net.HealAll()
					w.within(5*time.Second, "the fault", struck.Load)
					if index, _ := w.procs[slot].consensus.Load().stores.NewestSnapshot(); index == 0 {
						t.Fatal("no snapshot was sent")
					}
					w.commitMany(3)
					if fault == "late during compaction" {
						w.truncate(w.led())
					}
					w.awaitCatchUp(slot)
					w.kill(other)
					w.mustCommit(2 * time.Second)
					wait(late) // for the late reply
					w.check()
				})
			})
		}
	}
}

// A leader repeats a request as it was, on either kind of connection.
func TestFollowerAcceptsRepeatedEntriesThatStartInItsSnapshot(t *testing.T) {
	t.Parallel()
	inBothStores(t, func(t *testing.T, w *world) {
		w.serve()
		leader := w.led()
		c, slot := leader.consensus.Load(), (leader.slotNow()+1)%3
		follower := w.procs[slot].consensus.Load()
		w.commitMany(10)
		w.awaitCatchUp(slot)
		w.truncate(w.procs[slot])
		snapshot, _ := follower.stores.NewestSnapshot()
		w.commitMany(3)
		w.awaitCatchUp(slot)

		to, last := w.procs[slot].self(), c.raft.LastIndex()
		for _, span := range [][2]uint64{{snapshot, last}, {snapshot - 2, last}, {snapshot - 4, snapshot - 2}, {0, last}} {
			req := appendRequestOf(t, leader, span[0], span[1])
			var plain, compact raft.AppendEntriesResponse
			plainErr := c.trans.NetworkTransport.AppendEntries(serverID(to), serverAddress(to), req, &plain)
			_, compactErr := c.trans.appends.call(serverAddress(to), req, &compact)
			if err := errors.Join(plainErr, compactErr); err != nil || !plain.Success || !compact.Success {
				t.Errorf("entries after %d up to %d, snapshot at %d: %+v, %+v, %v", span[0], span[1], snapshot, plain, compact, err)
			}
		}
		w.commitMany(1)
		w.awaitCatchUp(slot)
	})
}

// truncate compacts a node's whole log. On disk, compacted entries stay readable while their segment has others.
func (w *world) truncate(p *process) {
	w.t.Helper()
	r := p.consensus.Load().raft
	rc := r.ReloadableConfig()
	rc.TrailingLogs = 0
	if err := errors.Join(r.ReloadConfig(rc), r.Snapshot().Error()); err != nil {
		w.t.Fatal(err)
	}
}

// leaveBehind ensures that an isolated member needs a snapshot: the requests that were on their way to it are lost.
func (w *world) leaveBehind() {
	w.truncate(w.led())
	wait(2 * w.led().rpcTimeout())
	w.net.Lose(hostOf(w.led().slotNow()))
}

// appendRequestOf builds the leader's request for the entries after prev, up to last.
func appendRequestOf(t *testing.T, leader *process, prev, last uint64) *raft.AppendEntriesRequest {
	c, self := leader.consensus.Load(), leader.self()
	req := &raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(self)), Addr: []byte(serverAddress(self)),
		Term: c.raft.CurrentTerm(), PrevLogEntry: prev, LeaderCommitIndex: last,
	}
	for index := max(prev, 1); index <= last; index++ {
		var entry raft.Log
		if err := c.stores.Log.GetLog(index, &entry); err != nil {
			t.Fatal(err)
		}
		if index == prev {
			req.PrevLogTerm = entry.Term
		} else {
			req.Entries = append(req.Entries, &entry)
		}
	}
	return req
}

// depose isolates the leader with uncommitted entries that reach beyond its successor's snapshot, and returns its slot.
func (w *world) depose() int {
	old := w.led()
	w.isolate(old.slotNow())
	for i := range 30 {
		old.Propose(fmt.Append(nil, "uncommitted ", i), func() {})
	}
	w.within(3*time.Second, "a successor", func() bool { return !old.reg.now().Leading && w.leader() != nil })
	w.commitMany(5)
	w.leaveBehind()
	return old.slotNow()
}

func (w *world) wantNoUncommittedEntries(slot int) {
	w.t.Helper()
	log := w.procs[slot].consensus.Load().stores.Log
	last, _ := log.LastIndex()
	for index := range last + 1 {
		var entry raft.Log
		if log.GetLog(index, &entry) == nil && len(entry.Data) > 0 && entry.Data[0] == 'u' {
			w.t.Fatalf("entry %d is still %q", index, entry.Data)
		}
	}
}

func TestSnapshotReplacesALongerConflictingLog(t *testing.T) {
	t.Parallel()
	inBothStores(t, func(t *testing.T, w *world) {
		w.serve()
		slot := w.depose()
		w.net.HealAll()
		w.awaitCatchUp(slot)
		w.commitMany(2)
		w.awaitCatchUp(slot)
		w.wantNoUncommittedEntries(slot)
	})
}

func TestRestartBetweenASnapshotAndTheRemovalOfAConflictingLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		slot := w.depose()
		w.kill(slot)
		own := filepath.Join(dir, fmt.Sprint(slot), "snapshots")
		if err := os.RemoveAll(own); err != nil {
			t.Fatal(err)
		}
		copyDir(t, filepath.Join(dir, fmt.Sprint(w.led().slotNow()), "snapshots"), own)
		w.start(slot)
		w.wantNoUncommittedEntries(slot)
		w.net.HealAll()
		w.commitMany(2)
		w.awaitCatchUp(slot)
	})
}

func TestFollowerLogKeepsWhatItHas(t *testing.T) {
	log := followerLog{LogStore: store.Memory().Log, applied: func() uint64 { return 4 }}
	if err := log.StoreLogs([]*raft.Log{{Index: 4, Term: 1}, {Index: 5, Term: 1}}); !errors.Is(err, errOvertaken) {
		t.Errorf("storing an applied entry: %v", err)
	}
	if err := log.StoreLogs([]*raft.Log{{Index: 5, Term: 1}, {Index: 6, Term: 2}}); err != nil {
		t.Fatal(err)
	}
	for snapshot, want := range map[[2]uint64]bool{{4, 1}: true, {5, 1}: true, {6, 2}: true, {6, 3}: false, {7, 2}: false} {
		if got := log.covers(snapshot[0], snapshot[1]); got != want {
			t.Errorf("covers a snapshot of index and term %d: %v", snapshot, got)
		}
	}
	if err := log.GetLog(7, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry beyond the log: %v", err)
	}
}
