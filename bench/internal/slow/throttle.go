package slow

import (
	"sync"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/internal/pause"
)

// A throttled member runs for cpuQuota in each cpuPeriod, which is the period of Linux's CPU limits.
const (
	cpuPeriod = 100 * time.Millisecond
	cpuQuota  = 20 * time.Millisecond
)

// throttle stops and continues the members until end is called, as the kernel does with a container that uses up its quota. A real
// quota would hardly affect a lightly loaded member. The members' periods are staggered, as on separate machines.
func throttle(c Cluster, members int) (end func()) {
	stop := make(chan struct{})
	wait := func(until time.Time) bool { return pause.For(time.Until(until), stop) }
	began := time.Now()
	var throttling sync.WaitGroup
	for member := range members {
		throttling.Go(func() { // end ends it
			period := began.Add(cpuPeriod * time.Duration(member) / time.Duration(members))
			// The quota counts from the signal, so a busy machine does not shorten it.
			for wait(time.Now().Add(cpuQuota)) {
				c.Signal(member, syscall.SIGSTOP)
				for !period.After(time.Now()) {
					period = period.Add(cpuPeriod)
				}
				wait(period)
				c.Signal(member, syscall.SIGCONT)
			}
		})
	}
	return func() {
		close(stop)
		throttling.Wait()
	}
}
