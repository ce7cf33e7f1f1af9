package durable

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

func TestEachNewDirectoryIsOnDisk(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		t.Chdir(disk.Root)
		for _, path := range []string{"a", "b/c/d/", filepath.Join(disk.Root, "b", "e")} {
			disk.Step(path, func() error { return MakeDir(path, 0o700) })
		}
	})
}

func TestOnlyARealFailureOfTheSyncIsAnError(t *testing.T) {
	for errno, want := range map[syscall.Errno]error{syscall.EIO: syscall.EIO, syscall.EINVAL: nil, syscall.ENOTSUP: nil} {
		path := filepath.Join(t.TempDir(), "new")
		err := ondisk.Intercept(t, func() error { return MakeDir(path, 0o700) }, func(string) syscall.Errno { return errno })
		if !errors.Is(err, want) {
			t.Errorf("after %v: got %v, want %v", errno, err, want)
		}
	}
}

func TestADirectoryNeedNotBeReadable(t *testing.T) {
	parent := t.TempDir()
	err := errors.Join(os.Chmod(parent, 0o300), MakeDir(filepath.Join(parent, "new"), 0o700), os.Chmod(parent, 0o700))
	if err != nil {
		t.Error(err)
	}
}
