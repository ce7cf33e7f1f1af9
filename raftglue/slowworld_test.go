package raftglue

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// slowDisk spends virtual time on each sync, and none of the machine's on those of the log.
type slowDisk struct {
	types.VFS
	perSync atomic.Int64
	thawed  atomic.Pointer[chan struct{}]
}

func (d *slowDisk) sync() {
	if thawed := d.thawed.Load(); thawed != nil {
		<-*thawed
	}
	wait(time.Duration(d.perSync.Load()))
}

func (d *slowDisk) freeze() { d.thawed.Store(new(make(chan struct{}))) }

func (d *slowDisk) thaw() {
	if thawed := d.thawed.Swap(nil); thawed != nil {
		close(*thawed)
	}
}

func (d *slowDisk) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, 0)
	return slowFile{f, d}, err
}

func (d *slowDisk) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := d.VFS.OpenWriter(dir, name)
	return slowFile{f, d}, err
}

type slowFile struct {
	types.WritableFile
	disk *slowDisk
}

func (f slowFile) Sync() error {
	f.disk.sync()
	return nil
}

// slowStable takes two syncs for each write, as bbolt does.
type slowStable struct {
	raft.StableStore
	disk *slowDisk
}

func (s slowStable) Set(key, value []byte) error {
	s.disk.sync()
	s.disk.sync()
	return s.StableStore.Set(key, value)
}

func (s slowStable) SetUint64(key []byte, value uint64) error {
	s.disk.sync()
	s.disk.sync()
	return s.StableStore.SetUint64(key, value)
}

// slowWorld is a durable cluster whose disks and links can be slowed down.
type slowWorld struct {
	*world
	disks []*slowDisk
}

// inSlowWorld runs f in virtual time with a cluster that has committed, and checks afterwards that no member has failed or diverged.
func inSlowWorld(t *testing.T, size int, f func(w slowWorld)) {
	t.Helper()
	inEditedSlowWorld(t, size, func(int, *Config) {}, f)
}

// inEditedSlowWorld is inSlowWorld with further changes to each member's configuration.
func inEditedSlowWorld(t *testing.T, size int, edit func(slot int, c *Config), f func(w slowWorld)) {
	t.Helper()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := slowWorld{world: newWorld(t, size)}
		for range size {
			w.disks = append(w.disks, &slowDisk{VFS: diskfiles.New()})
		}
		w.edit = func(slot int, c *Config) {
			c.DataDir, c.files = filepath.Join(dir, fmt.Sprint(slot)), w.disks[slot]
			c.wrapStable = func(s raft.StableStore) raft.StableStore { return slowStable{s, w.disks[slot]} }
			edit(slot, c)
		}
		defer w.stopAll()
		defer w.thawAll()
		w.serve()
		w.mustCommit(time.Second)
		f(w)
		for slot, p := range w.procs {
			if p != nil && p.failure.Load() != nil {
				t.Errorf("slot %d has failed: %v", slot, *p.failure.Load())
			}
		}
		w.check()
	})
}

func (w slowWorld) freezeAll() {
	for _, d := range w.disks {
		d.freeze()
	}
}

func (w slowWorld) thawAll() {
	for _, d := range w.disks {
		d.thaw()
	}
}

func (w slowWorld) setSync(d time.Duration) {
	for _, disk := range w.disks {
		disk.perSync.Store(int64(d))
	}
}

// setRoundTripOf delays all links of one member.
func (w *world) setRoundTripOf(slot int, d time.Duration) {
	for other := range w.procs {
		w.net.Delay(hostOf(slot), hostOf(other), d/2)
		w.net.Delay(hostOf(other), hostOf(slot), d/2)
	}
}

func (w *world) setRoundTrip(d time.Duration) {
	for slot := range w.procs {
		w.setRoundTripOf(slot, d)
	}
}

// untilGrant returns how long it takes until a leader has committed a new record and may tell its client.
func (w *world) untilGrant(limit time.Duration) time.Duration {
	w.t.Helper()
	began := time.Now()
	for ; time.Since(began) < limit; wait(5 * time.Millisecond) {
		l := w.leader()
		if l == nil {
			continue
		}
		w.next++
		rec := fmt.Sprintf("record %d", w.next)
		l.Propose([]byte(rec), func() {})
		for l.Leads() && !l.reg.endsWith(rec) && time.Since(began) < limit {
			wait(time.Millisecond)
		}
		if l.reg.endsWith(rec) && l.AwaitMajority(w.t.Context()) {
			w.acked = append(w.acked, rec)
			return time.Since(began)
		}
	}
	w.t.Fatalf("no grant in %v\n%s", limit, w.describe())
	return 0
}

func (r *register) endsWith(rec string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.records) > 0 && r.records[len(r.records)-1] == rec
}

// leadership identifies a leader's term, to show that no election has taken place.
type leadership struct {
	*process
	term uint64
}

func (w *world) leadership() leadership {
	l := w.led()
	return leadership{l, l.Status().Term}
}

func (w *world) mustLast(l leadership) {
	w.t.Helper()
	if !l.Leads() || l.Status().Term != l.term {
		w.t.Fatalf("the leadership of term %d has ended\n%s", l.term, w.describe())
	}
}
