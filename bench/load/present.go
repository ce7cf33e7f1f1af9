package load

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// chunk is how many requests a connection has in flight while presence is built up. With chunkConns connections at work
// that stays well below the gate at 90 % of 4096 acquires in flight.
const (
	chunk      = 32
	chunkConns = 64
)

// Present is what stays on a server until it is closed.
type Present struct{ *poller }

// taking takes replies where the end of a connection ends the run.
type taking struct {
	*poller
	reply func(c *conn, r *frames.Reply) error
}

func (t taking) take(c *conn, buf []byte) (int, error) {
	return t.each(c, buf, func(c *conn, r *frames.Reply) error {
		switch r.Op {
		case frames.Leader:
			return nil
		case frames.Error, frames.Moved:
			return fmt.Errorf("%w: %c%s", ErrRefused, r.Op, r.Text)
		}
		return t.reply(c, r)
	})
}

func (taking) lost(_ *conn, err error) error { return err }

// Connect opens n authenticated connections that stay idle. The server has authenticated all of them on return: each has
// been answered once.
func Connect(t Target, n int) (*Present, error) {
	p, err := newPoller(t, n)
	if err != nil {
		return nil, err
	}
	left, prefix := n, uniquePrefix()
	for _, c := range p.conns {
		c.out = frames.AppendRelease(c.out, 1, numberedKey(prefix, c.index, MinKeyBytes))
		if err := c.flush(p.readiness); err != nil {
			p.Close()
			return nil, err
		}
	}
	err = p.pollUntil(&left, func(*conn, *frames.Reply) error { left--; return nil })
	if err != nil {
		p.Close()
		return nil, err
	}
	return &Present{p}, nil
}

// pollUntil polls until *left is 0. Every stallTimeout something must come.
func (p *poller) pollUntil(left *int, take func(*conn, *frames.Reply) error) error {
	for last, seen := p.now(), *left; *left > 0; {
		if err := p.poll(100*time.Millisecond, taking{p, take}); err != nil {
			return err
		}
		if *left != seen {
			last, seen = p.now(), *left
		} else if p.now()-last > stallTimeout {
			return fmt.Errorf("%w: %d replies outstanding", ErrStalled, *left)
		}
	}
	return nil
}

// Hold puts the ballast on the server and returns when all of it is there. What holds and waits leaves the server within
// 250 s; its waiters leave with Close.
func (b Ballast) Hold(t Target) (*Present, error) {
	if b.Conns < 1 || b.Conns > chunkConns || b.KeyBytes < MinKeyBytes || b.Waiters > 0 && b.HotKeys < 1 {
		return nil, fmt.Errorf("load: %+v is out of range", b)
	}
	p, err := newPoller(t, b.Conns)
	if err != nil {
		return nil, err
	}
	prefix := uniquePrefix()
	err = p.holdAll(prefix+"-h", b.HotKeys, b.KeyBytes)
	if err == nil {
		err = p.waitAll(prefix+"-h", b)
	}
	if err == nil {
		err = p.holdAll(prefix+"-k", b.Keys, b.KeyBytes)
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("ballast: %w", err)
	}
	return &Present{p}, nil
}

// uniquePrefix tells the keys of one run from those of any other.
func uniquePrefix() string { return fmt.Sprintf("%010x", rand.Uint64()&(1<<40-1)) }

// numberedKey is key number i of n bytes.
func numberedKey(prefix string, i, n int) []byte {
	key := fmt.Appendf(nil, "%s%07x", prefix, i)
	for len(key) < n {
		key = append(key, '.')
	}
	return key
}

// holdAll acquires n keys.
func (p *poller) holdAll(prefix string, n, keyBytes int) error {
	next, left := 0, n
	more := func(c *conn) {
		if next < n {
			c.out = frames.AppendAcquire(c.out, 0, leaseSeconds, uint64(next), numberedKey(prefix, next, keyBytes))
			next++
		}
	}
	for _, c := range p.conns {
		for range chunk {
			more(c)
		}
		if err := c.flush(p.readiness); err != nil {
			return err
		}
	}
	return p.pollUntil(&left, func(c *conn, r *frames.Reply) error {
		if r.Op != frames.Granted {
			return fmt.Errorf("%w: %c for key %d of %d", ErrRefused, r.Op, n-left, n)
		}
		left--
		more(c)
		return nil
	})
}

// waitAll queues the waiters. Nothing answers an acquire that waits; a fence behind each chunk, a release of a key that is
// free, is answered when the chunk has taken effect, for requests of one connection do so in order.
func (p *poller) waitAll(prefix string, b Ballast) error {
	next, fences := 0, 0
	more := func(c *conn) {
		if next == b.Waiters {
			return
		}
		for i := 0; i < chunk && next < b.Waiters; i++ {
			c.out = frames.AppendAcquire(c.out, waitSeconds, leaseSeconds, uint64(next), numberedKey(prefix, next%b.HotKeys, b.KeyBytes))
			next++
		}
		c.out = frames.AppendRelease(c.out, 1, numberedKey(prefix+"f", c.index, b.KeyBytes))
		fences++
	}
	for _, c := range p.conns {
		more(c)
		if err := c.flush(p.readiness); err != nil {
			return err
		}
	}
	return p.pollUntil(&fences, func(c *conn, r *frames.Reply) error {
		if r.Op != frames.NotHeld {
			return fmt.Errorf("%w: %c for one of the first %d waiters", ErrRefused, r.Op, next)
		}
		fences--
		more(c)
		return nil
	})
}
