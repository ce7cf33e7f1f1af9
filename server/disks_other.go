//go:build !linux

package server

import "syscall"

// blockBytes is the unit of the block counts.
func blockBytes(fs *syscall.Statfs_t) uint64 { return uint64(fs.Bsize) }
