//go:build !linux

package store

import "os"

// Only Linux claims a directory. Other systems rely on the lock file and the lock on the log.

func claim(*os.File, int64) {}

func hasOtherClaim(*os.File, int64) bool { return false }

func isRemovable(string) bool { return false }
