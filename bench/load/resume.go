package load

import (
	"net"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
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
	if len(c.conns) > 0 && c.conns[0] != nil { // that member has answered
		t.Addr, t.Others = c.conns[0].addr, t.addresses()
	}
	if probe, err := t.connect(0, map[string]error{}); err == nil {
		probe.close()
	}
	if supported {
		c.backlog.unsent = make([][]int32, len(c.conns))
	}
	return supported
}

// acceptsTimed cancels an acquire that does not exist, and reports whether the server understood the frame.
func acceptsTimed(stream net.Conn, key string) bool {
	_ = stream.SetDeadline(time.Now().Add(probeTimeout))
	if _, err := stream.Write(frames.AppendTimed(nil, 0, 0, 0, 0, 0, key)); err != nil {
		return false
	}
	for {
		r, err := readReply(stream)
		if err != nil {
			return false
		}
		if r.Op != frames.Leader {
			unavailable := string(r.Text) == "no_leader" || string(r.Text) == "not_active"
			return r.Op != frames.Error || unavailable
		}
	}
}

// readReply reads one frame, and nothing beyond it.
func readReply(stream net.Conn) (frames.Reply, error) {
	var frame []byte
	var r frames.Reply
	next := make([]byte, 1)
	for {
		if _, err := stream.Read(next); err != nil {
			return r, err
		}
		frame = append(frame, next[0])
		n, err := frames.Decode(frame, &r)
		if n > 0 || err != nil {
			return r, err
		}
	}
}

// ExtendWaits makes each resumable acquire wait longer than the 255 s that Acquire can express. Other acquires are not affected.
// It must be called before the first Acquire.
func (c *Crowd) ExtendWaits(by time.Duration) { c.extraWait = by }

// waitOf returns the whole wait of an acquire for which Acquire was given seconds.
func (c *Crowd) waitOf(seconds uint8) time.Duration {
	wait := time.Duration(seconds) * time.Second
	if c.resumable() {
		wait += c.extraWait
	}
	return wait
}

// Resumed returns how many acquires were re-sent on a new connection.
func (c *Crowd) Resumed() int { return c.resumed }

func (c *Crowd) resumable() bool { return c.backlog.unsent != nil }
