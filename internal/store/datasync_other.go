//go:build !linux

package store

import (
	"os"

	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// systemFiles returns the operating system's files.
func systemFiles() types.VFS { return diskfiles.New() }

// dropCache does nothing on this system.
func dropCache(string) {}

// endOfData returns size, because this system is not asked for holes.
func endOfData(_ *os.File, size int64) int64 { return size }
