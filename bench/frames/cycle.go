package frames

import (
	"fmt"
	"time"
)

// CycleKeys is a number of keys for Cycle that stays below the admission limit of a server.
const CycleKeys = 500

// Cycle acquires and releases the given number of keys of the greatest length, in two batches. It makes a cluster's log grow
// quickly. Each call uses the same keys, and a failed one may leave them held for a few seconds.
func (c *Conn) Cycle(keys int, timeout time.Duration) error {
	_, err := c.CycleFrom(0, keys, timeout)
	return err
}

// CycleFrom is Cycle on keys that are numbered from first. It returns the highest token that it was granted, even if it fails.
func (c *Conn) CycleFrom(first uint64, keys int, timeout time.Duration) (highest uint64, err error) {
	const leaseSeconds = 5
	var acquires, releases []byte
	for i := range uint64(keys) {
		acquires = AppendAcquire(acquires, 0, leaseSeconds, first+i+1, fmt.Sprintf("%0128d", first+i))
	}
	if _, err := c.Write(acquires); err != nil {
		return 0, err
	}
	for range keys {
		reply, err := c.Next(timeout)
		if err != nil {
			return highest, err
		}
		if reply.Op != Granted {
			return highest, fmt.Errorf("frames: an acquire got %c %q", reply.Op, reply.Text)
		}
		highest = max(highest, reply.Token)
		releases = AppendRelease(releases, reply.Token, reply.Text)
	}
	if _, err := c.Write(releases); err != nil {
		return highest, err
	}
	for range keys {
		if _, err := c.Next(timeout); err != nil {
			return highest, err
		}
	}
	return highest, nil
}
