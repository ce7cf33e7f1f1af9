package locktable_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// namedTable is a leader that keeps its replies.
type namedTable struct {
	*saleTable
	replies []locktable.Reply
}

var holderSession, otherSession = session(0, 1, 1), session(0, 2, 1)

func newNamedTable() *namedTable {
	n := &namedTable{}
	keep := sinkFunc(func(r *locktable.Reply) { n.replies = append(n.replies, *r) })
	n.saleTable = &saleTable{Table: locktable.New(roomy, 1, keep), recorded: func(*locktable.Record) {}}
	n.SetWallClock(0, time.Hour) // so that no serial is next to 0, which means any
	n.lead()
	return n
}

// told returns the first reply of a kind that a session has got, or nil.
func (n *namedTable) told(s locktable.Session, kind locktable.Kind) *locktable.Reply {
	n.flush()
	i := slices.IndexFunc(n.replies, func(r locktable.Reply) bool { return r.Session == s && r.Kind == kind })
	if i < 0 {
		return nil
	}
	return &n.replies[i]
}

func shopsAcquire(flags locktable.Flags) locktable.Acquire {
	return locktable.Acquire{
		Session: holderSession, ID: 7, Client: "shop", Flags: flags, Keys: keySet("seat-1"), Wait: time.Minute, Lease: time.Minute,
	}
}

// releaseRoutes are the states in which a release can find its grant. Each sends it, and some delay its decision.
var releaseRoutes = map[string]func(n *namedTable, send func()){
	"held": func(n *namedTable, send func()) {
		n.flush()
		send()
	},
	"after its holder has disconnected": func(n *namedTable, send func()) {
		n.flush()
		n.Leave(n.now, holderSession, false)
		send()
	},
	"from a session that then disconnects": func(n *namedTable, send func()) {
		n.flush()
		send()
		n.Leave(n.now, otherSession, false)
	},
	"on the next leader": func(n *namedTable, send func()) {
		n.flush()
		n.Lose(n.now)
		n.lead()
		send()
	},
	"behind a refused record": func(n *namedTable, send func()) {
		n.flush()
		n.Acquire(n.now, &locktable.Acquire{Session: session(0, 3, 1), Keys: keySet("other"), Wait: time.Minute, Lease: time.Minute})
		record := n.Propose(n.now)
		n.Refuse(n.now, record.By, record.Seq)
		send()
		n.advance(time.Second)
	},
}

func TestOnlyTheExactNameTokenAndKeyEndOrRenewAGrant(t *testing.T) {
	for route, deliver := range releaseRoutes {
		for _, renews := range []bool{false, true} {
			takesEffect := func(change func(*locktable.Release)) bool {
				n := newNamedTable()
				release := locktable.Release{Session: otherSession, Client: "shop", Token: n.NextToken(), Keys: keySet("seat-1")}
				change(&release)
				n.Acquire(n.now, new(shopsAcquire(locktable.Placed)))
				if !renews {
					deliver(n, func() { n.Release(n.now, &release) })
					n.flush()
					return n.LookupKey("seat-1") == locktable.Free
				}
				deliver(n, func() { n.Extend(n.now, &release, 4*time.Minute) })
				n.flush()
				n.run(3 * time.Minute)
				return n.LookupKey("seat-1") == locktable.Held
			}

			// The empty name is the operator's.
			seeds.Only(t, route, "shop", func(name string) bool {
				return takesEffect(func(r *locktable.Release) { r.Client = name })
			}, "")
			seeds.Only(t, route, "seat-1", func(key string) bool {
				return key != "" && takesEffect(func(r *locktable.Release) { r.Keys = keySet(key) })
			})
			for name, change := range map[string]func(*locktable.Release){
				"a nameless client":  func(r *locktable.Release) { r.Client = "-" },
				"the token before":   func(r *locktable.Release) { r.Token-- },
				"the token after":    func(r *locktable.Release) { r.Token++ },
				"the token's end":    func(r *locktable.Release) { r.Token += 1 << 32 },
				"one more key":       func(r *locktable.Release) { r.Keys = keySet("seat-1", "seat-2") },
				"a release by a key": func(r *locktable.Release) { r.Flags, r.Token = locktable.ByKey, 0 },
			} {
				if takesEffect(change) {
					t.Errorf("%s: %s takes effect", route, name)
				}
			}
		}
	}
}

