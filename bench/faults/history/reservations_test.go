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
	byOperator := verb == Promote || verb == Remove
	if !byOperator && (state == Waiting || state == Offered || state == Held) {
		q.Serial = serial
	}
	s.Requests = append(s.Requests, q)
	return &s.Requests[len(s.Requests)-1]
}

func (s *saleScript) hold(serial, token uint64, key string) {
	q := s.ask(Put, serial, Held)
	q.Token, q.Keys, q.ExpiresIn = token, []string{key}, time.Minute
}

// cart holds keys, where hold holds a permit.
func (s *saleScript) cart(serial, token uint64, keys ...string) {
	q := s.ask(Put, serial, Held)
	q.Token, q.Keys, q.ExpiresIn = token, keys, time.Minute
	q.Cart.Semaphore, q.Cart.Keys = "", keys
}

// pick asks for a pair of a, b, c or of x, y, and holds keys.
func (s *saleScript) pick(serial, token uint64, keys ...string) {
	s.cart(serial, token, keys...)
	c := s.carts[serial]
	c.Keys, c.Pick, c.From = nil, 2, [][]string{{"a", "b", "c"}, {"x", "y"}}
}

func (s *saleScript) patch(serial uint64, state State, token uint64, keys ...string) *Request {
	q := s.ask(Patch, serial, state)
	q.Want = keys
	if state == Held {
		q.Token, q.Keys = token, keys
	}
	return q
}

func (s *saleScript) purge(holders bool) *Purge {
	s.Purges = append(s.Purges, Purge{Semaphore: "door", Holders: holders, Call: s.tick(), Return: s.tick(), Acknowledged: true})
	return &s.Purges[len(s.Purges)-1]
}

// overtake admits a newcomer, and then the waiter with serial 1.
func (s *saleScript) overtake() {
	s.hold(2, 1, "a")
	s.hold(1, 2, "b")
}

// changeLeader has a new leader begin after that long.
func (s *saleScript) changeLeader(after time.Duration) {
	s.Unstable = append(s.Unstable, Window{s.now + after, s.now + after + time.Second})
}

