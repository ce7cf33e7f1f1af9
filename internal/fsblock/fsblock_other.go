//go:build !linux

package fsblock

import "syscall"

// Bytes is the unit of the block counts.
func Bytes(fs *syscall.Statfs_t) uint64 { return uint64(fs.Bsize) }

// IsSelfContained reports whether the file system is known to share its free blocks with no other.
func IsSelfContained(*syscall.Statfs_t) bool { return false }