func TestOnlyTheExactNameReleasesByKey(t *testing.T) {
	seeds.Only(t, "the name", "shop", func(name string) bool {
		n := newNamedTable()
		n.Acquire(n.now, new(shopsAcquire(locktable.ByKey)))
		n.flush()
		n.Leave(n.now, holderSession, false)
		n.Release(n.now, &locktable.Release{Session: otherSession, Client: name, Flags: locktable.ByKey, Keys: keySet("seat-1")})
		return n.told(otherSession, locktable.Released) != nil
	}, "")
}

// An acquire that passes for a copy of another gets its token, or calls it off.
func TestOnlyTheExactNameAndOwnerMakeACopy(t *testing.T) {
	original := shopsAcquire(locktable.Placed | locktable.Idempotent)
	behindBlocker := func(n *namedTable, second *locktable.Acquire) {
		blocker := locktable.Release{Session: session(0, 3, 1), Token: n.NextToken(), Keys: original.Keys}
		n.Acquire(n.now, &locktable.Acquire{Session: blocker.Session, Keys: blocker.Keys, Lease: time.Minute})
		n.flush()
		n.Acquire(n.now, new(original))
		n.Acquire(n.now, second)
		n.Release(n.now, &blocker)
	}
	isGranted := func(n *namedTable, s locktable.Session) bool { return n.told(s, locktable.Granted) != nil }

	for state, isCopy := range map[string]func(*namedTable, *locktable.Acquire) bool{
		"held": func(n *namedTable, second *locktable.Acquire) bool {
			n.Acquire(n.now, new(original))
			n.flush()
			n.Acquire(n.now, second)
			return isGranted(n, otherSession)
		},
		"in flight": func(n *namedTable, second *locktable.Acquire) bool {
			n.Acquire(n.now, new(original))
			n.Acquire(n.now, second)
			return isGranted(n, otherSession)
		},
		"queued": func(n *namedTable, second *locktable.Acquire) bool {
			behindBlocker(n, second)
			return isGranted(n, otherSession)
		},
		"canceled": func(n *namedTable, second *locktable.Acquire) bool {
			second.Wait, second.Lease = 0, 0
			behindBlocker(n, second)
			return !isGranted(n, holderSession)
		},
	} {
		try := func(name string, owner uint64) bool {
			second := original
			second.Session, second.Client, second.ID = otherSession, name, owner
			return isCopy(newNamedTable(), &second)
		}
		seeds.Only(t, state, original.Client, func(name string) bool { return try(name, original.ID) })
		for _, owner := range []uint64{original.ID - 1, original.ID + 1, original.ID + 1<<32} {
			if try(original.Client, owner) {
				t.Errorf("%s: owner %d passes for %d", state, owner, original.ID)
			}
		}
	}
}

func TestAnUndeliveredGrantRevokesOnlyItsOwnTokenAndKey(t *testing.T) {
	revokes := func(key string, offset int) bool {
		n := newNamedTable()
		n.Acquire(n.now, new(shopsAcquire(0)))
		token := n.told(holderSession, locktable.Granted).Token
		n.Undelivered(n.now, holderSession, []byte(key), token+locktable.Token(offset))
		n.advance(time.Second)
		return n.LookupKey("seat-1") == locktable.Free
	}
	seeds.Only(t, "the key", "seat-1", func(key string) bool { return revokes(key, 0) })
	if revokes("seat-1", -1) || revokes("seat-1", 1) {
		t.Error("a neighboring token revokes the grant")
	}
}

func shopsCart() *locktable.ReservationRequest {
	return &locktable.ReservationRequest{Op: locktable.PutReservation, Client: "shop", ID: "cart-1", Terms: locktable.Terms{
		Keys: keySet("seat-1", "seat-2"), Lease: time.Minute, Idle: time.Minute, Claim: time.Minute,
	}}
}

