// Package fsblock tells the size of a file system's blocks.
package fsblock

import "syscall"

// Bytes is the unit of the block counts. Bsize is only the preferred size of a transfer, and larger on some network file systems.
func Bytes(fs *syscall.Statfs_t) uint64 { return uint64(fs.Frsize) }
