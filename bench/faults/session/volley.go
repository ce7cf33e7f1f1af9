package session

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

const (
	volleySides = 4                     // sessions
	volleyKeys  = 32                    // keys that each holds, and as many that it then asks for
	volleyLease = 20 * time.Second      // longer than what comes between a fault and Settle
	volleyPace  = 50 * time.Microsecond // between two pairs of requests
	volleyWait  = 200 * time.Millisecond
)

// ErrVolley says that a volley could not be had, or its end not be learnt.
var ErrVolley = errors.New("session: volley")

// Volley is a burst of requests for a fault to fall into, on keys that nobody else uses: some sessions release what they
// hold and ask for as much again. What is answered must last whatever comes then, which Settle puts to the test.
type Volley struct {
	crew    *Crew
	sides   []*side
	firing  sync.WaitGroup
	answers atomic.Int32
	enough  int32 // answers after which amid is closed
	amid    chan struct{}
}

type side struct {
	s           *Session
	held, fired []*Call
}

// Aim makes the volley ready: sessions with a place, and what they are to release.
func (c *Crew) Aim(place int) (*Volley, error) {
	v := &Volley{crew: c, amid: make(chan struct{})}
	p := c.route.Places[place]
	for range volleySides {
		s, err := c.dialer.Dial(p.Addr, p.Node())
		if err != nil {
			v.close()
			return nil, fmt.Errorf("%w: %w", ErrVolley, err)
		}
		x := &side{s: s}
		v.sides = append(v.sides, x)
		for range volleyKeys {
			call, err := v.acquire(x)
			if err != nil {
				v.close()
				return nil, fmt.Errorf("%w: %w", ErrVolley, err)
			}
			x.held = append(x.held, call)
		}
	}
	for _, x := range v.sides {
		for _, call := range x.held {
			if <-call.Done; call.Op.Outcome != history.Granted {
				v.close()
				return nil, fmt.Errorf("%w: %v", ErrVolley, &call.Op)
			}
		}
	}
	return v, nil
}

// Size is the number of answers to a volley.
func (v *Volley) Size() int { return volleySides * volleyKeys * 2 }

func (v *Volley) acquire(x *side) (*Call, error) {
	key := fmt.Sprintf("%s/volley/%d", v.crew.load.Prefix, v.crew.probes.Add(1))
	return x.s.Acquire(key, 0, volleyLease, false)
}

// Fire sends the requests and returns when some of the answers have come, while the rest is under way; with 0 at once.
func (v *Volley) Fire(answers int) {
	v.enough = int32(answers)
	for _, x := range v.sides {
		sent := make(chan *Call, 2*volleyKeys) // all of them: the sender never waits
		// Ends when all is sent, or with the session.
		v.firing.Go(func() { v.send(x, sent) })
		// Ends when everything sent has its outcome: with the session at the latest.
		v.firing.Go(func() { v.count(sent) })
	}
	if answers == 0 {
		return
	}
	select {
	case <-v.amid:
	case <-time.After(volleyWait):
	}
}

func (v *Volley) send(x *side, sent chan<- *Call) {
	defer close(sent)
	for _, h := range x.held {
		r, err := x.s.Release(h.Op.Key, h.Op.Token)
		if err != nil {
			return
		}
		x.fired = append(x.fired, r)
		sent <- r
		a, err := v.acquire(x)
		if err != nil {
			return
		}
		x.fired = append(x.fired, a)
		sent <- a
		time.Sleep(volleyPace)
	}
}

func (v *Volley) count(sent <-chan *Call) {
	for call := range sent {
		<-call.Done
		if o := call.Op.Outcome; (o == history.Granted || o == history.Released) && v.answers.Add(1) == v.enough {
			close(v.amid)
		}
	}
}

func (v *Volley) close() {
	for _, x := range v.sides {
		x.s.Close()
	}
}

// Settle ends the volley, and gives back at whoever leads now what it was granted, and once more what was released. What
// is answered then is for the history to judge: N to a grant, or R to what was released, shows that an answer did not
// last. It returns the number of those answers.
func (v *Volley) Settle(within time.Duration) (answered int, err error) {
	v.close()
	v.firing.Wait()
	var again []history.Op
	for _, x := range v.sides {
		for _, call := range x.fired {
			if o := call.Op.Outcome; o == history.Granted || o == history.Released {
				again = append(again, call.Op)
			}
		}
	}
	answered = len(again)
	for end := time.Now().Add(within); len(again) > 0 && time.Now().Before(end); {
		if again = v.crew.giveBack(again); len(again) > 0 && !v.crew.sleep(redial) {
			break
		}
	}
	if len(again) > 0 {
		return answered, fmt.Errorf("%w: %d of %d releases were not answered within %v, first %v", ErrVolley, len(again),
			answered, within, &again[0])
	}
	return answered, nil
}

// giveBack releases grants on a session of its own, and returns those for which that was not answered.
func (c *Crew) giveBack(grants []history.Op) (rest []history.Op) {
	at := c.route.Leader()
	p := c.route.Places[at]
	s, err := c.dialer.Dial(p.Addr, p.Node())
	if err != nil {
		c.route.next(at)
		return grants
	}
	defer s.Close()
	calls := make([]*Call, len(grants))
	for i, g := range grants {
		calls[i], _ = s.Release(g.Key, g.Token) // nil when the session has ended
	}
	refused := false
	for i, call := range calls {
		if call == nil {
			rest = append(rest, grants[i])
			continue
		}
		<-call.Done
		refused = refused || call.Op.Outcome == history.Refused
		if call.Op.Outcome != history.Released && call.Op.Outcome != history.NotHeld {
			rest = append(rest, grants[i])
		}
	}
	if refused {
		c.route.next(at)
	}
	return rest
}
