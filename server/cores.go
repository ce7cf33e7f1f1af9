package server

import (
	"runtime"
	"sync"

	"go.uber.org/automaxprocs/maxprocs"
)

// coresAtStart is what Go has chosen, before Start raises it. For a quota of CPU time, Go never chooses fewer than two.
var coresAtStart = runtime.GOMAXPROCS(0)

// hasCoreToPoll reports whether the process may use more than one core. On a single core, a poll delays the client that it
// waits for. Under a quota, it uses up the period's CPU time, and the kernel then stops the whole server.
//
// The first call must not run beside a change of GOMAXPROCS.
var hasCoreToPoll = sync.OnceValue(func() bool {
	cores := float64(coresAtStart)
	noteQuota := func(quota float64) int {
		cores = min(cores, quota)
		return runtime.GOMAXPROCS(0) // the library sets this, so nothing changes
	}
	_, _ = maxprocs.Set(maxprocs.RoundQuotaFunc(noteQuota)) // an unreadable quota counts as none
	return cores > 1
})
