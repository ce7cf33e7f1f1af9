package raftglue

import (
	"testing"
	"time"
)

func TestCutOffMemberIsReadyButNotCurrent(t *testing.T) {
	t.Parallel()
	for afterLeader := range 2 {
		inEmptyWorld(t, nil, func(w *world) {
			w.form()
			w.within(10*time.Second, "all ready", w.allReady)
			slot := (w.led().slotNow() + afterLeader) % len(w.procs)
			member := w.procs[slot]
			w.mustCommit(time.Second)
			committed := w.led().Status().CommitIndex
			if err := member.AwaitCurrent(); err != nil || member.Status().AppliedIndex < committed {
				w.t.Fatalf("got %v and entry %d, want %d", err, member.Status().AppliedIndex, committed)
			}

			for other := range w.procs {
				w.net.Cut(hostOf(slot), hostOf(other))
				w.net.Cut(hostOf(other), hostOf(slot))
			}
			if !w.ready(slot) || member.AwaitCurrent() == nil {
				w.t.Errorf("the member %d after the leader has noticed the cut at once, or counts as current", afterLeader)
			}
		})
	}
}
