package raftglue

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// record is one of a version.
func record(version byte, text string) string { return string(version) + text }

// stopped waits until a node has failed, and returns why.
func stopped(t *testing.T, p *process) error {
	t.Helper()
	select {
	case err := <-p.Failed():
		return err
	case <-time.After(5 * time.Second):
		t.Fatal("a node goes on without a record that it cannot read")
		return nil
	}
}

// TestARecordThatCannotBeRead: the node stops there, with what it had, and keeps no state without the record. With a version
// that reads it, the node goes on from where it was.
func TestARecordThatCannotBeRead(t *testing.T) {
	t.Parallel()
	for _, newer := range []bool{true, false} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w := durableWorld(t, dir)
			inDir, reads := w.edit, uint8(1)
			bad := errors.New("not a record")
			w.edit = func(slot int, c *Config) {
				inDir(slot, c)
				if c.Reads = 2; slot == 1 && newer {
					c.Reads = reads
				} else if slot == 1 && reads == 1 {
					c.Machine = &choosy{c.Machine.(*register), record(2, "b"), bad}
				}
			}
			defer w.stopAll()
			w.serve()
			for w.led().slotNow() == 1 {
				if err := w.transfer(2); err != nil {
					t.Fatal(err)
				}
				wait(testElection)
			}
			old := w.procs[1]
			for _, r := range []string{record(1, "a"), record(2, "b"), record(1, "c")} {
				if err := w.led().propose(r, time.Second); err != nil {
					t.Fatalf("%q: %v", r, err)
				}
			}
			err := stopped(t, old)
			if newer && (!errors.Is(err, ErrNewerVersion) || !strings.Contains(err.Error(), "log format 2; this node reads up to 1")) || !newer && !errors.Is(err, bad) {
				t.Errorf("it stopped with %v", err)
			}
			c := old.consensus.Load()
			if _, err := c.fsm.Snapshot(); err == nil {
				t.Error("there is a snapshot without the record")
			}
			w.kill(1)
			if got := old.reg.all(); len(got) != 1 || got[0] != record(1, "a") {
				t.Errorf("it has applied %q", got)
			}
			if index, _ := c.stores.NewestSnapshot(); index != 0 {
				t.Errorf("it has kept a snapshot of entry %d", index)
			}
			reads = 2
			w.start(1)
			w.within(5*time.Second, "all ready again", w.allReady)
			w.within(time.Second, "it has all", func() bool { return len(w.procs[1].reg.all()) == 3 })
			w.check()
		})
	}
}

// choosy is a Machine that cannot read one record.
type choosy struct {
	*register
	not string
	err error
}

func (m *choosy) Apply(records [][]byte) error {
	for i, r := range records {
		if string(r) == m.not {
			return errors.Join(m.register.Apply(records[:i]), m.err)
		}
	}
	return m.register.Apply(records)
}

// TestASnapshotThatCannotBeRead: a node does not start from an older one instead, nor is it told to forget what it has.
func TestASnapshotThatCannotBeRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		inDir, reads := w.edit, uint8(2)
		w.edit = func(slot int, c *Config) {
			inDir(slot, c)
			c.Reads, c.Machine = reads, &versioned{register: c.Machine.(*register)}
		}
		defer w.stopAll()
		w.serve()
		for _, version := range []byte{1, 2} { // the second snapshot is a newer version's
			if err := w.led().propose(record(version, "a"), time.Second); err != nil {
				t.Fatal(err)
			}
			w.within(time.Second, "slot 1 has it", func() bool { return len(w.procs[1].reg.all()) == int(version) })
			if err := w.procs[1].consensus.Load().raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			wait(10 * time.Millisecond) // two of one moment have one name
		}
		w.kill(1)
		reads = 1
		if err := startError(t, w, 1); !errors.Is(err, ErrNewerVersion) || strings.Contains(err.Error(), "new member") {
			t.Errorf("it starts: %v", err)
		}
		reads = 2
		w.start(1)
		w.within(5*time.Second, "all ready again", w.allReady)
	})
}

// versioned writes its snapshots in the highest version that it was given.
type versioned struct {
	*register
	mu      sync.Mutex
	highest byte
}

func (m *versioned) Apply(records [][]byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range records {
		m.highest = max(m.highest, r[0])
	}
	return m.register.Apply(records)
}

func (m *versioned) Snapshot() func() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return ready(append([]byte{m.highest}, m.register.Snapshot()()...))
}

func (m *versioned) Restore(b []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.highest = b[0]
	return m.register.Restore(b[1:])
}

// TestTheFirstLeaderKnowsWhatAllRead: it writes the newest version of records from the first one on.
func TestTheFirstLeaderKnowsWhatAllRead(t *testing.T) {
	t.Parallel()
	for _, reads := range [][]uint8{{2, 2, 2}, {2, 0, 2}} {
		virtual(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.edit = func(slot int, c *Config) { c.Reads = reads[slot] }
			w.startAll()
			defer w.stopAll()
			w.form()
			w.within(3*time.Second, "a leader", func() bool { return w.leader() != nil })
			r := w.led().reg
			r.mu.Lock()
			defer r.mu.Unlock()
			first := r.roles[slices.IndexFunc(r.roles, func(r Role) bool { return r.Leading })]
			if want := max(slices.Min(reads), 1); first.Reads != want {
				t.Errorf("members that read %d: the first leader writes version %d, want %d", reads, first.Reads, want)
			}
		})
	}
}

// TestAnUpgradeOneByOne: the leader is told that it may write the newer version when the last member reads it, and that
// stays so when a member dies and another leads. Who comes with the old version then is not taken in.
func TestAnUpgradeOneByOne(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		reads := []uint8{0, 0, 0} // as a version says that does not know the question
		w.edit = func(slot int, c *Config) {
			c.Reads, c.Machine = reads[slot], &versioned{register: c.Machine.(*register)}
		}
		defer w.stopAll()
		w.serve()
		may := func(version uint8) func() bool {
			return func() bool { l := w.leader(); return l != nil && l.reg.now().Reads == version }
		}
		for slot := range w.procs {
			w.within(time.Second, "records of version 1", may(1))
			w.kill(slot)
			w.within(3*time.Second, "records of version 1, with a member dead", may(1))
			reads[slot] = 2
			w.start(slot)
			w.within(5*time.Second, "all ready again", w.allReady)
			w.within(2*time.Second, "the operator can see what is left to upgrade", func() bool {
				s := w.led().Status()
				return strings.Contains(s.String(), "older versions run in slot") == (slot < 2)
			})
		}
		w.within(2*time.Second, "records of version 2", may(2))
		if err := w.led().propose(record(2, "a"), time.Second); err != nil {
			t.Fatal(err)
		}
		dead := w.led().slotNow()
		w.kill(dead)
		w.within(3*time.Second, "another leads", func() bool { return w.leader() != nil })
		if !may(2)() {
			t.Errorf("after the leader's death: version %d", w.led().reg.now().Reads)
		}
		reads[dead] = 1
		w.start(dead)
		wait(3 * time.Second)
		if ok, why := w.procs[dead].Ready(); ok || !strings.Contains(why, "log format 2") {
			t.Errorf("a member of the old version: ready %v, %q", ok, why)
		}
		for _, m := range w.led().consensus.Load().table() {
			if m.Inc == w.procs[dead].inc {
				t.Error("it was taken in")
			}
		}
	})
}
