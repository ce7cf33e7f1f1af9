package frames

import (
	"fmt"
	"time"
)

// CycleKeys is a number of keys for Cycle that stays below the admission limit of a server.
const CycleKeys = 500

const cycleLeaseSeconds = 5

// Cycle acquires and releases the given number of keys of the greatest length, in two batches. It makes a cluster's log grow
// quickly. Each call uses the same keys, and a failed one may leave them held for a few seconds.
func (c *Conn) Cycle(keys int, timeout time.Duration) error {
	_, err := c.CycleFrom(0, keys, timeout)
	return err
}

// CycleFrom is Cycle on keys that are numbered from first. It returns the highest token that it was granted, even if it fails.
func (c *Conn) CycleFrom(first uint64, keys int, timeout time.Duration) (highest uint64, err error) {
	var acquires []byte
	for i := range uint64(keys) {
		acquires = AppendAcquire(acquires, 0, cycleLeaseSeconds, first+i+1, fmt.Sprintf("%0128d", first+i))
	}
	return c.cycle(acquires, keys, Granted, timeout)
}

// CycleSets acquires and releases sets of keys, in two batches. The keys of each set must be sorted, and all of them free.
func (c *Conn) CycleSets(sets [][]string, timeout time.Duration) error {
	var acquires []byte
	for i, keys := range sets {
		acquires = appendSet(acquires, 0, cycleLeaseSeconds, 0, uint64(i+1), 0, keys...)
	}
	_, err := c.cycle(acquires, len(sets), Timed, timeout)
	return err
}

// cycle sends count acquires, expects the reply granted to each, and releases them.
func (c *Conn) cycle(acquires []byte, count int, granted Op, timeout time.Duration) (highest uint64, err error) {
	if _, err := c.Write(acquires); err != nil {
		return 0, err
	}
	var releases []byte
	for range count {
		reply, err := c.Next(timeout)
		if err != nil {
			return highest, err
		}
		if reply.Op != granted {
			return highest, fmt.Errorf("frames: an acquire got %c %q", reply.Op, reply.Text)
		}
		highest = max(highest, reply.Token)
		releases = AppendRelease(releases, reply.Token, reply.Text)
	}
	if _, err := c.Write(releases); err != nil {
		return highest, err
	}
	for range count {
		if _, err := c.Next(timeout); err != nil {
			return highest, err
		}
	}
	return highest, nil
}
