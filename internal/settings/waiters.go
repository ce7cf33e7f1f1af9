package settings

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
		c.s.MaxResumableWaiters = waitersThatFit(findMemoryLimit())
	}
	return nil
}

// waitersThatFit lowers the default to fit the memory limit, if that is known.
func waitersThatFit(limit memoryLimit) int {
	if limit.source == unknownMemory {
		return defaultResumableWaiters
	}
	room := limit.bytes - min(limit.bytes, bytesReserved)
	waiters := min(room/bytesPerWaiter, defaultResumableWaiters)
	return max(int(waiters), leastResumableWaiters)
}
