package raftglue

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"
)

var errHalfRestored = errors.New("the snapshot could not be read to its end")

// failsToRestore is a Machine whose state is gone once Restore has been called.
type failsToRestore struct {
	*register
	t    *testing.T
	gone atomic.Bool
}

func (m *failsToRestore) Restore([]byte) error {
	m.use("given another snapshot")
	m.gone.Store(true)
	wait(time.Minute) // many election timeouts
	return errHalfRestored
}

func (m *failsToRestore) Apply(records [][]byte) error {
	m.use("given records")
	return m.register.Apply(records)
}

func (m *failsToRestore) Snapshot() func() []byte {
	m.use("asked for a snapshot")
	return m.register.Snapshot()
}

func (m *failsToRestore) Role(r Role) {
	if r.Leading {
		m.use("told to lead")
	}
	m.register.Role(r)
}

func (m *failsToRestore) use(how string) {
	if m.gone.Load() {
		m.t.Errorf("a machine without its state was %s", how)
	}
}

func TestMachineIsNotUsedDuringOrAfterAFailedRestore(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		machines := make([]*failsToRestore, 3)
		w.edit = func(slot int, c *Config) {
			machines[slot] = &failsToRestore{register: c.Machine.(*register), t: t}
			c.Machine = machines[slot]
		}
		defer w.stopAll()
		w.serve()
		leader := w.led().slotNow()
		slot := (leader + 1) % 3
		member := w.procs[slot]
		w.sendSnapshot(slot, machines[slot].gone.Load)
		w.mustCommit(time.Second)
		w.kill(leader)

		takeSnapshot := member.consensus.Load().raft.Snapshot
		if takeSnapshot().Error() == nil {
			t.Error("a snapshot that was requested during the restore succeeded")
		}
		if err := <-member.Failed(); !errors.Is(err, errHalfRestored) {
			t.Errorf("the member failed with %v", err)
		}
		wait(10 * time.Second)
		if takeSnapshot().Error() == nil {
			t.Error("a snapshot succeeded after the failed restore")
		}
		if serving, _ := member.Serving(); serving {
			t.Error("the member serves after the failed restore")
		}
	})
}
