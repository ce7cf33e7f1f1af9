package frames

import (
	"fmt"
	"time"
)

// Cycle acquires and releases the given number of keys of the greatest length, in two batches. It makes a cluster's log grow
// quickly. Each call uses the same keys, and a failed one may leave them held for a few seconds.
func (c *Conn) Cycle(keys int, timeout time.Duration) error {
	const leaseSeconds = 5
	var acquires, releases []byte
	for i := range uint64(keys) {
		acquires = AppendAcquire(acquires, 0, leaseSeconds, i+1, fmt.Sprintf("%0128d", i))
	}
	if _, err := c.Write(acquires); err != nil {
		return err
	}
	for range keys {
		reply, err := c.Next(timeout)
		if err != nil {
			return err
		}
		if reply.Op != Granted {
			return fmt.Errorf("frames: an acquire got %c %q", reply.Op, reply.Text)
		}
		releases = AppendRelease(releases, reply.Token, reply.Text)
	}
	if _, err := c.Write(releases); err != nil {
		return err
	}
	for range keys {
		if _, err := c.Next(timeout); err != nil {
			return err
		}
	}
	return nil
}
