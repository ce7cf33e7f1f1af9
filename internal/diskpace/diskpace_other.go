//go:build !linux

package diskpace

import "os"

// Only Linux can start a writeback without a sync, and tell whether a file is open elsewhere.
func startWriteback(string)       {}
func unsharedSize(*os.File) int64 { return 0 }