// comeBack has a waiter return after that long.
func (s *saleScript) comeBack(after time.Duration) {
	s.ask(Put, 1, Waiting)
	s.now += after
	s.ask(Poll, 1, Waiting)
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
	{"waiting list overtaken", OutOfOrder, func(s *saleScript) {
		s.ask(Put, 1, Waiting).Cart.Idle = 2 * time.Hour
		s.now += time.Minute
		s.overtake()
	}},
	{"present waiter overtaken", PassedOverEarly, func(s *saleScript) { s.ask(Put, 1, Waiting); s.overtake() }},
	{"overtaken within the hint", PassedOverEarly, func(s *saleScript) {
		s.ask(Put, 1, Waiting).PollAfter = 10 * time.Second
		s.now += 10 * time.Second
		s.overtake()
	}},
	{"overtaken and never granted", PassedOverEarly, func(s *saleScript) {
		s.ask(Put, 1, Waiting).PollAfter = 30 * time.Second
		s.hold(2, 1, "a")
		s.now += 20 * time.Second
		s.ask(Poll, 1, Waiting)
	}},
	{"stale waiting", "", func(s *saleScript) { s.ask(Put, 1, Waiting); s.hold(2, 2, "a"); s.ask(Poll, 1, Waiting) }},
	{"overdue", "", func(s *saleScript) { s.ask(Put, 1, Waiting); s.now += time.Second; s.overtake() }},
	{"unseen offer missed", "", func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.hold(2, 2, "a")
		s.now += time.Second
		s.ask(Poll, 1, Waiting)
		s.hold(1, 3, "b")
	}},
	{"slow poll", "", func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.hold(2, 2, "a")
		s.ask(Poll, 1, Waiting).Return += time.Second
		s.now += time.Second
		s.hold(1, 3, "b")
	}},
	{"lost rank", RankLost, func(s *saleScript) { s.comeBack(5 * time.Second); s.overtake() }},
	{"hidden tab overtaken", RankLost, func(s *saleScript) { s.comeBack(40 * time.Second); s.now += 25 * time.Second; s.overtake() }},
	{"overdue after a long gap", "", func(s *saleScript) { s.comeBack(2 * time.Minute); s.overtake() }},
	{"second request after a long gap", RankLost, func(s *saleScript) { s.comeBack(2 * time.Minute); s.ask(Get, 1, Waiting); s.overtake() }},
	{"first request to a new leader", "", func(s *saleScript) { s.changeLeader(time.Second); s.comeBack(20 * time.Second); s.overtake() }},
	{"second request to a new leader", RankLost, func(s *saleScript) {
		s.changeLeader(time.Second)
		s.comeBack(20 * time.Second)
		s.ask(Get, 1, Waiting)
		s.overtake()
	}},
	{"present waiter overtaken under a new leader", PassedOverEarly, func(s *saleScript) { s.changeLeader(0); s.comeBack(0); s.overtake() }},
	{"promotion", "", func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.ask(Put, 2, Waiting)
		s.ask(Promote, 2, Unreported)
		s.overtake()
	}},
	{"ignored promotion", PromotionIgnored, func(s *saleScript) {
		s.ask(Put, 2, Waiting)
		s.ask(Put, 1, Waiting)
		s.ask(Promote, 1, Waiting)
		s.lock(1)
		s.hold(2, 2, "a")
		s.hold(1, 3, "b")
	}},
	{"released", "", func(s *saleScript) { s.hold(1, 1, "a"); s.ask(Delete, 1, Ended).Cause = ByRelease }},
	{"released by nobody", WrongCause, func(s *saleScript) { s.comeBack(time.Hour); s.ask(Poll, 1, Ended).Cause = ByRelease }},
	{"removed", "", func(s *saleScript) {
		s.hold(1, 1, "a")
		s.ask(Remove, 1, Unreported)
		s.ask(Delete, 1, Ended).Cause = ByRemoval
	}},
	{"removed by nobody", WrongCause, func(s *saleScript) { s.hold(1, 1, "a"); s.ask(Delete, 1, Ended).Cause = ByRemoval }},
	{"held after its removal", Resurrected, func(s *saleScript) { s.hold(1, 1, "a"); s.ask(Remove, 1, Ended); s.hold(1, 1, "a") }},
	{"expired early", WrongCause, func(s *saleScript) { s.hold(1, 1, "a"); s.ask(Delete, 1, Ended).Cause = ByExpiry }},
	{"idle", "", func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.now += time.Minute
		s.ask(Poll, 1, Ended).Cause = ByIdleness
	}},
	{"idle early", WrongCause, func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.now += time.Second
		s.ask(Poll, 1, Ended).Cause = ByIdleness
	}},
	{"ended by its first miss", WrongCause, func(s *saleScript) { s.missOffers(1) }},
	{"ended by its third miss", "", func(s *saleScript) { s.missOffers(3) }},
	{"two causes", WrongCause, func(s *saleScript) { s.missOffers(3); s.ask(Delete, 1, Ended).Cause = ByRelease }},
	{"purged", "", func(s *saleScript) { s.ask(Put, 1, Waiting); s.purge(false); s.ask(Poll, 1, Ended).Cause = ByRemoval }},
	{"granted after a purge", PurgeIgnored, func(s *saleScript) { s.ask(Put, 1, Waiting); s.purge(false); s.lock(1); s.hold(1, 2, "a") }},
	{"granted after a failed purge", "", func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.purge(false).Acknowledged = false
		s.lock(1)
		s.hold(1, 2, "a")
	}},
	{"holder spared", "", func(s *saleScript) { s.hold(1, 1, "a"); s.purge(false); s.hold(1, 1, "a") }},
	{"holder not spared", ReservationLost, func(s *saleScript) { s.hold(1, 1, "a"); s.purge(false); s.ask(Get, 1, Ended) }},
	{"holder outlives a purge", PurgeIgnored, func(s *saleScript) { s.hold(1, 1, "a"); s.purge(true); s.hold(1, 1, "a") }},
	{"cart change", "", func(s *saleScript) { s.cart(1, 1, "a", "b"); s.patch(1, Held, 2, "b", "c"); s.cart(2, 3, "a") }},
	{"repeated cart change", "", func(s *saleScript) { s.cart(1, 1, "a"); s.patch(1, Held, 2, "b"); s.patch(1, Held, 2, "b") }},
	{"cart change without a response", "", func(s *saleScript) { s.cart(1, 1, "a"); s.patch(1, Unreported, 0, "b"); s.cart(2, 3, "a") }},
	{"kept key freed", KeptKeyFreed, func(s *saleScript) { s.cart(1, 1, "a"); s.patch(1, Unreported, 0, "a", "b"); s.cart(2, 3, "a") }},
	{"rejected change frees a key", KeptKeyFreed, func(s *saleScript) { s.cart(1, 1, "a"); s.patch(1, Rejected, 0, "b"); s.cart(2, 3, "a") }},
	{"change takes a held key", DoubleHolder, func(s *saleScript) { s.cart(1, 1, "a"); s.cart(2, 2, "b"); s.patch(2, Held, 3, "a") }},
	{"change keeps the token", WrongCart, func(s *saleScript) { s.cart(1, 1, "a"); s.patch(1, Held, 1, "b") }},
	{"change to other keys", WrongCart, func(s *saleScript) { s.cart(1, 1, "a"); s.patch(1, Held, 2, "b", "c").Keys = []string{"b"} }},
	{"change undone", WrongCart, func(s *saleScript) { s.cart(1, 1, "a"); s.patch(1, Held, 2, "b"); s.cart(1, 1, "a") }},
	{"picks", "", func(s *saleScript) { s.cart(1, 1, "a"); s.pick(2, 2, "b", "c"); s.pick(3, 3, "x", "y") }},
	{"pick with a gap", WrongCart, func(s *saleScript) { s.pick(1, 1, "a", "c") }},
	{"pick across lists", WrongCart, func(s *saleScript) { s.pick(1, 1, "c", "x") }},
	{"pick of a held key", DoubleHolder, func(s *saleScript) { s.cart(1, 1, "b"); s.pick(2, 2, "a", "b") }},
	{"pick of worse seats", WorseRun, func(s *saleScript) { s.cart(1, 1, "a"); s.pick(2, 2, "x", "y") }},
	{"pick overtakes a waiter", OutOfOrder, func(s *saleScript) {
		s.ask(Put, 1, Waiting)
		s.pick(2, 1, "a", "b")
		s.ask(Delete, 2, Ended)
		s.cart(1, 2, "a")
	}},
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

func (s *saleScript) missOffers(n int) {
	s.ask(Put, 1, Waiting)
	for range n - 1 {
		s.now += 2 * time.Second
		s.ask(Poll, 1, Waiting)
	}
	s.now += 2 * time.Second
	s.ask(Poll, 1, Ended).Cause = ByMiss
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
