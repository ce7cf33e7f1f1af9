package operator

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

// A folder that may not be read is not called empty.
func TestAuditOfAFolderThatMayNotBeRead(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0)); err != nil { // the first was made for root alone
		t.Fatal(err)
	}
	asked := make(chan struct{})
	go func() { // ends with the command
		defer close(asked)
		runtime.LockOSThread() // and never unlocked: the thread ends with this goroutine
		if err := syscall.Setfsuid(65534); err != nil {
			t.Error(err)
		}
		console{}.must(t, "", "audit "+dir, exitBad, dir+": permission denied")
	}()
	<-asked
}
