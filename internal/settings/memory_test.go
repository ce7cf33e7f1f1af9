package settings

import (
	"os"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestTheLowerMemoryLimitCounts(t *testing.T) {
	failing := func(err error) memlimit.Provider {
		return func() (uint64, error) { return 0, err }
	}
	none, low, high := failing(memlimit.ErrNoLimit), memlimit.Limit(1), memlimit.Limit(2)
	for name, c := range map[string]struct {
		cgroup, machine memlimit.Provider
		want            memoryLimit
	}{
		"small cgroup":      {low, high, memoryLimit{1, "cgroup", nil}},
		"small machine":     {high, low, memoryLimit{1, "machine", nil}},
		"unlimited cgroup":  {none, high, memoryLimit{2, "machine", nil}},
		"no cgroups":        {failing(memlimit.ErrCgroupsNotSupported), high, memoryLimit{2, "machine", nil}},
		"unreadable cgroup": {failing(os.ErrPermission), high, memoryLimit{2, "machine", os.ErrPermission}},
		"unknown machine":   {high, none, memoryLimit{2, "cgroup", nil}},
		"nothing known":     {none, none, memoryLimit{0, "unknown", nil}},
	} {
		if got := lowerMemoryLimit(c.cgroup, c.machine); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
