package raftglue

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers/memnet"
	"github.com/ticketing-go/ticketing/internal/store"
)

// slowToRestore is a Machine that restores when it is let.
type slowToRestore struct {
	*register
	restoring, let chan struct{}
}

func (m *slowToRestore) Restore(b []byte) error {
	select {
	case m.restoring <- struct{}{}:
		<-m.let
	default:
	}
	return m.register.Restore(b)
}

// awaited waits for what is sent only while somebody waits for it, from before it returns. False: nothing came.
func awaited(ch <-chan struct{}) <-chan bool {
	came := make(chan bool, 1)
	go func() { // ends within a minute of virtual time
		select {
		case <-ch:
			came <- true
		case <-time.After(time.Minute):
			came <- false
		}
	}()
	synctest.Wait()
	return came
}

// A follower that is cut off while it is sent a snapshot lags no longer than any other when it is back.
func TestAFollowerCutOffWhileItIsSentASnapshot(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		slow := make([]*slowToRestore, 3)
		w.edit = func(slot int, c *Config) {
			slow[slot] = &slowToRestore{c.Machine.(*register), make(chan struct{}), make(chan struct{})}
			c.Machine = slow[slot]
		}
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		restores := awaited(slow[slot].restoring)
		w.sendSnapshot(slot, func() bool { return len(restores) > 0 })
		w.isolate(slot)
		close(slow[slot].let)
		for range 120 {
			w.mustCommit(time.Second)
			wait(500 * time.Millisecond)
			w.compactAll()
		}
		w.net.HealAll()
		start := time.Now()
		w.within(20*time.Second, "caught up", func() bool { return len(w.procs[slot].reg.all()) == len(w.acked) })
		if took := time.Since(start); took > time.Second {
			t.Errorf("catching up after a minute's isolation took %v", took)
		}
		w.check()
	})
}

// A snapshot whose sender gave it up, and sent it again, may arrive after all, behind entries that came later.
func TestASnapshotThatComesLate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, durable := range []bool{false, true} {
		t.Run(fmt.Sprintf("durable %v", durable), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 3)
				if durable {
					w = durableWorld(t, dir)
				}
				defer w.stopAll()
				w.serve()
				w.mustCommit(time.Second)
				l := w.led()
				c := l.consensus.Load()
				slot := (l.slotNow() + 1) % 3
				w.isolate(slot)
				w.mustCommit(time.Second)
				w.compactAll()
				list, err := c.stores.Snapshots.List()
				if err != nil || len(list) == 0 {
					t.Fatalf("no snapshot: %v", err)
				}
				meta, state, err := c.stores.Snapshots.Open(list[0].ID)
				if err != nil {
					t.Fatal(err)
				}
				var body bytes.Buffer
				_, err = body.ReadFrom(state)
				if err = errors.Join(err, state.Close()); err != nil {
					t.Fatal(err)
				}
				w.net.HealAll()
				for range 20 {
					w.mustCommit(time.Second)
				}
				p := w.procs[slot]
				w.within(5*time.Second, "caught up", func() bool { return len(p.reg.all()) == len(w.acked) })
				behind := p.consensus.Load()
				last := behind.raft.LastIndex()
				self := l.self()
				to := p.self()
				var resp raft.InstallSnapshotResponse
				err = c.trans.InstallSnapshot(serverID(to), serverAddress(to), &raft.InstallSnapshotRequest{
					RPCHeader: raft.RPCHeader{
						ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(self)), Addr: []byte(serverAddress(self)),
					},
					SnapshotVersion: meta.Version, Term: c.raft.CurrentTerm(), LastLogIndex: meta.Index, LastLogTerm: meta.Term,
					Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
					Size: meta.Size,
				}, &resp, &body)
				if err != nil || !resp.Success {
					t.Errorf("a snapshot that is not needed: %v, %+v", err, resp)
				}
				if kept, err := behind.stores.Log.LastIndex(); kept < last || err != nil {
					t.Fatalf("the log ended at %d and ends at %d; %v", last, kept, err)
				}
				if n := len(p.reg.all()); n < len(w.acked) {
					t.Fatalf("%d records applied, of %d before", n, len(w.acked))
				}
				w.mustCommit(time.Second)
				w.check()
			})
		})
	}
}

// A snapshot may take long, as long as it goes on coming, and one that this node takes itself, or has, hangs nobody up.
func TestWhatHangsUpOnASnapshot(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		const patience = time.Second
		var hungUp atomic.Int32
		store := &incomingSnapshots{store.Memory().Snapshots, func(_, _ uint64) bool { return false }, patience, func() { hungUp.Add(1) }}
		for _, c := range []struct {
			name string
			then func(*incoming) error
			want int32
		}{
			{"closed", (*incoming).Close, 0}, {"cancelled", (*incoming).Cancel, 0},
			{"this node's own", func(i *incoming) error { i.own(); return nil }, 0},
			{"comes no more", func(*incoming) error { return nil }, 1},
		} {
			hungUp.Store(0)
			sink, err := store.Create(1, 5, 1, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			for range 5 {
				wait(patience - time.Millisecond)
				if _, err := sink.Write([]byte("some more")); err != nil {
					t.Fatal(err)
				}
			}
			if hungUp.Load() != 0 {
				t.Errorf("%s: hung up while it came", c.name)
			}
			if err := c.then(sink.(*incoming)); err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
			wait(2 * patience)
			if got := hungUp.Load(); got != c.want {
				t.Errorf("%s: hung up %d times, want %d", c.name, got, c.want)
			}
		}
	})
}

// large is a Machine whose snapshot does not fit into what a connection holds.
type large struct{ *register }

func (m *large) Snapshot() func() []byte { return ready(make([]byte, 4*memnet.Buffer)) }
func (m *large) Restore(b []byte) error  { return nil }

// The leader's machine is gone while it sends a snapshot, and nobody says so. The follower that was being sent it is needed
// for the election of the next.
func TestALeaderIsGoneWhileItSendsASnapshot(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(_ int, c *Config) { c.Machine = &large{c.Machine.(*register)} }
		defer w.stopAll()
		w.serve()
		leader := w.led().slotNow()
		lags, next := (leader+1)%3, (leader+2)%3
		// What one host sends another is held up as soon as the snapshot is on its way.
		var began atomic.Bool
		store := w.procs[lags].consensus.Load().stores.Snapshots.(*incomingSnapshots)
		store.SnapshotStore = &tellingStore{store.SnapshotStore, func(index uint64) {
			if index > w.procs[lags].consensus.Load().raft.AppliedIndex() { // it is not its own
				w.net.Cut(hostOf(leader), hostOf(lags))
				began.Store(true)
			}
		}}
		w.sendSnapshot(lags, began.Load)
		w.isolate(leader)
		w.kill(leader)
		w.net.Lose(hostOf(leader))
		w.within(5*time.Second, "another leads", func() bool { return w.procs[next].reg.now().Leading })
		w.mustCommit(time.Second)
	})
}

// tellingStore tells that a snapshot is about to be written.
type tellingStore struct {
	raft.SnapshotStore
	tell func(index uint64)
}

func (s *tellingStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	s.tell(index)
	return s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
}
