package audit

import (
	"fmt"
	"syscall"

	"github.com/ticketing-go/ticketing/internal/fsblock"
)

// reserve is the space that a Log leaves for a node's data directory.
type reserve struct {
	dir   string
	bytes uint64
}

// KeepFree makes l record a gap instead of taking the last bytes of a disk that it shares with dir. On a small disk, it
// leaves half. It is safe for concurrent use.
func (l *Log) KeepFree(dir string, bytes uint64) { l.reserve.Store(&reserve{dir, bytes}) }

// checkReserve fails if a write of so many bytes would reach into the reserve.
func (l *Log) checkReserve(bytes int) error {
	r := l.reserve.Load()
	if r == nil {
		return nil
	}
	// Volumes with different device numbers can share their space, so the two count as sharing it whenever both are short.
	if !r.isReached(l.dir, bytes) || !r.isReached(r.dir, bytes) {
		return nil
	}
	return fmt.Errorf("the rest of the disk is kept for %s: delete old audit files, and set AUDIT_DAYS or AUDIT_MAX_MIB", r.dir)
}

// isReached reports whether writing so many bytes to the disk of dir is known to leave less than the reserve.
func (r *reserve) isReached(dir string, bytes int) bool {
	var disk syscall.Statfs_t
	err := syscall.Statfs(dir, &disk)
	if err != nil || disk.Blocks == 0 {
		return false
	}
	blockBytes := float64(fsblock.Bytes(&disk))
	kept := min(float64(r.bytes), float64(disk.Blocks)*blockBytes/2)
	return float64(disk.Bavail)*blockBytes < kept+float64(bytes)
}
