package load

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// The pace of the Go and Ruby clients.
const (
	sendWindow     = 256              // acquires per connection without a first reply
	resendInterval = 50 * time.Minute // per waiter with a lease of 30 s
	probeInterval  = 5 * time.Second  // per connection
)

const (
	queuesLease    = 250 // seconds
	queuesPatience = 30 * time.Second
)

// Queues keeps very many resumable acquires waiting in a server. Like a real client, each of its clients is connected to every member
// and uses the connection to the leader. Any rejection is an error.
type Queues struct {
	poller  *poller
	keys    []string
	waiters []queuedWaiter // waiter i has owner i+1, and belongs to client i modulo their number
	clients []queuesClient
	holders []queuesHolder // by key

	unanswered int // waiters whose latest acquire has no reply yet
	grants     int // in all
	closed     bool
	cycling    bool          // holders release at once and queue again
	hold       time.Duration // with Return: how long holders keep a key
}

type queuedWaiter struct {
	place, token uint64
	pending      bool
}

type queuesClient struct {
	conn      *conn // nil: the leader is gone
	next      int   // waiter to send
	inFlight  int
	lastPlace uint64
}

type queuesHolder struct {
	waiter int
	token  uint64 // 0: released
	since  time.Duration
}

// NewQueues connects the clients; t.Addr must be the leader. Besides the waiters, there is one holder per key.
func NewQueues(t Target, clients, keys, waiters int) (*Queues, error) {
	members := 1 + len(t.Others)
	p, err := newPoller(t, clients*members)
	if err != nil {
		return nil, err
	}
	q := &Queues{
		poller: p, keys: newKeys(keys, MinKeyBytes), waiters: make([]queuedWaiter, keys+waiters),
		clients: make([]queuesClient, clients), holders: make([]queuesHolder, keys),
	}
	for i := range q.clients {
		q.clients[i] = queuesClient{conn: p.conns[i*members], next: i}
	}
	return q, nil
}

// Close disconnects all clients. Further calls do nothing.
func (q *Queues) Close() {
	if !q.closed {
		q.closed = true
		_ = q.poller.Close()
	}
}

// Arrive sends every acquire, and returns when each is queued or granted.
func (q *Queues) Arrive() error {
	q.unanswered = len(q.waiters)
	// Each client starts with one acquire, in random order. Otherwise the heads of the queues would belong to the clients that
	// return first after a failover, which would hide overtaking.
	for _, i := range rand.Perm(len(q.clients)) {
		if err := q.fillWindow(&q.clients[i], 1); err != nil {
			return err
		}
	}
	return q.until(func() (bool, error) { return q.unanswered == 0, nil })
}

// Idle sends only the periodic re-sends and liveness probes, evenly spaced, for d. Clients probe only a connection that has been silent
// for probeInterval, so re-sends take the place of probes.
func (q *Queues) Idle(d time.Duration) error {
	perSecond := max(float64(len(q.waiters))/resendInterval.Seconds(), float64(len(q.clients))/probeInterval.Seconds())
	from, sent := q.poller.now(), 0
	return q.until(func() (bool, error) {
		passed := min(q.poller.now()-from, d)
		for ; float64(sent) < passed.Seconds()*perSecond; sent++ {
			i := (len(q.waiters)/2 + sent) % len(q.waiters)
			q.unanswered++
			q.acquire(i)
			if err := q.flush(q.clientOf(i)); err != nil {
				return false, err
			}
		}
		return passed == d && q.unanswered == 0, nil
	})
}

// Cycle has every holder release at once and queue again, for d. It returns the handoffs per second.
func (q *Queues) Cycle(d time.Duration) (float64, error) {
	from, grants := q.poller.now(), q.grants
	q.cycling = true
	if err := q.releaseAfter(0); err != nil {
		return 0, err
	}
	err := q.until(func() (bool, error) {
		q.cycling = q.poller.now()-from < d
		return !q.cycling && q.unanswered == 0, nil
	})
	return float64(q.grants-grants) / (q.poller.now() - from).Seconds(), err
}

// Return is for after the leader's death: each client re-sends its acquires to the next leader, oldest first. Meanwhile holders
// release when they have held for hold. It returns when every waiter is back at its place, or granted.
func (q *Queues) Return(hold time.Duration) error {
	q.unanswered, q.hold = len(q.waiters)-q.grants, hold
	for i := range q.clients {
		q.clients[i] = queuesClient{next: i}
	}
	return q.until(func() (bool, error) { return q.unanswered == 0, q.releaseAfter(hold) })
}

// Drain has every waiter granted. Nobody else may use the server: releases are pipelined by predicting its tokens, from next on.
func (q *Queues) Drain(next uint64) error {
	left, tokens := make([]int, len(q.keys)), make([]uint64, len(q.keys))
	for i, w := range q.waiters {
		if w.token == 0 {
			left[q.keyOf(i)]++
		}
	}
	for k, h := range q.holders {
		tokens[k] = h.token
	}
	c, asked, k := &q.clients[0], q.grants, 0
	return q.until(func() (bool, error) {
		for ; asked < min(len(q.waiters), q.grants+4*sendWindow); k = (k + 1) % len(q.keys) {
			if left[k] > 0 {
				c.conn.out = frames.AppendRelease(c.conn.out, tokens[k], q.keys[k])
				tokens[k] = next
				next++
				left[k]--
				asked++
			}
		}
		return q.grants == len(q.waiters), q.flush(c)
	})
}

