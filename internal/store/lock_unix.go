//go:build unix

package store

import (
	"os"

	"golang.org/x/sys/unix"
)

// flock is a variable so that tests can make it fail.
var flock = unix.Flock

// lockFile locks f for the life of its descriptor, or fails at once if another process has it.
func lockFile(f *os.File) error { return flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }
