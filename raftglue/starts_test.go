package raftglue

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestIsolatedRestartsDoNotDisguiseABackup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		restartInIsolation := func() {
			w.stopAll()
			for range 4 {
				w.start(1)
				wait(time.Second)
				w.kill(1)
			}
			w.start(0)
			w.start(2)
		}
		own, backup := filepath.Join(dir, "1"), filepath.Join(dir, "backup")
		restartInIsolation()
		copyDir(t, own, backup)
		w.start(1)
		w.within(5*time.Second, "the current directory is accepted", w.allReady)
		w.mustCommit(time.Second)
		w.kill(1)
		if err := os.RemoveAll(own); err != nil {
			t.Fatal(err)
		}
		copyDir(t, backup, own)
		restartInIsolation()
		w.refuses(1)
	})
}
