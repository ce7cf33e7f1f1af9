package rehearse

import (
	"fmt"
	"math"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// The default and the highest value of MAX_RESUMABLE_WAITERS.
const (
	defaultWaiters = 2_000_000
	mostWaiters    = 1 << 24
)

// Peak memory, with room for the garbage collector.
const (
	bytesPerWaiter = 400 // in the leader
	bytesPerBuyer  = 300 // in the drill
)

// memoryLimit returns the bytes that this process and its temporary nodes can have together.
func memoryLimit() uint64 {
	limit := uint64(math.MaxInt64)
	for _, provider := range []memlimit.Provider{memlimit.FromCgroup, memlimit.FromSystem} {
		if bytes, err := provider(); err == nil {
			limit = min(limit, bytes)
		}
	}
	return limit
}

// sizedFor returns the settings with which temporary nodes can queue all buyers, or as many as fit in memory bytes.
func sizedFor(buyers int, memory uint64) []string {
	left := memory - min(memory, uint64(buyers)*bytesPerBuyer)
	waiters := min(uint64(buyers), mostWaiters, left/bytesPerWaiter)
	if waiters <= defaultWaiters {
		return nil
	}
	return []string{fmt.Sprint("MAX_RESUMABLE_WAITERS=", waiters)}
}

// sizeAdvice names the setting that may keep buyers out of the server. It returns "" if all are known to fit. limit is the servers'
// MAX_RESUMABLE_WAITERS, or nil if that is unknown.
func sizeAdvice(buyers int, limit *int, resumable, temporary bool) string {
	const outside = "the rest wait outside, not in FIFO order"
	switch {
	case !resumable || (limit != nil && *limit == 0):
		return fmt.Sprintf("Note: MAX_WAITERS and MAX_TOTAL_WAITERS limit this server's queues. If they are too low for %s, %s.", buyerCount(buyers), outside)
	case limit == nil && buyers > defaultWaiters:
		return fmt.Sprintf("Warning: by default, a server queues at most %s buyers; %s. Set MAX_RESUMABLE_WAITERS=%d, and pass --admin to have it checked.",
			grouped(defaultWaiters), outside, min(buyers, mostWaiters))
	case limit == nil:
		return fmt.Sprintf("Note: to queue all buyers at once, MAX_RESUMABLE_WAITERS must be at least %s. Pass --admin to have it checked.", grouped(buyers))
	case *limit >= buyers:
		return ""
	}
	cure := fmt.Sprintf("Set it to %d on every server.", min(buyers, mostWaiters))
	switch {
	case *limit == mostWaiters:
		cure = "That is its highest value."
	case temporary:
		cure = "This machine has too little memory for more."
	}
	return fmt.Sprintf("Warning: MAX_RESUMABLE_WAITERS lets only %s of the %s buyers queue at once; %s. %s", grouped(*limit), grouped(buyers), outside, cure)
}
