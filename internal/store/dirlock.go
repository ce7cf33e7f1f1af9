package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// dirLock keeps other processes out of a data directory.
type dirLock struct {
	// file is the locked lock file, which every release respects.
	file *os.File
	// dir is the directory itself. Its claim lasts even if every file in it is deleted.
	dir *os.File
	// above has the claim on the directory's path.
	above ancestors
}

// lockDir creates a data directory if necessary, and locks it. The error is ErrDirInUse if another
// process is there.
func lockDir(path string) (*dirLock, error) {
	if err := checkNotBackup(path); err != nil {
		return nil, err
	}
	if err := checkUnclaimed(path); err != nil {
		return nil, err
	}
	if err := makeDir(path); err != nil {
		return nil, cannotWrite(path, err)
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
		return nil, cannotLock(path, lockName, err)
	}
	// The claim follows the lock file, or two simultaneous starts could refuse each other.
	lock, err := claimDir(path)
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	lock.file = file
	return lock, nil
}

// claimDir claims a directory and its path, and returns a lock without a file. Claims do not exclude each
// other, so it then looks for another: a node may have started, and lost its lock file, since any earlier look.
func claimDir(path string) (*dirLock, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, &DirError{path, err}
	}
	above := openAncestors(path)
	claim(dir, ownOffset)
	above.claim()
	if hasOtherClaim(dir, ownOffset) || above.haveOtherClaim() {
		above.close()
		_ = dir.Close()
		return nil, dirInUse(path)
	}
	return &dirLock{dir: dir, above: above}, nil
}

// Close lets another process into the directory.
func (l *dirLock) Close() error {
	l.above.close()
	return errors.Join(l.dir.Close(), l.file.Close())
}

// checkUnclaimed returns ErrDirInUse if a process has claimed the directory or its path.
func checkUnclaimed(path string) error {
	if isClaimed(path) {
		return dirInUse(path)
	}
	above := openAncestors(path)
	defer above.close()
	if above.haveOtherClaim() {
		return fmt.Errorf("%w, whose directory may have been removed or replaced: stop it first", dirInUse(path))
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
	return hasOtherClaim(dir, ownOffset)
}

func dirInUse(path string) error { return fmt.Errorf("DATA_DIR %s: %w", path, ErrDirInUse) }

// cannotLock explains why flock has failed for the named file of the directory at path.
func cannotLock(path, name string, err error) error {
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return dirInUse(path)
	}
	return fmt.Errorf("DATA_DIR %s: cannot lock %s: %w; the file system must support flock", path, name, err)
}
