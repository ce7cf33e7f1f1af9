package load

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	// lookoutAfter is the silence after which the members are asked who leads. It is shorter than an election.
	lookoutAfter = 150 * time.Millisecond
	// lookoutFor is how long the crowd listens to them before it asks again.
	lookoutFor = time.Second
	// noticesKept is ample for the notices of all members between two Steps. Further ones are dropped, and asked for again.
	noticesKept = 64
)

// lookout finds the successor of a leader that has fallen silent without closing its connections. A real client stays connected
// to every member for their leader notices. A crowd connects to them only during a silence, and otherwise takes no extra connection.
type lookout struct {
	heard   time.Duration // the last reply
	until   time.Duration // the end of the present round of listening
	notices chan string   // addresses of leaders
	named   string        // the leader in the last notice, on any connection
	changed bool          // connections to an earlier leader may be left
}

// note records a leader notice.
func (l *lookout) note(leader string) {
	if l.named != "" && l.named != leader {
		l.changed = true
	}
	l.named = leader
}

// members returns the given addresses, and those that connections were directed to.
func (c *Crowd) members() []string {
	all := c.redial.target.addresses()
	for addr := range c.redial.nodes { // order does not matter
		if !slices.Contains(all, addr) {
			all = append(all, addr)
		}
	}
	return all
}

// watchLeader follows the notices that have come, and starts a round of listening if the crowd waits in silence.
func (c *Crowd) watchLeader() {
	l := &c.lookout
	for len(l.notices) > 0 {
		c.moveTo(<-l.notices)
	}
	if c.at < l.until || c.at-l.heard < lookoutAfter {
		return
	}
	members := c.members()
	idle := c.under == 0 && c.Up() == len(c.conns)
	if idle || len(members) == 1 {
		return
	}
	if l.notices == nil {
		l.notices = make(chan string, noticesKept)
	}
	l.until = c.at + lookoutFor
	for _, addr := range members {
		go listen(c.redial.target, addr, l.notices) // ends after lookoutFor
	}
}

// moveTo follows a notice. Connections move only if the leader is news, because they may reach it by another address.
func (c *Crowd) moveTo(leader string) {
	l := &c.lookout
	news := l.changed || l.named != leader
	l.named, l.changed = leader, false
	c.redial.follow(leader)
	if !news {
		return
	}
	for _, k := range c.conns {
		if k != nil && k.addr != leader {
			c.drop(k)
		}
	}
	c.redial.hurry()
}

// listen passes on a member's leader notices for lookoutFor.
func listen(t Target, addr string, notices chan<- string) {
	converse(t, addr, lookoutFor, func(stream net.Conn) error {
		for {
			r, err := readReply(stream)
			if err != nil {
				return err
			}
			if r.Op != frames.Leader || len(r.Text) == 0 {
				continue
			}
			select {
			case notices <- string(r.Text):
			default:
			}
		}
	})
}

// Granting returns the address of a member that grants key on a new connection, or "" if none does. The key must be free, and is
// left to expire after a second.
func (c *Crowd) Granting(key string) string {
	for _, addr := range c.members() {
		granted := false
		converse(c.redial.target, addr, probeTimeout, func(stream net.Conn) error {
			_, err := stream.Write(frames.AppendAcquire(nil, 0, 1, 1, key))
			r := frames.Reply{Op: frames.Leader}
			for err == nil && r.Op == frames.Leader {
				r, err = readReply(stream)
			}
			granted = err == nil && r.Op == frames.Granted
			return err
		})
		if granted {
			return addr
		}
	}
	return ""
}

// converse runs talk on an authenticated connection of its own, all within limit. If addr cannot be reached, talk is not called.
func converse(t Target, addr string, limit time.Duration, talk func(net.Conn) error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	t.Greet = func(stream net.Conn) error {
		if err := login(stream, t.Token); err != nil {
			return err
		}
		return talk(stream)
	}
	if k, err := connect(ctx, t, addr); err == nil {
		k.close()
	}
}
