package store

import (
	"os"

	"golang.org/x/sys/unix"
)

// A claim is a read lock on one byte of a directory, held by an open file description. Unlike with flock,
// looking for it takes no lock, and it does not conflict with a script that runs flock(1) on the directory.

// claim marks the byte at offset as in use until dir is closed.
func claim(dir *os.File, offset int64) {
	// On a file system without such locks, the lock file remains the only protection.
	_ = unix.FcntlFlock(dir.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: offset, Len: 1})
}

// hasOtherClaim reports whether the byte at offset is known to have a claim that dir does not hold.
func hasOtherClaim(dir *os.File, offset int64) bool {
	conflict := unix.Flock_t{Type: unix.F_WRLCK, Start: offset, Len: 1}
	err := unix.FcntlFlock(dir.Fd(), unix.F_OFD_GETLK, &conflict)
	return err == nil && conflict.Type != unix.F_UNLCK
}

// isRemovable reports whether the entry at path is missing, or is known not to be a mount point.
func isRemovable(path string) bool {
	var info unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, 0, &info)
	if err != nil {
		return os.IsNotExist(err)
	}
	isKnown := info.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0
	return isKnown && info.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0
}
