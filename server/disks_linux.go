package server

import "syscall"

// blockBytes is the unit of the block counts. Bsize is only the preferred size of a transfer, and larger on some network file systems.
func blockBytes(fs *syscall.Statfs_t) uint64 { return uint64(fs.Frsize) }
