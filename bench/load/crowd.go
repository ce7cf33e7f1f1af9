package load

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// Answer is what became of a request.
type Answer uint8

// What a request may come to. Lost: the connection ended, or its server does not lead; nobody knows whether it had effect.
const (
	Granted Answer = iota + 1
	TimedOut
	Busy
	Released
	NotHeld
	Lost
)

var outcomes = [...]history.Outcome{Granted: history.Granted, TimedOut: history.TimedOut, Busy: history.Busy,
	Released: history.Released, NotHeld: history.NotHeld, Lost: history.Unknown}

// Player decides what the actors of a Crowd do. It is called by Crowd.Step alone, and may call the Crowd.
type Player interface {
	// Due says that the time has come which Crowd.At set.
	Due(actor int)
	// Answered says what became of the actor's request.
	Answered(actor int, a Answer)
}

// Log takes the operations of a Crowd as they end: a history.Monitor, or a history.Recorder.
type Log interface {
	Add(op history.Op)
	Stray(what string)
}

// overdue is how long after the end of its wait a request may be without an answer on a connection that lives.
const overdue = 5 * time.Second

// Crowd is many actors over some connections: each has one request under way at most, and any number of them share a
// connection. It follows the leader of a cluster, and connects again. It belongs to one goroutine.
type Crowd struct {
	*poller
	player  Player
	actors  []actor
	keys    []string
	log     Log              // nil: none
	holding map[uint64]int32 // whose release of a token is under way
	under   int              // requests under way
	timers  timers
	late    timers  // of those who can wait
	dirty   []*conn // with requests that are not sent
	swept   time.Duration
	heard   int // replies since then
	alive   int // seconds in a row with replies
	redial  redial
	lookout lookout
	backlog backlog
	lag     lag
	resumed int

	leastWait uint8           // of all acquires so far, in seconds
	extraWait time.Duration   // see ExtendWaits
	onQueued  func(actor int) // nil: nobody is told
}

// actor is one place for a request.
type actor struct {
	sent, queued time.Duration // queued: when it was known that the server had taken it; 0: not yet
	token        uint64
	place        uint64 // resume token
	tries        uint32 // makes each owner another one
	number       uint32 // of the request, on its connection
	key          int32
	conn         int32 // in whose line it is; none: in no one's
	before, next int32 // in that line
	due          int32 // of an unsent acquire: milliseconds on the clock of lag
	wait, lease  uint8 // seconds
	releasing    bool

	unacknowledged bool // counts against the window of its connection
}

const none = -1

// line is the requests under way on a connection, in the order in which they were sent.
type line struct {
	first, last int32 // actors
	fresh       int32 // the first that the server is not known to have taken
	sent, taken uint32
}

// NewCrowd opens conns connections to the target. log may be nil.
func NewCrowd(t Target, conns, actors int, keys []string, log Log) (*Crowd, error) {
	p, err := newPoller(t, conns)
	if err != nil {
		return nil, err
	}
	c := &Crowd{poller: p, actors: make([]actor, actors), keys: keys, log: log, holding: make(map[uint64]int32, conns)}
	for i := range c.actors {
		c.actors[i].conn = none
	}
	c.redial = newRedial(t, conns)
	c.leastWait = math.MaxUint8
	c.lag.expected = never
	return c, nil
}

// Close closes all connections.
func (c *Crowd) Close() error {
	c.redial.stop()
	return c.poller.Close()
}

// Play names who decides. It must be called before the first Step.
func (c *Crowd) Play(p Player) { c.player = p }

// OnQueued has f called whenever the server confirms that an actor's resumable acquire is in a queue.
func (c *Crowd) OnQueued(f func(actor int)) { c.onQueued = f }

