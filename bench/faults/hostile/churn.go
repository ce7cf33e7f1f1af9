package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	leaseSeconds = 1                // of a key that nobody releases
	keysAtOnce   = 64               // keys in flight on a connection
	heapSlack    = 1 << 20          // bytes that the heap may have grown by
	settleLimit  = 30 * time.Second // for what is closed or leased to be gone
	gcLimit      = 60 * time.Second // for a collection to happen
)

var errLeft = errors.New("something was left behind")

// churn shows that a daemon keeps nothing of what has gone: cycles of connect, authenticate, acquire and disconnect, half of
// them closed by a reset, and as many keys acquired and released; then goroutines, descriptors, keys and heap are compared with
// the start. A table that has grown for its busiest moment keeps its room, which is no leak: so a short warm-up at full rate
// comes before the start is measured, and something is left behind if as many cycles leave more a second time and a third.
func churn(ctx context.Context, d *daemon.Process, s sizes) (told string, err error) {
	cold, err := d.UsageNow()
	if err != nil {
		return "", err
	}
	if err := churnOnce(ctx, d, s.warm); err != nil {
		return "", fmt.Errorf("warm-up: %w", err)
	}
	start, err := settled(d, cold)
	if err != nil {
		return "", err
	}
	told = fmt.Sprintf("%d connections, %d keys a round; start: %v", s.churned, s.churned, start)
	for range 3 {
		if err := churnOnce(ctx, d, s.churned); err != nil {
			return told, err
		}
		end, err := settled(d, start)
		told += fmt.Sprintf("; end: %v", end)
		if err != nil {
			return told, err
		}
		if err = compare(start, end); err == nil {
			return told, nil
		}
		start.HeapBytes = end.HeapBytes
	}
	return told, errLeft
}

// compare is nil if all is back to the start.
func compare(start, end daemon.Usage) error {
	if end.Goroutines > start.Goroutines || end.FDs > start.FDs || end.Keys > start.Keys || end.HeapBytes > start.HeapBytes+heapSlack {
		return errLeft
	}
	return nil
}

// settled reads the heap, which leaves connections behind for a moment, and then waits until goroutines, descriptors and keys are
// where they were, for settleLimit at most.
func settled(d *daemon.Process, before daemon.Usage) (daemon.Usage, error) {
	heap, err := d.HeapFloor(gcLimit)
	if err != nil {
		return daemon.Usage{}, err
	}
	u, err := d.AwaitIdle(before, settleLimit)
	u.HeapBytes = heap
	if errors.Is(err, daemon.ErrNotIdle) {
		err = nil // compare says what is left
	}
	return u, err
}

// churnOnce runs n connections, and then acquires and releases n keys.
func churnOnce(ctx context.Context, d *daemon.Process, n int) error {
	err := each(numbers(n), func(i int) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return cycle(d, i)
	})
	if err != nil {
		return err
	}
	return each(numbers(dialers), func(part int) error {
		return keysOfOne(ctx, d, n*part/dialers, n*(part+1)/dialers)
	})
}

// How a connection ends.
const (
	closeAfterGrant   = iota // FIN; the key is held until its lease ends
	resetAfterGrant          // RST; likewise
	closeAfterRelease        // FIN, with nothing held
	resetUnread              // RST behind the acquire, whose grant may find nobody
	endings
)

// cycle is the life of one connection, from an address of its own.
func cycle(d *daemon.Process, i int) error {
	c, err := frames.Open(d.Addr, source(i), nil, replyLimit)
	if err != nil {
		return err
	}
	defer c.Close()
	key := fmt.Appendf(nil, "cycle-%d", i)
	if i%endings == resetUnread {
		_, err := c.Write(frames.AppendAcquire(nil, 0, leaseSeconds, uint64(i), key))
		c.Reset()
		return err
	}
	lease := uint8(leaseSeconds)
	if i%endings == closeAfterRelease {
		lease = 250 // must outlast any delay before the release
	}
	token, err := c.AcquireKey(key, lease, replyLimit)
	if err != nil {
		return fmt.Errorf("cycle %d: %w", i, err)
	}
	switch i % endings {
	case closeAfterRelease:
		return c.ReleaseKey(key, token, replyLimit)
	case resetAfterGrant:
		c.Reset()
	}
	return nil
}

// keysOfOne acquires and releases the keys numbered from..to-1 on one connection.
func keysOfOne(ctx context.Context, d *daemon.Process, from, to int) error {
	c, err := frames.Open(d.Addr, "", nil, replyLimit)
	if err != nil {
		return err
	}
	defer c.Close()
	tokens := make([]uint64, keysAtOnce)
	for ; from < to && ctx.Err() == nil; from += keysAtOnce {
		n := min(keysAtOnce, to-from)
		var out []byte
		for i := range n {
			out = frames.AppendAcquire(out, 0, 250, uint64(i), fmt.Appendf(nil, "key-%d", from+i))
		}
		if err := exchange(c, out, n, frames.Granted, func(r frames.Reply) { tokens[r.Owner%keysAtOnce] = r.Token }); err != nil {
			return err
		}
		out = out[:0]
		for i := range n {
			out = frames.AppendRelease(out, tokens[i], fmt.Appendf(nil, "key-%d", from+i))
		}
		if err := exchange(c, out, n, frames.Released, func(frames.Reply) {}); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// exchange sends out and takes n replies, which must be of one kind.
func exchange(c *frames.Conn, out []byte, n int, want frames.Op, take func(frames.Reply)) error {
	if _, err := c.Write(out); err != nil {
		return err
	}
	for range n {
		r, err := c.Next(replyLimit)
		if err != nil {
			return err
		}
		if r.Op != want {
			return fmt.Errorf("%w: %c %q, want %c", frames.ErrAnswer, r.Op, r.Text, want)
		}
		take(r)
	}
	return nil
}
