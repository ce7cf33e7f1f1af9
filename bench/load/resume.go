package load

import (
	"net"
	"time"

	"github.com/ticketing-go/ticketing/bench/frames"
)

const (
	// resumeWindow is how many resumable acquires of one connection may lack their first reply. Releases wait behind no more than these.
	resumeWindow = 16
	// electionPause keeps reconnecting clients from taking the processor that an election needs.
	electionPause = 100 * time.Millisecond
	probeTimeout  = 3 * time.Second
)

// UseResumable makes the crowd send resumable acquires if the server supports the W frame, and reports whether it does. Such an
// acquire is never Lost: it is re-sent with its owner and position, so it also recovers a grant whose reply died with a leader.
// It must be called before the first Acquire.
func (c *Crowd) UseResumable() bool {
	t, supported := c.redial.target, false
	t.Greet = func(stream net.Conn) error {
		err := login(stream, t.Token)
		supported = err == nil && acceptsTimed(stream, c.keys[0])
		return err
	}
	if probe, err := t.connect(0, map[string]error{}); err == nil {
		probe.close()
	}
	if supported {
		c.unsent = make([][]int32, len(c.conns))
	}
	return supported
}

// acceptsTimed cancels an acquire that does not exist, and reports whether the server understood the frame.
func acceptsTimed(stream net.Conn, key string) bool {
	_ = stream.SetDeadline(time.Now().Add(probeTimeout))
	if _, err := stream.Write(frames.AppendTimed(nil, 0, 0, 0, 0, 0, key)); err != nil {
		return false
	}
	var frame []byte
	next := make([]byte, 1)
	for {
		if _, err := stream.Read(next); err != nil {
			return false
		}
		frame = append(frame, next[0])
		var r frames.Reply
		n, err := frames.Decode(frame, &r)
		if err != nil {
			return false
		}
		if n > 0 && r.Op != frames.Leader {
			unavailable := string(r.Text) == "no_leader" || string(r.Text) == "not_active"
			return r.Op != frames.Error || unavailable
		}
		frame = frame[n:]
	}
}

// Resumed returns how many acquires were re-sent on a new connection.
func (c *Crowd) Resumed() int { return c.resumed }

func (c *Crowd) resumable() bool { return c.unsent != nil }

// enqueue sends a new resumable acquire, behind the older ones of its connection.
func (c *Crowd) enqueue(actor int) {
	a, index := &c.actors[actor], actor%len(c.conns)
	a.sent, a.place = 0, 0
	c.unsent[index] = append(c.unsent[index], int32(actor))
	c.fillWindow(c.conns[index])
}

// fillWindow sends as many of the connection's unsent acquires as the window allows. k may be nil.
func (c *Crowd) fillWindow(k *conn) {
	if !c.resumable() || k == nil || k.leaving {
		return
	}
	for k.unacknowledged < resumeWindow && len(c.unsent[k.index]) > 0 {
		actor := c.unsent[k.index][0]
		c.unsent[k.index] = c.unsent[k.index][1:]
		a := &c.actors[actor]
		first := a.sent
		c.begin(k, int(actor))
		if first != 0 {
			a.sent = first
			c.resumed++
		}
		age := c.at - a.sent
		wait := max(time.Millisecond, time.Duration(a.wait)*time.Second-age)
		k.out = frames.AppendTimed(k.out, wait, a.lease, age, uint64(a.tries)<<32|uint64(actor), a.place, c.keys[a.key])
		a.unacknowledged = true
		k.unacknowledged++
	}
}

// acknowledge takes note of a reply to the actor's acquire.
func (c *Crowd) acknowledge(k *conn, a *actor) {
	if a.unacknowledged {
		a.unacknowledged = false
		k.unacknowledged--
		c.fillWindow(k)
	}
}

// suspend takes the resumable acquires off a lost connection. Its successor sends them first, oldest first.
func (c *Crowd) suspend(k *conn) {
	var waiting []int32
	for actor := k.line.first; actor != none; actor = c.actors[actor].next {
		if !c.actors[actor].releasing {
			c.leave(&k.line, actor)
			waiting = append(waiting, actor)
		}
	}
	c.unsent[k.index] = append(waiting, c.unsent[k.index]...)
}