// Start waits until the connections have moved to the leader, for at most handshakeTimeout, and then restarts the crowd's clock.
// It must be called before the first Step and the first Acquire.
func (c *Crowd) Start(ctx context.Context) error {
	const quiet = 20 * time.Millisecond // in which no follower has named the leader
	deadline := c.now() + handshakeTimeout
	settled := c.now() + quiet
	for c.now() < min(settled, deadline) && ctx.Err() == nil {
		if err := c.poll(redialPoll, c); err != nil {
			return err
		}
		c.at = c.now()
		if c.Up() < len(c.conns) {
			settled = c.at + quiet
		}
		c.connectAgain()
		c.watchLeader()
	}
	c.start, c.at = time.Now(), 0
	c.lookout.heard, c.lookout.until = 0, 0
	c.backlog.pausedUntil = 0
	c.redial.hurry()
	return nil
}

// Now is the time since the crowd was made or started; within a call of the Player, when the answer was read.
func (c *Crowd) Now() time.Duration { return c.at }

// Begun is the instant that all durations of the crowd count from.
func (c *Crowd) Begun() time.Time { return c.start }

// UnderWay is the number of requests that have no answer yet.
func (c *Crowd) UnderWay() int { return c.under }

// Queued is the number of acquires that wait in the server. Only resumable ones are confirmed; others count once they are sent.
func (c *Crowd) Queued() int { return c.under - len(c.holding) - c.backlog.unacknowledged }

// Unconfirmed is the number of resumable acquires that were sent, and have no reply yet.
func (c *Crowd) Unconfirmed() int { return c.backlog.unacknowledged }

// Token is what the actor was granted last.
func (c *Crowd) Token(actor int) uint64 { return c.actors[actor].token }

// Sent is when the actor's last request was sent.
func (c *Crowd) Sent(actor int) time.Duration { return c.actors[actor].sent }

// Moves counts connections that were made again: to another leader, or after a failure.
func (c *Crowd) Moves() int { return c.redial.made }

// Up is the number of connections that are up.
func (c *Crowd) Up() (n int) {
	for _, k := range c.conns {
		if k != nil && !k.leaving {
			n++
		}
	}
	return n
}

// At has Player.Due called for the actor at an instant.
func (c *Crowd) At(at time.Duration, actor int) { c.timers.add(at, int32(actor)) }

// Later does the same for one who comes again: where many do at once, only some of them hold up the others for a while.
func (c *Crowd) Later(at time.Duration, actor int) { c.late.add(at, int32(actor)) }

// atOnce is how many of those who come again, or arrive, are let in between two looks at the replies: who has the key must not wait
// until all have been sent.
const atOnce = 64

// resumableAtOnce replaces atOnce for resumable acquires, which only join the backlog when they are let in.
const resumableAtOnce = 16384

// Acquire sends an acquire; wait and lease are in seconds. It returns false, and sends nothing, while no connection is up;
// a resumable acquire waits for its connection instead.
func (c *Crowd) Acquire(actor, key int, wait, lease uint8) bool {
	a := &c.actors[actor]
	a.key, a.wait, a.lease, a.releasing = int32(key), wait, lease, false
	a.tries++
	c.leastWait = min(c.leastWait, wait)
	if c.resumable() {
		c.enqueue(actor)
		return true
	}
	k := c.route(actor)
	if k == nil {
		return false
	}
	k.out = frames.AppendAcquire(k.out, wait, lease, uint64(a.tries)<<32|uint64(actor), c.keys[key])
	c.begin(k, actor)
	return true
}

// Release sends a release of what the actor was granted last. It returns false, and sends nothing, while no connection is up.
func (c *Crowd) Release(actor int) bool {
	k := c.route(actor)
	if k == nil {
		return false
	}
	a := &c.actors[actor]
	a.releasing = true
	k.out = frames.AppendRelease(k.out, a.token, c.keys[a.key])
	c.holding[a.token] = int32(actor)
	c.begin(k, actor)
	return true
}

