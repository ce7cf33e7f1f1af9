package ondisk

import (
	"syscall"
	"testing"
)

// FailEachSync runs a step once for each of its syncs, with EIO as that sync's result, and fails the
// test if the step succeeds nevertheless. prepare returns a fresh step for each run. The limits of
// [Intercept] apply.
func FailEachSync(t *testing.T, prepare func() (step func() error)) {
	t.Helper()
	for failing := 1; ; failing++ {
		syncs, failed := 0, ""
		err := Intercept(t, prepare(), func(path string) syscall.Errno {
			syncs++
			if syncs != failing {
				return 0
			}
			failed = path
			return syscall.EIO
		})
		if syncs < failing {
			if err != nil || syncs == 0 {
				t.Errorf("without a failure, the step made %d syncs and returned %v", syncs, err)
			}
			return
		}
		if err == nil {
			t.Errorf("the step succeeded although its sync %d, of %s, failed", failing, failed)
		}
	}
}