func TestOnlyTheExactNameIDAndSerialReachAReservation(t *testing.T) {
	for op := locktable.WaitReservation; op <= locktable.ChangeReservation; op++ {
		reaches := func(change func(*locktable.ReservationRequest)) bool {
			n := newNamedTable()
			cart, err := n.request(shopsCart())
			if err != nil {
				t.Fatal(err)
			}
			q := &locktable.ReservationRequest{Op: op, Client: "shop", ID: "cart-1", Serial: cart.Serial, Keys: keySet("seat-3")}
			change(q)
			got, _ := n.request(q) // a failure has no token
			return got.Token != 0 || n.LookupKey("seat-1") != locktable.Held
		}
		seeds.Only(t, "the name", "shop", func(name string) bool {
			return reaches(func(q *locktable.ReservationRequest) { q.Client = name })
		})
		seeds.Only(t, "the ID", "cart-1", func(id string) bool {
			return reaches(func(q *locktable.ReservationRequest) { q.ID = id })
		})
		for name, change := range map[string]func(*locktable.ReservationRequest){
			"the serial before": func(q *locktable.ReservationRequest) { q.Serial-- },
			"the serial after":  func(q *locktable.ReservationRequest) { q.Serial++ },
			"the serial's end":  func(q *locktable.ReservationRequest) { q.Serial += 1 << 32 },
			"a client without its present keys": func(q *locktable.ReservationRequest) {
				q.Allow = func(keys locktable.KeySet, _ string) bool { return !slices.Contains(keysOf(keys), "seat-2") }
			},
		} {
			if reaches(change) {
				t.Errorf("operation %d: %s reaches the reservation", op, name)
			}
		}
	}
}

func TestOnlyTheExactTermsRepeatACreation(t *testing.T) {
	for name, change := range map[string]func(*locktable.Terms){
		"one key fewer": func(terms *locktable.Terms) { terms.Keys = keySet("seat-1") },
		"one key more":  func(terms *locktable.Terms) { terms.Keys = keySet("seat-1", "seat-2", "seat-3") },
		"another key":   func(terms *locktable.Terms) { terms.Keys = keySet("seat-1", "seat-3") },
		"another case":  func(terms *locktable.Terms) { terms.Keys = keySet("Seat-1", "seat-2") },
		"a queue":       func(terms *locktable.Terms) { terms.Queue = true },
		"more lease":    func(terms *locktable.Terms) { terms.Lease += time.Millisecond },
		"less lease":    func(terms *locktable.Terms) { terms.Lease -= time.Millisecond },
		"more idleness": func(terms *locktable.Terms) { terms.Idle += time.Millisecond },
		"a later claim": func(terms *locktable.Terms) { terms.Claim += time.Millisecond },
	} {
		n := newNamedTable()
		if _, err := n.request(shopsCart()); err != nil {
			t.Fatal(err)
		}
		again := shopsCart()
		change(&again.Terms)
		if _, err := n.request(again); !errors.Is(err, locktable.ErrConflict) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOnlyTheKeysOfPermitsAreWithheld(t *testing.T) {
	seeds.Only(t, "the key", "door#12", func(key string) bool {
		n := newNamedTable()
		n.play("op sets door capacity=1")
		a := shopsAcquire(0)
		a.Keys = keySet(key)
		if key != "" {
			n.Acquire(n.now, &a)
		}
		return key != "" && n.told(holderSession, locktable.Granted) == nil
	}, "door#1", "door#2", "door#120")
}

func TestAnOperatorNamesAGrantOnlyByItsExactKeyAndToken(t *testing.T) {
	n := newNamedTable()
	n.Acquire(n.now, new(shopsAcquire(0)))
	token := n.told(holderSession, locktable.Granted).Token
	seeds.Only(t, "the key", "seat-1", func(key string) bool { return n.HeldWith([]byte(key), token) != nil })
	for _, other := range []locktable.Token{0, token - 1, token + 1, token + 1<<32} {
		if n.HeldWith([]byte("seat-1"), other) != nil {
			t.Errorf("token %d passes for %d", other, token)
		}
	}
}

func TestTheEndOfASimilarSessionRemovesNoWaiter(t *testing.T) {
	for _, ended := range []locktable.Session{session(0, 1, 2), session(0, 1, 1), session(0, 2, 2)} {
		n := newNamedTable()
		blocker := locktable.Release{Session: session(0, 3, 1), Token: n.NextToken(), Keys: keySet("seat-1")}
		n.Acquire(n.now, &locktable.Acquire{Session: blocker.Session, Keys: blocker.Keys, Lease: time.Minute})
		n.flush()
		waiter := shopsAcquire(0)
		waiter.Session = session(0, 1, 2)
		n.Acquire(n.now, &waiter)
		n.Leave(n.now, ended, false)
		n.Release(n.now, &blocker)
		if granted := n.told(waiter.Session, locktable.Granted) != nil; granted == (ended == waiter.Session) {
			t.Errorf("after the end of session %x: granted %t", ended, granted)
		}
	}
}