// route is the actor's connection, or another one while that is down; nil: all are.
func (c *Crowd) route(actor int) *conn {
	for i := range c.conns {
		if k := c.conns[(actor+i)%len(c.conns)]; k != nil && !k.leaving {
			return k
		}
	}
	return nil
}

// begin puts the actor at the end of the connection's line.
func (c *Crowd) begin(k *conn, actor int) {
	a, l := &c.actors[actor], &k.line
	l.sent++
	a.sent, a.queued, a.conn, a.number = c.at, 0, int32(k.index), l.sent
	a.before, a.next = l.last, none
	if l.last == none {
		l.first = int32(actor)
	} else {
		c.actors[l.last].next = int32(actor)
	}
	l.last = int32(actor)
	if l.fresh == none {
		l.fresh = int32(actor)
	}
	c.under++
	if !k.dirty {
		k.dirty = true
		c.dirty = append(c.dirty, k)
	}
}

// taken notes that the server has taken all that was sent before the actor's request: those of one connection take effect in
// order.
func (c *Crowd) taken(l *line, actor int32) {
	number := c.actors[actor].number
	if number <= l.taken {
		return
	}
	l.taken = number
	for l.fresh != none && c.actors[l.fresh].number < number {
		c.actors[l.fresh].queued = cmp.Or(c.actors[l.fresh].queued, c.at)
		l.fresh = c.actors[l.fresh].next
	}
}

// leave takes the actor out of its line.
func (c *Crowd) leave(l *line, actor int32) {
	a := &c.actors[actor]
	if l.fresh == actor {
		l.fresh = a.next
	}
	if a.before == none {
		l.first = a.next
	} else {
		c.actors[a.before].next = a.next
	}
	if a.next == none {
		l.last = a.before
	} else {
		c.actors[a.next].before = a.before
	}
	a.conn = none
	c.under--
}

func (c *Crowd) take(k *conn, buf []byte) (int, error) { return c.each(k, buf, c.match) }

// match finds the request that a reply answers.
func (c *Crowd) match(k *conn, r *frames.Reply) error {
	c.heard++
	c.lookout.heard = c.at
	var actor int32
	answer := Lost
	switch r.Op {
	case frames.Leader, frames.Moved, frames.Error:
		return c.led(k, r)
	case frames.Granted, frames.Placed, frames.Timed, frames.TimedOut, frames.Busy, frames.Queued:
		actor = int32(uint32(r.Owner))
		if uint32(r.Owner) >= uint32(len(c.actors)) || c.actors[actor].tries != uint32(r.Owner>>32) || c.actors[actor].releasing {
			return c.stray(k, r)
		}
		c.acknowledge(k, &c.actors[actor])
		switch answer = Busy; r.Op {
		case frames.TimedOut:
			answer = TimedOut
		case frames.Granted, frames.Placed, frames.Timed:
			answer, c.actors[actor].token = Granted, r.Token
		case frames.Queued:
			c.actors[actor].queued, c.actors[actor].place = c.at, r.Place
			if c.onQueued != nil {
				c.onQueued(int(actor))
			}
			return nil
		}
	default:
		var under bool
		if actor, under = c.holding[r.Token]; !under {
			return c.stray(k, r)
		}
		delete(c.holding, r.Token)
		answer = Released
		if r.Op == frames.NotHeld {
			answer = NotHeld
		}
	}
	if c.actors[actor].conn != int32(k.index) || c.keys[c.actors[actor].key] != string(r.Text) {
		return c.stray(k, r)
	}
	c.taken(&k.line, actor)
	c.answered(k, actor, outcomes[answer], answer)
	if k.leaving && k.line.first == none {
		c.drop(k)
	}
	return nil
}

func (c *Crowd) stray(k *conn, r *frames.Reply) error {
	if c.log != nil {
		c.log.Stray(fmt.Sprintf("connection %d at %v: %c owner %d token %d %q", k.index, c.at, r.Op, r.Owner, r.Token, r.Text))
		return nil
	}
	return fmt.Errorf("%w: reply %c owner %d token %d %q matches no request", ErrRefused, r.Op, r.Owner, r.Token, r.Text)
}

