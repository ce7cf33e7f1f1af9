package load

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	readBytes     = 256 << 10 // more than one connection's replies of a batch
	eventsPerWait = 512
	dialers       = 16 // connections that are opened at a time
)

// event says what a connection is ready for.
type event struct {
	id          int32
	read, write bool
}

// poller reads all connections of a run on the caller's goroutine.
type poller struct {
	*readiness
	conns []*conn
	in    []byte
	start time.Time
	at    time.Duration // since start, when the replies that are being taken were read
	slept time.Duration // in the last poll, at most its timeout
}

// newPoller opens n authenticated connections to the target. Those of a member that is down go to others. Close ends them.
func newPoller(t Target, n int) (*poller, error) {
	r, err := newReadiness()
	if err != nil {
		return nil, err
	}
	p := &poller{readiness: r, conns: make([]*conn, n), in: make([]byte, readBytes), start: time.Now()}
	errs := make([]error, n)
	var all sync.WaitGroup
	for d := range dialers {
		all.Go(func() { // ends with its share
			down := make(map[string]error)
			for i := d; i < n && (i < dialers || errs[i-dialers] == nil); i += dialers {
				p.conns[i], errs[i] = t.connect(i, down)
			}
		})
	}
	all.Wait()
	for i, c := range p.conns {
		if errs[i] == nil && c != nil {
			c.index = i
			errs[i] = r.add(c.fd, int32(i))
		}
		if errs[i] != nil {
			err := fmt.Errorf("connection %d of %d: %w", i+1, n, errs[i])
			p.Close()
			return nil, err
		}
	}
	return p, nil
}

// Close closes all connections.
func (p *poller) Close() error {
	for _, c := range p.conns {
		if c != nil {
			c.close()
		}
	}
	p.close()
	return nil
}

// now is the time since the poller was made.
func (p *poller) now() time.Duration { return time.Since(p.start) }

// taker is what becomes of replies. After those of one read, what take has put into conn.out is sent.
type taker interface {
	// take takes the whole replies at the beginning of buf, and returns how many bytes they have.
	take(c *conn, buf []byte) (int, error)
	// lost is told that a connection has failed; an error ends the run.
	lost(c *conn, err error) error
}

// poll waits up to timeout for replies and gives each to its taker, with the connection it came on.
func (p *poller) poll(timeout time.Duration, t taker) error {
	before := p.now()
	ready, err := p.wait(timeout)
	p.slept = min(p.now()-before, timeout)
	if err != nil {
		return err
	}
	for _, e := range ready {
		c := p.conns[e.id]
		if c == nil {
			continue // given up by what came before it
		}
		var err error
		if e.write {
			err = c.room(p.readiness)
		}
		if e.read && err == nil {
			err = p.read(c, t)
		}
		if err != nil {
			if err := t.lost(c, err); err != nil {
				return fmt.Errorf("connection %d: %w", c.index, err)
			}
		}
	}
	return nil
}

func (p *poller) read(c *conn, t taker) error {
	for {
		kept := copy(p.in, c.rest)
		n, err := c.read(p.in[kept:])
		if errors.Is(err, errLater{}) {
			return nil
		}
		if err != nil {
			return err
		}
		p.at = p.now()
		taken, err := t.take(c, p.in[:kept+n])
		if err != nil || p.conns[c.index] != c {
			return err
		}
		c.rest = append(c.rest[:0], p.in[taken:kept+n]...)
		if err := c.flush(p.readiness); err != nil {
			return err
		}
		if c.secure == nil {
			return nil // what is left is told again; but not what TLS has read already
		}
	}
}

// each gives the whole frames at the beginning of buf to take, until that gives the connection up, and returns how many bytes they
// have.
func (p *poller) each(c *conn, buf []byte, take func(*conn, *frames.Reply) error) (taken int, err error) {
	var r frames.Reply
	for {
		n, err := frames.Decode(buf[taken:], &r)
		if err != nil {
			return taken, fmt.Errorf("%w: %q", err, buf[taken:min(len(buf), taken+frames.MaxBytes)])
		}
		taken += n
		if n == 0 {
			return taken, nil
		}
		if r.Op == frames.KeepAlive {
			continue
		}
		if err := take(c, &r); err != nil || p.conns[c.index] != c {
			return taken, err
		}
	}
}
