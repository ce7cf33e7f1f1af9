package load

import (
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	// connWindow is how many resumable acquires of one connection may lack their first reply. They share a write.
	connWindow = 64
	// crowdWindow is the same for all connections together. A release waits behind the acquires of its connection, so grants nearly
	// stop while all connections are full. While most are empty, grants take the processor from the arrivals. This fills 300.
	crowdWindow = 300 * connWindow
	// returnPause is how long the backlog waits for the next of the connections that are returning after a failover.
	returnPause = 50 * time.Millisecond
)

// backlog holds the resumable acquires that have yet to be sent. Connections take turns, and each sends what has gathered since
// its last turn. So a crowd that the generator keeps up with is sent at once, and a larger one in few writes.
type backlog struct {
	unsent         [][]int32     // by connection, oldest first; nil without UseResumable
	turns          []int32       // the connections with unsent acquires, each once
	unacknowledged int           // on all connections
	pausedUntil    time.Duration // only connections that have just returned send before this
}

// enqueue puts a new acquire behind the older ones of its connection.
func (c *Crowd) enqueue(actor int) {
	a, b := &c.actors[actor], &c.backlog
	a.sent, a.place = 0, 0
	a.due = c.lag.due(c.at)
	index := actor % len(c.conns)
	if b.unsent[index] == nil {
		b.turns = append(b.turns, int32(index))
	}
	b.unsent[index] = append(b.unsent[index], int32(actor))
}

// sendBacklog gives up to atOnce connections their turn. It reports whether others could send now too.
func (c *Crowd) sendBacklog() (more bool) {
	b := &c.backlog
	if c.at < b.pausedUntil {
		return false
	}
	writes := 0
	for range len(b.turns) {
		if b.unacknowledged >= crowdWindow {
			return false
		}
		if writes == atOnce {
			return true
		}
		index := b.turns[0]
		b.turns = b.turns[1:]
		if c.fillWindow(c.conns[index]) {
			writes++
		}
		if len(b.unsent[index]) > 0 {
			b.turns = append(b.turns, index)
		} else {
			b.unsent[index] = nil // which marks it as being without a turn
		}
	}
	return false
}

// resume sends the oldest acquires of a connection that has returned, out of turn. The rest wait while others are returning: they
// would delay those dials, and a new leader waits only briefly for the heads of its queues.
func (c *Crowd) resume(k *conn) {
	if !c.resumable() {
		return
	}
	c.fillWindow(k)
	c.backlog.pausedUntil = 0
	if c.Up() < len(c.conns) {
		c.backlog.pausedUntil = c.at + returnPause
	}
}

// fillWindow sends as many of the connection's unsent acquires as its window allows, and reports whether it sent any. k may be nil.
func (c *Crowd) fillWindow(k *conn) bool {
	if k == nil || k.leaving {
		return false
	}
	unsent := c.backlog.unsent[k.index]
	n := min(len(unsent), connWindow-k.unacknowledged)
	for _, actor := range unsent[:n] {
		c.sendResumable(k, actor)
	}
	c.backlog.unsent[k.index] = unsent[n:]
	return n > 0
}

func (c *Crowd) sendResumable(k *conn, actor int32) {
	a := &c.actors[actor]
	first := a.sent
	c.begin(k, int(actor))
	if first == 0 {
		c.lag.sent(a.due, c.at)
	} else {
		a.sent, k.resent = first, c.at
		c.resumed++
	}
	age := c.at - a.sent
	wait := max(time.Millisecond, c.waitOf(a.wait)-age)
	k.out = frames.AppendTimed(k.out, wait, a.lease, age, uint64(a.tries)<<32|uint64(actor), a.place, c.keys[a.key])
	a.unacknowledged = true
	k.unacknowledged++
	c.backlog.unacknowledged++
}

// freeBuffers gives up the write buffers once the backlog is sent. Each would otherwise keep the size of a full window.
func (c *Crowd) freeBuffers() {
	if !c.resumable() || len(c.backlog.turns) > 0 {
		return
	}
	for _, k := range c.conns {
		if k != nil && len(k.out)+len(k.wire) == 0 {
			k.out, k.wire = nil, nil
		}
	}
}

// acknowledge takes the actor's acquire out of the windows.
func (c *Crowd) acknowledge(k *conn, a *actor) {
	if a.unacknowledged {
		a.unacknowledged = false
		k.unacknowledged--
		c.backlog.unacknowledged--
	}
}

// suspend takes the resumable acquires off a lost connection. Its successor sends them first, oldest first.
func (c *Crowd) suspend(k *conn) {
	var waiting []int32
	for actor := k.line.first; actor != none; actor = c.actors[actor].next {
		if a := &c.actors[actor]; !a.releasing {
			c.acknowledge(k, a)
			c.leave(&k.line, actor)
			waiting = append(waiting, actor)
		}
	}
	if len(waiting) == 0 {
		return
	}
	b := &c.backlog
	if b.unsent[k.index] == nil {
		b.turns = append(b.turns, int32(k.index))
	}
	b.unsent[k.index] = append(waiting, b.unsent[k.index]...)
}