// Overtaking counts the grants that went before a waiter with an earlier place, and returns the count of the worst key.
func (q *Queues) Overtaking() (worst int) {
	byKey := make([][]queuedWaiter, len(q.keys))
	for i, w := range q.waiters {
		byKey[q.keyOf(i)] = append(byKey[q.keyOf(i)], w)
	}
	for _, queue := range byKey {
		slices.SortFunc(queue, func(a, b queuedWaiter) int { return cmp.Compare(a.place, b.place) })
		n, latest := 0, uint64(0)
		for _, w := range queue {
			token := cmp.Or(w.token, math.MaxUint64)
			if token < latest {
				n++
			}
			latest = max(latest, token)
		}
		worst = max(worst, n)
	}
	return worst
}

func (q *Queues) until(step func() (done bool, err error)) error {
	q.poller.at = q.poller.now()
	for q.poller.now()-q.poller.at < queuesPatience {
		done, err := step()
		if done || err != nil {
			return err
		}
		if err := q.poller.poll(time.Millisecond, q); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: %d acquires are unanswered", ErrStalled, q.unanswered)
}

func (q *Queues) keyOf(i int) int { return (i/len(q.clients) + i%len(q.clients)) % len(q.keys) }

func (q *Queues) clientOf(i int) *queuesClient { return &q.clients[i%len(q.clients)] }

func (q *Queues) flush(c *queuesClient) error { return c.conn.flush(q.poller.readiness) }

func (q *Queues) acquire(i int) {
	c, w := q.clientOf(i), &q.waiters[i]
	c.conn.out = frames.AppendTimed(c.conn.out, time.Hour, queuesLease, 0, uint64(i+1), w.place, q.keys[q.keyOf(i)])
	c.inFlight++
	w.pending = true
}

func (q *Queues) fillWindow(c *queuesClient, window int) error {
	for ; c.next < len(q.waiters) && c.inFlight < window; c.next += len(q.clients) {
		if q.waiters[c.next].token == 0 {
			q.acquire(c.next)
		}
	}
	return q.flush(c)
}

func (q *Queues) releaseAfter(hold time.Duration) error {
	for k := range q.holders {
		h := &q.holders[k]
		c := q.clientOf(h.waiter)
		if h.token == 0 || c.conn == nil || q.poller.now()-h.since < hold {
			continue
		}
		c.conn.out = frames.AppendRelease(c.conn.out, h.token, q.keys[k])
		h.token = 0
		if q.cycling {
			q.waiters[h.waiter] = queuedWaiter{}
			q.unanswered++
			q.acquire(h.waiter)
		}
		if err := q.flush(c); err != nil {
			return err
		}
	}
	return nil
}

// connsOf returns the client of a connection, and all connections of that client. The first is to the first leader.
func (q *Queues) connsOf(c *conn) (*queuesClient, []*conn) {
	members := len(q.poller.conns) / len(q.clients)
	i := c.index / members
	return &q.clients[i], q.poller.conns[i*members:][:members]
}

func (q *Queues) take(c *conn, buf []byte) (int, error) {
	n, err := q.poller.each(c, buf, q.reply)
	if err == nil && (q.cycling || q.hold > 0) { // clients send releases before acquires
		err = q.releaseAfter(q.hold)
	}
	client, _ := q.connsOf(c)
	if err == nil && client.conn != nil {
		err = q.fillWindow(client, sendWindow)
	}
	return n, err
}

func (q *Queues) reply(c *conn, r *frames.Reply) error {
	client, conns := q.connsOf(c)
	answersAcquire := r.Op == frames.Queued || r.Op == frames.Timed
	knownOwner := r.Owner >= 1 && r.Owner <= uint64(len(q.waiters))
	switch {
	case r.Op == frames.Leader:
		for _, to := range conns[1:] {
			if client.conn == nil && to.addr == string(r.Text) {
				client.conn = to
			}
		}
		return nil
	case r.Op == frames.Released:
		return nil
	case !answersAcquire || !knownOwner:
		return fmt.Errorf("%w: %c %s", ErrRefused, r.Op, r.Text)
	}
	i := int(r.Owner - 1)
	w := &q.waiters[i]
	if w.pending {
		w.pending = false
		client.inFlight--
		q.unanswered--
	}
	switch {
	case r.Op == frames.Queued && w.place != 0 && w.place != r.Place:
		return fmt.Errorf("%w: owner %d lost its queue position", ErrRefused, r.Owner)
	case r.Op == frames.Queued && w.place == 0:
		if r.Place <= client.lastPlace {
			return fmt.Errorf("%w: owner %d was queued before an earlier acquire of its connection", ErrRefused, r.Owner)
		}
		w.place, client.lastPlace = r.Place, r.Place
	case r.Op == frames.Timed && w.token == 0:
		w.token = r.Token
		q.grants++
		q.holders[q.keyOf(i)] = queuesHolder{waiter: i, token: r.Token, since: q.poller.at}
	}
	return nil
}

func (q *Queues) lost(c *conn, err error) error {
	client, conns := q.connsOf(c)
	toKilledLeader := c == conns[0] && c != client.conn
	if !toKilledLeader {
		return err
	}
	q.poller.remove(c.fd)
	return nil
}
