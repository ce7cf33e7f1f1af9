package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// dirLock keeps other processes out of a data directory.
type dirLock struct {
	// file is the locked lock file, which every release respects.
	file *os.File
	// dir is the directory itself. Its claim lasts even if every file in it is deleted.
	dir *os.File
}

// lockDir creates a data directory if necessary, and locks it. The error is ErrDirInUse if another
// process is there.
func lockDir(path string) (*dirLock, error) {
	if err := checkNotBackup(path); err != nil {
		return nil, err
	}
	if err := makeDir(path); err != nil {
		return nil, cannotWrite(path, err)
	}
	if err := checkUnclaimed(path); err != nil {
		return nil, err
	}
	if err := checkLogUnlocked(path); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(path, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, &DirError{path, err}
	}
	if err := lockFile(file); err != nil {
		_ = file.Close()
		return nil, dirInUse(path)
	}
	// The claim follows the lock file, or two simultaneous starts could refuse each other.
	dir, err := claimDir(path)
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	return &dirLock{file: file, dir: dir}, nil
}

// claimDir opens a directory and claims it. Claims do not exclude each other, so it then looks for
// another: a node may have started, and lost its lock file, since any earlier look.
func claimDir(path string) (*os.File, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, &DirError{path, err}
	}
	claim(dir)
	if hasOtherClaim(dir) {
		_ = dir.Close()
		return nil, dirInUse(path)
	}
	return dir, nil
}

// Close lets another process into the directory.
func (l *dirLock) Close() error { return errors.Join(l.dir.Close(), l.file.Close()) }

// checkUnclaimed returns ErrDirInUse if a process has claimed the directory.
func checkUnclaimed(path string) error {
	if isClaimed(path) {
		return dirInUse(path)
	}
	return nil
}

// isClaimed reports whether the directory at path is known to have a claim.
func isClaimed(path string) bool {
	dir, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = dir.Close() }()
	return hasOtherClaim(dir)
}

func dirInUse(path string) error { return fmt.Errorf("DATA_DIR %s: %w", path, ErrDirInUse) }
