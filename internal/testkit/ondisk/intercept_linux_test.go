package ondisk

import (
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// The runtime preempts a goroutine with SIGURG, and the kernel then restarts a sync that it holds.
func TestEachSyncIsInterceptedOnceAmidSignals(t *testing.T) {
	const syncs = 20_000
	dir, err := unix.Open(t.TempDir(), unix.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(dir) }()

	step := func() error {
		thread := unix.Gettid()
		var done atomic.Bool
		var signaler sync.WaitGroup
		defer signaler.Wait()
		defer done.Store(true)
		signaler.Go(func() { // ends with the step
			for !done.Load() {
				_ = unix.Tgkill(unix.Getpid(), thread, unix.SIGURG)
			}
		})
		for range syncs {
			_ = unix.Fsync(dir)
		}
		return nil
	}
	seen := 0
	err = Intercept(t, step, func(string) syscall.Errno {
		seen++
		return syscall.EIO
	})
	if err != nil || seen != syncs {
		t.Errorf("intercepted %d of %d syncs: %v", seen, syncs, err)
	}
}
