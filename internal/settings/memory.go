package settings

import (
	"errors"
	"log/slog"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Sources of a memoryLimit.
const (
	cgroupMemory  = "cgroup" // the process's own group, or one above it
	machineMemory = "machine"
	unknownMemory = "unknown"
)

// memoryLimit is the most memory that this process can have.
type memoryLimit struct {
	bytes     uint64
	source    string
	cgroupErr error // why a cgroup's limit may have been missed
}

func findMemoryLimit() memoryLimit {
	return lowerMemoryLimit(memlimit.FromCgroup, memlimit.FromSystem)
}

func lowerMemoryLimit(cgroup, machine memlimit.Provider) memoryLimit {
	limit := memoryLimit{source: unknownMemory}
	if bytes, err := machine(); err == nil {
		limit = memoryLimit{bytes: bytes, source: machineMemory}
	}
	bytes, err := cgroup()
	switch {
	case errors.Is(err, memlimit.ErrNoLimit), errors.Is(err, memlimit.ErrNoCgroup), errors.Is(err, memlimit.ErrCgroupsNotSupported):
	case err != nil:
		limit.cgroupErr = err
	case limit.source == unknownMemory, bytes < limit.bytes:
		limit = memoryLimit{bytes: bytes, source: cgroupMemory}
	}
	return limit
}

// LogMemoryLimit logs, at level info, the memory limit of this process, its source, and the
// MAX_RESUMABLE_WAITERS in effect.
func (s *Settings) LogMemoryLimit(log *slog.Logger) {
	limit := findMemoryLimit()
	attrs := []any{"mib", limit.bytes >> 20, "from", limit.source}
	if s.MaxResumableWaiters > 0 {
		attrs = append(attrs, "max_resumable_waiters", s.MaxResumableWaiters)
	}
	if limit.cgroupErr != nil {
		attrs = append(attrs, "cgroup_unreadable", limit.cgroupErr.Error())
	}
	log.Info("memory limit", attrs...)
}
