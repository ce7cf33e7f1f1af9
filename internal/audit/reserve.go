package audit

import (
	"errors"
	"fmt"
	"math"
	"syscall"

	"github.com/ticketing-go/ticketing/internal/fsblock"
)

// sharedWithinBytes allows for writes between two readings of a pool's free space.
const sharedWithinBytes = 1 << 20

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
	own, ownKnown := measure(l.dir)
	data, dataKnown := measure(r.dir)
	if !ownKnown || !dataKnown || !own.sharesSpace(data) || !r.isReached(own, bytes) || !r.isReached(data, bytes) {
		return nil
	}
	return fmt.Errorf("the rest of the disk is kept for %s: delete old audit files, and set AUDIT_DAYS or AUDIT_MAX_MIB", r.dir)
}

// isReached reports whether writing so many bytes to v would leave less than the reserve.
func (r *reserve) isReached(v volume, bytes int) bool {
	return v.freeBytes < min(float64(r.bytes), v.sizeBytes/2)+float64(bytes)
}

// volume is the file system of a directory.
type volume struct {
	device               uint64
	selfContained        bool
	freeBytes, sizeBytes float64
}

func measure(dir string) (v volume, known bool) {
	var status syscall.Stat_t
	var disk syscall.Statfs_t
	err := errors.Join(syscall.Stat(dir, &status), syscall.Statfs(dir, &disk))
	if err != nil || disk.Blocks == 0 {
		return volume{}, false
	}
	blockBytes := float64(fsblock.Bytes(&disk))
	return volume{
		device:        uint64(status.Dev), //nolint:unconvert // its type differs by system
		selfContained: fsblock.IsSelfContained(&disk),
		freeBytes:     float64(disk.Bavail) * blockBytes,
		sizeBytes:     float64(disk.Blocks) * blockBytes,
	}, true
}

// sharesSpace reports whether a write to v takes space from other. The volumes of one pool, as on
// Btrfs or ZFS, have different device numbers, but report the same free space.
func (v volume) sharesSpace(other volume) bool {
	switch {
	case v.device == other.device:
		return true
	case v.selfContained && other.selfContained:
		return false
	}
	return math.Abs(v.freeBytes-other.freeBytes) <= sharedWithinBytes
}
