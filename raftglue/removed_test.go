package raftglue

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/store"
)

func TestRemovalIsRecordedForBackups(t *testing.T) {
	t.Parallel()
	dir, gone := t.TempDir(), 0
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		gone = (w.led().slotNow() + 1) % 3
		if no := w.remove(gone); no != "" {
			t.Fatalf("remove: %s", no)
		}
		w.within(time.Minute, "it knows", func() bool { return w.procs[gone].Status().Role == "removed" })
	})
	for slot := range 3 {
		source, err := store.OpenSource(filepath.Join(dir, fmt.Sprint(slot)))
		if err != nil {
			t.Fatal(err)
		}
		if source.Removed() != (slot == gone) {
			t.Errorf("after the removal of slot %d, slot %d says %v", gone, slot, source.Removed())
		}
		_ = source.Close()
	}
}

// A member whose log has its own removal asks to join when it restarts.
func TestAMemberThatRetakesItsSlotIsNoLongerRemoved(t *testing.T) {
	t.Parallel()
	dir, gone := t.TempDir(), 0
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		gone = (w.led().slotNow() + 1) % 3
		if no := w.remove(gone); no != "" {
			t.Fatalf("remove: %s", no)
		}
		w.within(time.Minute, "it knows", func() bool { return w.procs[gone].Status().Role == "removed" })
		w.kill(gone)
		w.start(gone)
		w.within(time.Minute, "it is ready", func() bool { return w.ready(gone) })
	})
	source, err := store.OpenSource(filepath.Join(dir, fmt.Sprint(gone)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = source.Close() }()
	if source.Removed() {
		t.Error("a backup of this current member would get a warning")
	}
}
