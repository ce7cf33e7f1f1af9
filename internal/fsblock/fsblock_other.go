//go:build !linux

package fsblock

import "syscall"

// Bytes is the unit of the block counts.
func Bytes(fs *syscall.Statfs_t) uint64 { return uint64(fs.Bsize) }
