package raftglue

import (
	"bytes"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// padded is a streaming Machine whose snapshots start with padding bytes.
type padded struct {
	*register
	padding int64
	open    *atomic.Int32 // captures that have not been released
}

func (m padded) CaptureSnapshot() (write func(io.Writer) error, release func()) {
	m.open.Add(1)
	state := m.Snapshot()()
	return func(w io.Writer) error {
		_, err := io.Copy(w, io.MultiReader(io.LimitReader(zeros{}, m.padding), bytes.NewReader(state)))
		return err
	}, func() { m.open.Add(-1) }
}

func (m padded) RestoreSnapshot(r io.Reader) error {
	if _, err := io.CopyN(io.Discard, r, m.padding); err != nil {
		return err
	}
	return buffered{m.register}.RestoreSnapshot(r)
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestReplacedMemberInstallsAStreamedSnapshot(t *testing.T) {
	t.Parallel()
	size := int64(100 << 20)
	if !slow.Enabled() {
		size = 4 << 20
	}
	virtual(t, func(t *testing.T) {
		var open atomic.Int32
		w := newWorld(t, 3)
		w.edit = func(_ int, c *Config) { c.Machine = padded{c.Machine.(*register), size, &open} }
		defer w.stopAll()
		w.serve()
		leader := w.led()
		slot := (leader.slotNow() + 1) % 3
		w.kill(slot)
		w.mustCommit(time.Second)
		wait(time.Second)
		w.compactAll()
		replaced := w.start(slot)
		w.within(time.Minute, "it has caught up", func() bool { return w.commit(time.Second) && w.allReady() })
		w.check()
		for _, p := range []*process{leader, replaced} {
			if got := p.consensus.Load().fsm.snapshotBytes.Load(); got <= size {
				t.Errorf("slot %d sizes its log for a snapshot of %d bytes, want above %d", p.slotNow(), got, size)
			}
		}
		if !leader.consensus.Load().trans.catchingUp() {
			t.Error("the leader does not keep its log for the new member")
		}
		if open.Load() != 0 {
			t.Errorf("%d captures were not released", open.Load())
		}
	})
}

func TestLogBudgetGrowsWithTheSnapshot(t *testing.T) {
	for _, c := range []struct {
		snapshot          int // MiB, like the results
		catchingUp        bool
		trigger, trailing int
	}{{0, false, 32, 16}, {10, false, 32, 16}, {100, false, 75, 25}, {100, true, 175, 25}} {
		if trigger, trailing := logBudget(c.snapshot<<20, c.catchingUp); trigger != c.trigger<<20 || trailing != c.trailing<<20 {
			t.Errorf("%+v: got %d and %d MiB", c, trigger>>20, trailing>>20)
		}
	}
}