// answered ends the actor's request, and tells the log and the player.
func (c *Crowd) answered(k *conn, actor int32, o history.Outcome, answer Answer) {
	c.leave(&k.line, actor)
	c.record(k, actor, o, answer)
	c.player.Answered(int(actor), answer)
}

// LogPendingReleases logs each release that has no reply yet as indeterminate. Call it once, after the last Step and before the
// log is checked: the next holder's grant may already have been read on another connection.
func (c *Crowd) LogPendingReleases() {
	for i := range c.actors {
		if a := &c.actors[i]; a.releasing && a.conn != none {
			c.record(c.conns[a.conn], int32(i), history.Unknown, Lost)
		}
	}
}

// record adds the actor's request to the log.
func (c *Crowd) record(k *conn, actor int32, o history.Outcome, answer Answer) {
	if c.log != nil {
		a := &c.actors[actor]
		op := history.Op{Kind: history.Acquire, Key: c.keys[a.key], Owner: uint64(a.tries)<<32 | uint64(actor), Token: a.token,
			Wait: c.waitOf(a.wait), Lease: time.Duration(a.lease) * time.Second, Call: a.sent, Return: c.at,
			Queued: a.queued, Session: int32(k.index), Node: k.node, Outcome: o}
		if a.releasing {
			op.Kind, op.Wait, op.Lease = history.Release, 0, 0
		} else if c.resumable() && a.place != 0 {
			op.Stood = []history.Stand{{Window: history.Window{From: cmp.Or(a.queued, c.at), To: c.at}, Place: a.place, Node: k.node}}
		}
		if answer == Lost {
			op.Return, op.Gone = history.Never, c.at
		}
		c.log.Add(op)
	}
}

// Step does what is due and takes the replies that are there, for timeout at most.
func (c *Crowd) Step(timeout time.Duration) error {
	c.at = c.now()
	c.lag.note(c.at - c.lag.expected)
	for c.timers.due(c.at) {
		c.player.Due(int(c.timers.next()))
	}
	c.letIn()
	c.connectAgain()
	c.watchLeader()
	if c.sendBacklog() {
		timeout = 0
	}
	if err := c.flushAll(); err != nil {
		return err
	}
	if c.at-c.swept > time.Second {
		c.sweep()
		c.freeBuffers()
		c.swept = c.at
	}
	for _, t := range []timers{c.timers, c.late} {
		if len(t) > 0 {
			timeout = max(0, min(timeout, t[0].at-c.now()))
		}
	}
	if c.redial.dialing() || c.at < c.lookout.until {
		timeout = min(timeout, redialPoll)
	}
	began := c.at
	c.lag.expected = began + timeout
	if err := c.poll(timeout, c); err != nil {
		return err
	}
	if c.failingOver() {
		c.lag.slept += c.now() - began
	} else {
		c.lag.slept += c.slept
	}
	return c.flushAll()
}

// letIn calls the player for some of the actors whose Later is due.
func (c *Crowd) letIn() {
	most := atOnce
	if c.resumable() {
		most = resumableAtOnce
	}
	for range most {
		if !c.late.due(c.at) {
			break
		}
		c.lag.late = c.at - c.late[0].at
		c.lag.note(c.lag.late)
		c.player.Due(int(c.late.next()))
	}
	c.lag.late = 0
}

func (c *Crowd) flushAll() error {
	for len(c.dirty) > 0 {
		k := c.dirty[len(c.dirty)-1]
		c.dirty = c.dirty[:len(c.dirty)-1]
		k.dirty = false
		if c.conns[k.index] != k {
			continue
		}
		if err := k.flush(c.readiness); err != nil {
			if err := c.lost(k, err); err != nil {
				return err
			}
		}
	}
	return nil
}
