package store

import (
	"os"

	"golang.org/x/sys/unix"
)

// A claim is a read lock on the open file description of a directory. Unlike with flock, looking for
// it takes no lock, and it does not conflict with a script that runs flock(1) on the directory.

// claim marks dir as in use until it is closed.
func claim(dir *os.File) {
	// On a file system without such locks, the lock file remains the only protection.
	_ = unix.FcntlFlock(dir.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK})
}

// hasOtherClaim reports whether the directory is known to have a claim that dir does not hold.
func hasOtherClaim(dir *os.File) bool {
	conflict := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(dir.Fd(), unix.F_OFD_GETLK, &conflict)
	return err == nil && conflict.Type != unix.F_UNLCK
}
