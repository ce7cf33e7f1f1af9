package settings

import "github.com/KimMachineGun/automemlimit/memlimit"

const (
	maxResumableWaitersCap  = 1 << 24
	defaultResumableWaiters = 2_000_000
	leastResumableWaiters   = 16384 // the default is never lowered further

	// A waiter takes about 170 bytes of heap, and the garbage collector lets the heap grow to twice what is live.
	bytesPerWaiter = 400
	bytesReserved  = 64 << 20 // for everything else
)

// resumableWaiters fills in the default of MAX_RESUMABLE_WAITERS. It stays 0 if the operator has limited waiters by the other settings.
func (c *checker) resumableWaiters() error {
	_, perKey := c.src.values["MAX_WAITERS"]
	_, total := c.src.values["MAX_TOTAL_WAITERS"]
	if c.s.MaxResumableWaiters == 0 && !perKey && !total {
		c.s.MaxResumableWaiters = waitersThatFit(memlimit.FromCgroup, memlimit.FromSystem)
	}
	return nil
}

// waitersThatFit lowers the default to fit each memory limit that is known.
func waitersThatFit(limits ...memlimit.Provider) int {
	waiters := uint64(defaultResumableWaiters)
	for _, limit := range limits {
		if bytes, err := limit(); err == nil {
			waiters = min(waiters, (bytes-min(bytes, bytesReserved))/bytesPerWaiter)
		}
	}
	return max(int(waiters), leastResumableWaiters)
}
