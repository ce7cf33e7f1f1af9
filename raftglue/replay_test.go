package raftglue

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

const (
	recordsBeforeRestart = 21
	recordsBeforePause   = 4
)

// pausedReplay is a register that applies only its first records until resume is closed.
type pausedReplay struct {
	*register
	resume <-chan struct{}
}

func (p pausedReplay) Apply(records [][]byte) error {
	for _, record := range records {
		if len(p.all()) == recordsBeforePause {
			<-p.resume
		}
		if err := p.register.Apply([][]byte{record}); err != nil {
			return err
		}
	}
	return nil
}

// servedWorld is a durable cluster whose members have all applied recordsBeforeRestart records.
func servedWorld(t *testing.T, dir string) *world {
	w := durableWorld(t, dir)
	w.serve()
	for range recordsBeforeRestart {
		w.mustCommit(time.Second)
	}
	wait(time.Second)
	return w
}

// restartPaused restarts these members, whose replay then stops until resume is called.
func (w *world) restartPaused(slots ...int) (resume func()) {
	resumed := make(chan struct{})
	durable := w.edit
	w.edit = func(slot int, c *Config) {
		durable(slot, c)
		c.Machine = pausedReplay{c.Machine.(*register), resumed}
	}
	for _, slot := range slots {
		w.kill(slot)
	}
	for _, slot := range slots {
		w.start(slot)
	}
	return sync.OnceFunc(func() { close(resumed) })
}

// listMembers does what `ticketing members` does.
func (w *world) listMembers() peers.Status {
	w.t.Helper()
	operator := peers.Admin{Peer: hostOf(0) + ":6225", Token: peerToken, Network: w.net.Host("operator")}
	s, err := operator.Members()
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

func TestReplayShowsNoLowTokenAndNoChangeOfMembers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := servedWorld(t, dir)
		defer w.stopAll()
		resume := w.restartPaused(0, 1, 2)
		defer resume()

		for range 100 { // through the election, and far beyond it
			s := w.listMembers()
			if s.HighestToken < recordsBeforeRestart || s.ChangePending || s.Ready {
				t.Fatalf("token %d, change pending %v:\n%s", s.HighestToken, s.ChangePending, s.String())
			}
			wait(testElection / 4)
		}
		if s := w.listMembers(); s.Role != "leader" || strings.Contains(s.String(), "highest token issued") {
			t.Errorf("a %s lists:\n%s", s.Role, s.String())
		}
		for slot, p := range w.procs {
			s := p.Status()
			if !s.Replaying || s.ChangePending || s.Reason != peers.ReasonReplaying || s.AppliedIndex >= s.CommitIndex {
				t.Errorf("slot %d: %+v", slot, s.Status)
			}
		}

		resume()
		w.within(5*time.Second, "all ready", w.allReady)
		want := fmt.Sprintf("highest token issued: %d\n", recordsBeforeRestart)
		if s := w.listMembers(); s.Replaying || !strings.HasSuffix(s.String(), want) {
			t.Errorf("after the replay:\n%s", s.String())
		}
	})
}

func TestFollowerIsNotReadyWhileItReplays(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := servedWorld(t, dir)
		defer w.stopAll()
		slot := (w.led().slotNow() + 1) % 3
		resume := w.restartPaused(slot)
		defer resume()
		wait(5 * time.Second)
		w.procs[slot].wantChecks(t, true, false, false)
		resume()
		w.within(time.Second, "all ready", w.allReady)
	})
}

// The leader waits for the absent member for a while. Nobody has changed the members.
func TestRestartWithoutAMemberShowsNoChange(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := servedWorld(t, dir)
		defer w.stopAll()
		w.isolate(2)
		w.restartPaused(0, 1)()
		w.within(time.Minute, "two are ready", func() bool {
			for slot := range 2 {
				if s := w.procs[slot].Status(); s.ChangePending || s.Reason == peers.ReasonChangePending {
					t.Fatalf("slot %d: %+v", slot, s.Status)
				}
			}
			return w.ready(0) && w.ready(1)
		})
	})
}

// A deposed leader's last entries never commit, so its replay must end without them.
func TestReplayEndsWithATruncatedLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := servedWorld(t, dir)
		defer w.stopAll()
		deposed := w.led()
		slot := deposed.slotNow()
		w.isolate(slot)
		for range 20 {
			deposed.Propose([]byte("uncommitted"), func() {})
			wait(time.Millisecond)
		}
		// A leader writes only the entries that it has sent, and this one gets no further than its first request.
		if err := deposed.consensus.Load().own.syncAll(); err != nil {
			t.Fatal(err)
		}
		wait(5 * time.Second)
		w.restartPaused(slot)()
		end := w.procs[slot].Status().LastIndex
		w.net.HealAll()
		w.within(time.Minute, "all ready", w.allReady)
		if s := w.procs[slot].Status(); s.Replaying || s.LastIndex >= end {
			t.Errorf("replaying %v; the log ended at %d, and now at %d", s.Replaying, end, s.LastIndex)
		}
	})
}

// Raft remembers the end of a log that a snapshot has replaced, until the next entry comes.
func TestReplayEndsWithASnapshotInAnIdleCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := servedWorld(t, dir)
		defer w.stopAll()
		slot := w.depose()
		w.kill(slot)
		w.net.HealAll()
		w.start(slot)
		w.awaitCatchUp(slot)
		w.within(time.Minute, "all ready", w.allReady)
	})
}
