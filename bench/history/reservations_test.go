package history

import (
	"fmt"
	"testing"
	"time"
)

// saleScript builds a history in which every request takes one millisecond, with another between two requests.
type saleScript struct {
	History
	now   time.Duration
	carts map[uint64]*Cart
}

func (s *saleScript) tick() time.Duration {
	s.now += time.Millisecond
	return s.now
}

func (s *saleScript) ask(verb Verb, serial uint64, state State) *Request {
	q := Request{Verb: verb, Target: serial, State: state, Call: s.tick(), Return: s.tick()}
	if s.carts[serial] == nil {
		s.carts[serial] = &Cart{ID: fmt.Sprint(serial), Semaphore: "door", Lease: time.Minute, Idle: time.Minute, Claim: time.Second, Since: q.Call}
		q.Target = 0
	}
	q.Cart = s.carts[serial]
	if state != Ended && state != Unreported {
		q.Serial = serial
	}
	s.Requests = append(s.Requests, q)
	return &s.Requests[len(s.Requests)-1]
}

func (s *saleScript) hold(serial, token uint64, key string) {
	q := s.ask(Put, serial, Held)
	q.Token, q.Keys, q.ExpiresIn = token, []string{key}, time.Minute
}

func (s *saleScript) control(rule Rule, permits int) *Control {
	s.Controls = append(s.Controls, Control{Semaphore: "door", Rule: rule, Permits: permits, Call: s.tick(), Return: s.tick(), Acknowledged: true})
	return &s.Controls[len(s.Controls)-1]
}

func (s *saleScript) lock(token uint64) {
	s.Ops = append(s.Ops, Op{Key: "lock", Kind: Acquire, Outcome: Granted, Token: token, Lease: time.Second, Call: s.tick(), Return: s.tick()})
}

var saleCases = []struct {
	name string
	want Rule
	play func(s *saleScript)
}{
	{"handoff", "", func(s *saleScript) { s.hold(1, 1, "a"); s.ask(Delete, 1, Unreported); s.hold(2, 2, "a") }},
	{"expiry", "", func(s *saleScript) { s.hold(1, 1, "a"); s.now += time.Minute; s.hold(2, 2, "a") }},
	{"two holders", DoubleHolder, func(s *saleScript) { s.hold(1, 1, "a"); s.hold(2, 2, "a") }},
	{"forgotten waiter", ReservationLost, func(s *saleScript) { s.ask(Put, 1, Waiting); s.ask(Poll, 1, Ended) }},
	{"reload creates another", ReservationLost, func(s *saleScript) { s.ask(Put, 1, Waiting); s.ask(Put, 1, Waiting).Serial = 2 }},
	{"missed offer", "", func(s *saleScript) { s.ask(Put, 1, Waiting); s.now += time.Second; s.ask(Poll, 1, Ended) }},
	{"stale 404", ReservationLost, func(s *saleScript) { s.hold(1, 1, "a"); s.ask(Get, 1, Ended) }},
	{"held after 204", Resurrected, func(s *saleScript) { s.hold(1, 1, "a"); s.ask(Delete, 1, Ended); s.hold(1, 1, "a") }},
	{"two tokens", GrantedTwice, func(s *saleScript) { s.hold(1, 1, "a"); s.hold(1, 2, "b") }},
	{"token of a lock", TokenReused, func(s *saleScript) { s.ask(Put, 1, Waiting); s.lock(1); s.hold(1, 1, "a") }},
	{"token falls", TokenFell, func(s *saleScript) { s.lock(2); s.hold(1, 1, "a") }},
	{"ignored serial", WrongSerial, func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.ask(Delete, 1, Ended)
		s.ask(Poll, 1, Waiting).Serial = 2
	}},
	{"overtaken", OutOfOrder, func(s *saleScript) { s.ask(Put, 1, Waiting); s.hold(2, 1, "a"); s.hold(1, 2, "b") }},
	{"late claim", "", func(s *saleScript) { s.ask(Put, 1, Waiting); s.hold(2, 2, "a"); s.hold(1, 1, "b") }},
	{"at capacity", "", func(s *saleScript) { s.control(OverCapacity, 2); s.hold(1, 1, "a"); s.hold(2, 2, "b") }},
	{"lowered capacity", OverCapacity, func(s *saleScript) {
		s.control(OverCapacity, 2)
		s.hold(1, 1, "a")
		s.control(OverCapacity, 1)
		s.hold(2, 2, "b")
	}},
	{"offered before the pause", "", func(s *saleScript) { s.pauseBehindWaiter(); s.hold(1, 4, "a") }},
	{"offered after the pause", WhileStopped, func(s *saleScript) { s.pauseBehindWaiter(); s.hold(1, 6, "a") }},
	{"resume without a response", "", func(s *saleScript) {
		s.pauseBehindWaiter()
		s.control(WhileStopped, 9).Acknowledged = false
		s.hold(1, 6, "a")
	}},
	{"early", BeforeOpening, func(s *saleScript) { s.control(BeforeOpening, 9).NotBefore = time.Second; s.hold(1, 1, "a") }},
	{"at the rate", "", func(s *saleScript) { s.grantEvery(time.Second) }},
	{"above the rate", OverRate, func(s *saleScript) { s.grantEvery(900 * time.Millisecond) }},
}

func (s *saleScript) pauseBehindWaiter() {
	s.control(WhileStopped, 9)
	s.ask(Put, 1, Waiting)
	s.control(WhileStopped, 0)
	s.lock(5)
}

func (s *saleScript) grantEvery(d time.Duration) {
	s.control(OverRate, 0).Interval = time.Second
	for i := range uint64(20) {
		s.hold(i+1, i+1, fmt.Sprint(i))
		s.now += d
	}
}

func TestReservationRules(t *testing.T) {
	for _, c := range saleCases {
		t.Run(c.name, func(t *testing.T) {
			s := &saleScript{carts: map[uint64]*Cart{}}
			c.play(s)
			r := Check(&s.History, DefaultLimits())
			falseAlarm := c.want == "" && !r.OK()
			missed := c.want != "" && !r.Has(c.want)
			if falseAlarm || missed {
				t.Errorf("got %v, want %q", r.Violations, c.want)
			}
		})
	}
}
