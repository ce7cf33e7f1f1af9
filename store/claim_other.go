//go:build !linux

package store

import "os"

// Only Linux claims a directory. Other systems rely on the lock file and the lock on the log.

func claim(*os.File) {}

func hasOtherClaim(*os.File) bool { return false }
