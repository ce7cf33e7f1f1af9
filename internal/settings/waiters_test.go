package settings

import (
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestResumableWaitersFitTheMemory(t *testing.T) {
	if got := waitersThatFit(memoryLimit{source: unknownMemory}); got != 2_000_000 {
		t.Errorf("without a limit: got %d waiters", got)
	}
	for mib, want := range map[uint64]int{32: 16384, 256: 503_316, 512: 1_174_405, 1024: 2_000_000} {
		if got := waitersThatFit(lowerMemoryLimit(memlimit.Limit(mib<<20), memlimit.Limit(1<<40))); got != want {
			t.Errorf("%d MiB: got %d waiters, want %d", mib, got, want)
		}
	}
}

func TestExplicitWaiterLimitsApplyToResumableAcquires(t *testing.T) {
	for environ, want := range map[string]int{
		"":                      waitersThatFit(findMemoryLimit()),
		"MAX_WAITERS=2048":      0,
		"MAX_TOTAL_WAITERS=100": 0,
		"MAX_WAITERS=5 MAX_RESUMABLE_WAITERS=16000000": 16_000_000,
	} {
		if s, _, err := Load(nil, strings.Fields(environ)); err != nil || s.MaxResumableWaiters != want {
			t.Errorf("%q: got %d, %v, want %d", environ, s.MaxResumableWaiters, err, want)
		}
	}
}
