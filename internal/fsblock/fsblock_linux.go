// Package fsblock tells the size of a file system's blocks, and whether they are its own.
package fsblock

import "syscall"

// Bytes is the unit of the block counts. Bsize is only the preferred size of a transfer, and larger on some network file systems.
func Bytes(fs *syscall.Statfs_t) uint64 { return uint64(fs.Frsize) }

// The types of statfs(2) whose volumes never share a pool of blocks.
const (
	ext4Magic  = 0xef53 // also ext2 and ext3
	xfsMagic   = 0x58465342
	tmpfsMagic = 0x01021994
)

// IsSelfContained reports whether the file system is known to share its free blocks with no other of these types.
func IsSelfContained(fs *syscall.Statfs_t) bool {
	return fs.Type == ext4Magic || fs.Type == xfsMagic || fs.Type == tmpfsMagic
}
