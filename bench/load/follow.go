package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	redialFirst = 20 * time.Millisecond
	redialLast  = 500 * time.Millisecond
	redialPoll  = time.Millisecond // a finished dial does not wake the poller
)

// redial makes connections anew, each on a goroutine that ends with it.
type redial struct {
	target  Target
	leader  string           // "": not known
	nodes   map[string]int32 // numbers the addresses
	due     []again          // not begun
	place   chan struct{}    // dialers of them
	done    chan again       // room for every connection
	stopped *atomic.Bool     // nobody takes from done any more
	routes  map[string]route // by address
	made    int
	next    int // seed
}

// route lets all dials of one address be given up together.
type route struct {
	ctx    context.Context
	cancel context.CancelFunc
}

// again is one connection that is to be made anew.
type again struct {
	index int
	at    time.Duration // not before
	pause time.Duration // if it fails
	addr  string
	conn  *conn
	err   error

	abandoned bool // the dial was given up, and says nothing about addr
}

func newRedial(t Target, conns int) redial {
	return redial{target: t, nodes: map[string]int32{}, place: make(chan struct{}, dialers), done: make(chan again, conns), stopped: new(atomic.Bool),
		routes: map[string]route{}}
}

func (r *redial) stop() {
	r.stopped.Store(true)
	r.follow("")
}

// follow directs dials to the leader, and gives up those to other members: a frozen one would keep every dialer waiting.
func (r *redial) follow(leader string) {
	r.leader = leader
	for addr, to := range r.routes { // order does not matter
		if addr != leader {
			to.cancel()
			delete(r.routes, addr)
		}
	}
}

// route returns the context for a dial of addr.
func (r *redial) route(addr string) context.Context {
	to, known := r.routes[addr]
	if !known {
		to.ctx, to.cancel = context.WithCancel(context.Background())
		r.routes[addr] = to
	}
	return to.ctx
}

// hurry ends the pauses before all dials.
func (r *redial) hurry() {
	for i := range r.due {
		r.due[i].at = 0
	}
}

func (r *redial) dialing() bool { return len(r.place)+len(r.done) > 0 }

// address is the leader's, if it is known, or that of the next seed.
func (r *redial) address() string {
	if r.leader != "" {
		return r.leader
	}
	r.next++
	return r.target.address(r.next)
}

// led takes what a server says about who leads, and its errors.
func (c *Crowd) led(k *conn, r *frames.Reply) error {
	text := string(r.Text)
	if r.Op != frames.Error {
		c.lookout.note(text)
	}
	switch {
	case r.Op == frames.Error && text != "no_leader" && text != "not_active":
		return fmt.Errorf("%w: %s", ErrRefused, text)
	case r.Op == frames.Error:
		if c.redial.leader == k.addr {
			c.redial.leader = ""
		}
	case text == k.addr:
		return nil
	default:
		c.redial.follow(text)
	}
	if r.Op == frames.Leader && k.line.first != none {
		k.leaving = true // what is under way is answered first
		return nil
	}
	c.drop(k)
	return nil
}

// lost gives up a connection that has failed. It is an error if the server has not taken the token.
func (c *Crowd) lost(k *conn, err error) error {
	if errors.Is(err, ErrRefused) || errors.Is(err, frames.ErrReply) {
		return err
	}
	if c.redial.leader == k.addr {
		c.redial.leader = ""
	}
	c.drop(k)
	return nil
}

// drop closes a connection, ends what is under way on it, and has it made anew.
func (c *Crowd) drop(k *conn) {
	c.remove(k.fd)
	c.conns[k.index] = nil
	next := again{index: k.index, pause: redialFirst}
	if c.resumable() {
		c.suspend(k)
		if c.redial.leader == "" {
			next.at = c.at + electionPause
		}
	}
	c.redial.due = append(c.redial.due, next)
	for k.line.first != none {
		actor := k.line.first
		if c.actors[actor].releasing {
			delete(c.holding, c.actors[actor].token)
		}
		c.answered(k, actor, history.Unknown, Lost)
	}
	k.close()
}

// connectAgain begins what is due and takes what is done.
func (c *Crowd) connectAgain() {
	r := &c.redial
	for len(r.done) > 0 {
		a := <-r.done
		if a.err == nil {
			a.err = c.add(a.conn.fd, int32(a.index))
		}
		if a.abandoned {
			r.due = append(r.due, a)
			continue
		}
		if a.err != nil {
			if r.leader == a.addr {
				r.leader = ""
			}
			a.at = c.at + a.pause/2 + rand.N(a.pause)
			a.pause = min(2*a.pause, redialLast)
			r.due = append(r.due, a)
			continue
		}
		if r.made++; a.addr == r.leader { // the election is over
			r.hurry()
		}
		a.conn.index, a.conn.node = a.index, r.node(a.addr)
		c.conns[a.index] = a.conn
		c.resume(a.conn)
	}
	kept := r.due[:0]
	for _, a := range r.due {
		if a.at > c.at || len(r.place) == cap(r.place) {
			kept = append(kept, a)
			continue
		}
		a.addr = r.address()
		r.place <- struct{}{}
		go r.dial(r.route(a.addr), a) // ends with its dial, which has a time limit
	}
	r.due = kept
}

func (r *redial) dial(ctx context.Context, a again) {
	a.conn, a.err = connect(ctx, r.target, a.addr)
	a.abandoned = a.err != nil && ctx.Err() != nil
	<-r.place
	if r.stopped.Load() && a.err == nil {
		a.conn.close()
		return
	}
	r.done <- a
}

// node numbers an address.
func (r *redial) node(addr string) int32 {
	n, known := r.nodes[addr]
	if !known {
		n = int32(len(r.nodes)) + 1
		r.nodes[addr] = n
	}
	return n
}

// lively is for how many seconds in a row others must have been answered before a missing answer counts: while the service, or this
// process, stands still, all answers are late.
const lively = 4

// sweep is called once a second. It gives up connections on which a request is without its answer for too long, though others get
// theirs, and calls it unanswered.
func (c *Crowd) sweep() {
	if c.heard == 0 || c.at-c.swept > 2*time.Second { // this process stood still, and has yet to read what came meanwhile
		c.alive = 0
	} else {
		c.alive++
	}
	if c.heard = 0; c.alive < lively {
		return
	}
	for token, actor := range c.holding { // order does not matter
		if a := &c.actors[actor]; c.at-a.sent > overdue {
			delete(c.holding, token)
			c.giveUp(c.conns[a.conn], actor)
		}
	}
	for _, k := range c.conns {
		if k == nil || c.at-k.resent <= overdue { // an acquire may be re-sent after its wait has ended
			continue
		}
		if actor := c.overdueAcquire(k); actor != none {
			c.giveUp(k, actor)
		}
	}
}

// overdueAcquire returns an acquire of the connection whose answer is overdue, or none. The oldest come first, so it need not visit
// a million waiters.
func (c *Crowd) overdueAcquire(k *conn) int32 {
	for actor := k.line.first; actor != none; actor = c.actors[actor].next {
		a := &c.actors[actor]
		waited := c.at - a.sent - overdue
		switch {
		case a.releasing:
		case waited > c.waitOf(a.wait):
			return actor
		case waited <= c.waitOf(c.leastWait):
			return none
		}
	}
	return none
}

// giveUp logs the actor's request as unanswered, and closes its connection.
func (c *Crowd) giveUp(k *conn, actor int32) {
	c.acknowledge(k, &c.actors[actor])
	c.answered(k, actor, history.Unanswered, Lost)
	c.drop(k)
}
