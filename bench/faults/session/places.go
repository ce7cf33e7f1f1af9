package session

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/codec"
)

// Join sends a copy of an acquire that was sent first at first, with the place that it was told last. The copy is not
// recorded: whoever comes back records the whole.
func (s *Session) Join(whole *history.Op, first time.Duration) (*Call, error) {
	c := &Call{Done: make(chan struct{}), Queued: make(chan struct{}), s: s, join: true, Op: *whole}
	c.Op.Client, c.Op.Session, c.Op.Node = s.Name, s.ID, s.Node
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || s.refusals > 0 {
		return nil, ErrClosed
	}
	s.acquires[whole.Owner] = c
	s.send(c, c.copyOf(first), whole.Wait+s.Overdue)
	return c, nil
}

// copyOf is the frame of a join that was sent first at first, with the age of now and the place that it was told last.
func (c *Call) copyOf(first time.Duration) []byte {
	r := codec.Request{Op: codec.Acquire, Flags: codec.Placed, ID: c.Op.Owner, Wait: c.Op.Wait, Lease: c.Op.Lease,
		Age: c.s.Log.Now() - first, Key: []byte(c.Op.Key)}
	if n := len(c.Op.Stood); n > 0 {
		r.Place = c.Op.Stood[n-1].Place
	}
	return codec.ClientV1Places.AppendRequest(nil, &r)
}

// again sends one more copy of a join that waits, so that its lease counts from then.
func (c *Call) again(first time.Duration) {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.follow(c.copyOf(first), c.Op.Wait+c.s.Overdue)
}

// callOff ends the wait of a join, unless it has ended, and returns when that was asked for.
func (c *Call) callOff() time.Duration {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	now := c.s.Log.Now()
	c.follow(codec.ClientV1Places.AppendRequest(nil, &codec.Request{Op: codec.Acquire, Flags: codec.Placed, ID: c.Op.Owner,
		Key: []byte(c.Op.Key)}), c.s.Overdue)
	return now
}

// follow sends one more frame for a join, unless it has its answer. The session's mu is held.
func (c *Call) follow(frame []byte, overdue time.Duration) {
	if c.s.acquires[c.Op.Owner] != c {
		return
	}
	call := c.Op.Call
	c.s.repeated[c.Op.Owner] = true
	c.timer.Stop()
	c.s.send(c, frame, overdue)
	c.Op.Call = call
}

// queued notes the place that a join was told. The session's mu is held.
func (c *Call) queued(r *codec.Reply, now time.Duration) bool {
	if c.join && c.Op.Queued == 0 {
		c.Op.Stood = append(c.Op.Stood, history.Stand{Window: history.Window{From: now, To: history.Never}, Place: r.Place, Node: c.Op.Node})
		c.Op.Queued = now
		close(c.Queued)
	}
	return c.join
}

// joiner queues for one key, and comes back with his place until he has an answer: so he is never in doubt.
type joiner struct {
	worker
	key    string
	lease  time.Duration
	extend bool
}

const (
	joinsASeat = 25
	joinWait   = time.Minute
	tiredOf    = 64 // one join in so many is called off while it waits
)

// joiners starts those of the load.
func (c *Crew) joiners() {
	var s *seat
	for n := range c.load.Joins + 2*c.load.Extend {
		if n%joinsASeat == 0 {
			s = &seat{crew: c, dialer: c.dialer}
			c.seats = append(c.seats, s)
		}
		j := &joiner{worker: worker{seat: s, rnd: rand.New(rand.NewPCG(c.load.Seed, uint64(n)))}, key: c.load.HotKey(), lease: c.load.JoinLease}
		if n >= c.load.Joins {
			j.key, j.lease, j.extend = fmt.Sprintf("%s/extend/%d", c.load.Prefix, (n-c.load.Joins)/2), time.Second, true
		}
		c.run(j.work)
	}
	if s != nil {
		c.run(c.follow)
	}
}

// follow has seats on which everybody waits leave a leader when another one is named.
func (c *Crew) follow() {
	for c.sleep(redial) {
		for _, s := range c.seats {
			s.session()
		}
	}
}

func (j *joiner) work() {
	for j.crew.sleep(time.Duration(j.rnd.Int64N(int64(redial)))) {
		g := j.acquire()
		if g.Outcome != history.Granted {
			continue
		}
		if j.extend && j.crew.sleep(j.lease/2) {
			if s := j.session(); s != nil {
				if c, err := s.Extend(g.Key, g.Token, 2*j.lease); err == nil {
					<-c.Done
				}
			}
			j.crew.sleep(j.lease) // longer than without the extension
		}
		j.giveBack(g)
	}
}

// acquire joins the queue, once on every session, until there is an answer, and records the whole as one acquire.
func (j *joiner) acquire() history.Op {
	log := j.crew.dialer.Log
	op := history.Op{Kind: history.Acquire, Key: j.key, Owner: owners.Add(1), Wait: joinWait, Lease: j.lease, Call: log.Now(),
		Return: history.Never, Outcome: history.Unknown}
	first := op.Call
	for log.Now()-first < 2*joinWait {
		if s := j.session(); s != nil {
			if c, err := s.Join(&op, first); err == nil && j.await(c, &op, first) {
				break
			}
			j.refused(s)
			s.Close()
		}
		time.Sleep(redial)
	}
	if op.Return == history.Never {
		op.Gone = log.Now()
	}
	log.Add(op)
	return op
}

// await waits for the answer to a copy, and puts what became of it to the whole. It returns false if the join must come back.
func (j *joiner) await(c *Call, whole *history.Op, first time.Duration) bool {
	var tired <-chan time.Time
	if j.rnd.IntN(tiredOf) == 0 {
		tired = time.After(time.Duration(j.rnd.Int64N(int64(time.Second))))
	}
	var older <-chan time.Time // who may wait for longer than his lease sends the join again
	if j.extend {
		seconds := time.NewTicker(time.Second)
		defer seconds.Stop()
		older = seconds.C
	}
	left := history.Never
	for waits := true; waits; {
		select {
		case <-c.Done:
			waits = false
		case <-older:
			c.again(first)
		case <-tired:
			left, waits = c.callOff(), false
		case <-j.crew.stop:
			left, waits = c.callOff(), false
		}
	}
	<-c.Done
	if n := len(c.Op.Stood); c.Op.Queued > 0 {
		c.Op.Stood[n-1].To = min(left, c.Op.Return)
		if c.Op.Return == history.Never {
			c.Op.Stood[n-1].To = min(left, c.Op.Gone)
		}
	}
	switch c.Op.Outcome {
	case history.Unknown, history.Refused:
		whole.Stood = c.Op.Stood
		return false
	case history.Granted:
		c.Op.Call = first + c.age // the copy with that age had been read when this was decided
	case history.TimedOut:
		if left != history.Never {
			c.Op.Outcome = history.CalledOff
		}
	}
	*whole = c.Op
	return true
}
