package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// mishap is a site whose gates can be connected to a wrong state, and then to the right one again.
// tests/compat does the same with real backups.
type mishap struct {
	*site
	wrong *clienttest.Server // has no door at first
}

func newMishap(t *testing.T) *mishap {
	m := &mishap{site: newSite(t, 0), wrong: clienttest.NewServer(t)}
	m.wrong.URL() // listens until the gates have stopped
	m.wrong.Freeze()
	m.wrong.Advance(time.Hour) // serials follow the clock, and these are the later ones
	m.tellingShop()
	return m
}

// forget connects the gates to the wrong state, whose door has this capacity.
func (m *mishap) forget(capacity int) {
	m.settle()
	m.wrong.SetSemaphore("door", capacity)
	m.connect(m.wrong)
}

func (m *mishap) restore() {
	m.settle()
	m.connect(m.server)
}

func (m *mishap) wantWrongRoom(inside, waiting int) {
	m.t.Helper()
	door, err := m.wrong.Reservations().Semaphore(m.t.Context(), "door")
	must(m.t, err)
	equal(m.t, "inside and waiting in the wrong state", [2]int{door.Inside, door.Waiting}, [2]int{inside, waiting})
}

// standing is what a recovery must give back.
func standing(p gatetest.Place) string {
	if p.Ahead == nil {
		return p.ID + " " + p.State
	}
	return fmt.Sprint(p.ID, " behind ", *p.Ahead)
}

// pollDoor also works at a gate with a calendar.
func pollDoor(b *gatetest.Browser) gatetest.Place { return pollRoom(b, "door") }

// arrivals are the requests with which a waiter can meet a state. Each keeps the ticket that it gets.
var arrivals = map[string]func(*gatetest.Browser){
	"poll":      func(b *gatetest.Browser) { pollDoor(b) },
	"page load": func(b *gatetest.Browser) { b.Visit("/") },
	"call":      func(b *gatetest.Browser) { b.Send("POST", "/cart", fetch) },
	"forward-auth": func(b *gatetest.Browser) {
		b.Send("GET", checkRoute, navigate, "X-Forwarded-Method: GET", "X-Forwarded-Uri: /")
	},
	"nginx": func(b *gatetest.Browser) {
		call := []string{fetch, "X-Forwarded-Method: POST", "X-Forwarded-Uri: /cart"}
		check := *b // nginx drops the cookie of a failed check
		check.Send("GET", checkRoute+"?nginx", call...)
		b.Send("GET", refuseRoute, call...)
	},
	"storefront": func(b *gatetest.Browser) {
		name, sent, _ := strings.Cut(b.Cookie, "=")
		script := gatetest.Browser{T: b.T, URL: b.URL}
		r := script.Send("POST", "/cart", fetch, fromStore, ticketHeader+": "+sent)
		b.Cookie = name + "=" + cmp.Or(r.Header.Get(ticketHeader), sent)
	},
}

// roomKinds start a gate, and return two of its waiters.
var roomKinds = map[string]func(*mishap) []*gatetest.Browser{
	"plain": func(m *mishap) []*gatetest.Browser {
		g := m.gate(withStore, func(c *Config) { c.PlacesPerAddress = 2 })
		return []*gatetest.Browser{g.waiter(), g.waiter()}
	},
	"codes": func(m *mishap) []*gatetest.Browser {
		g := m.gate(withStore, func(c *Config) { c.Codes = newListFile(m.t, annsCode, bobsCode).path })
		waiters := []*gatetest.Browser{g.withCode(annsCode), g.withCode(bobsCode)}
		for _, b := range waiters {
			b.Poll()
		}
		return waiters
	},
	"season": func(m *mishap) []*gatetest.Browser {
		g := m.gate(func(c *Config) { c.Rooms = newListFile(m.t, "room,paths", "door,/", "").path })
		return []*gatetest.Browser{g.waiter(), g.waiter()}
	},
}

// wrongDoors connect the gates to a wrong state, and report whether it takes waiters.
var wrongDoors = map[string]func(*mishap) bool{
	"missing": func(m *mishap) bool {
		m.connect(m.wrong)
		return false
	},
	"closed": func(m *mishap) bool {
		m.forget(0)
		must(m.t, m.wrong.Admin().CloseSemaphore(m.t.Context(), "door", ""))
		return false
	},
	"paused": func(m *mishap) bool {
		m.forget(10)
		must(m.t, m.wrong.Admin().PauseSemaphore(m.t.Context(), "door"))
		return true
	},
	"open": func(m *mishap) bool {
		m.forget(0)
		return true
	},
}

func TestRecoveryGivesThePlaceBack(t *testing.T) {
	for kind, start := range roomKinds {
		for door, goWrong := range wrongDoors {
			for way, arrive := range arrivals {
				if slow.Sampled() && door != "open" && way != "page load" {
					continue
				}
				t.Run(kind+"/"+door+"/"+way, func(t *testing.T) {
					m := newMishap(t)
					waiters := start(m)
					before := []string{standing(pollDoor(waiters[0])), standing(pollDoor(waiters[1]))}

					takesWaiters := goWrong(m)
					for _, b := range slices.Backward(waiters) {
						arrive(b)
						arrive(b)
					}
					if takesWaiters {
						m.wantWrongRoom(0, 2)
					}

					m.restore()
					for i, b := range slices.Backward(waiters) {
						arrive(b)
						equal(t, "place", standing(pollDoor(b)), before[i])
					}
					m.wantRoom(0, 2)

					m.server.SetSemaphore("door", 2)
					equal(t, "the shop sees two visits", visitOf(waiters[0]) != visitOf(waiters[1]), true)
					m.wantRoom(2, 0)
				})
			}
		}
	}
}

func TestRejoiningUndoesNoRemovalOrPurge(t *testing.T) {
	for kind, start := range roomKinds {
		for door, goWrong := range wrongDoors {
			t.Run(kind+"/"+door, func(t *testing.T) {
				m := newMishap(t)
				waiters := start(m)
				id := pollDoor(waiters[0]).ID
				goWrong(m)
				for _, b := range waiters {
					pollDoor(b)
				}

				m.restore()
				_, err := m.server.Admin().Remove(t.Context(), reservation.Target{ID: id}, "a bot")
				must(t, err)
				equal(t, "cause after a removal", pollDoor(waiters[0]).Ended, "removed")
				m.wantRoom(0, 1)

				m.purge()
				equal(t, "cause after a purge", pollDoor(waiters[1]).Ended, "removed")
				m.wantRoom(0, 0)
			})
		}
	}
}

func (m *mishap) purge() {
	admin, ctx := m.server.Admin(), m.t.Context()
	must(m.t, admin.CloseSemaphore(ctx, "door", ""))
	must(m.t, admin.PurgeSemaphore(ctx, "door", reservation.Purge{}))
	must(m.t, admin.ResumeSemaphore(ctx, "door"))
}

func TestForgottenRemovalLeadsToTheBack(t *testing.T) {
	m := newMishap(t)
	g := m.gate()
	removed := g.waiter()
	m.purge()
	m.forget(0)
	g.waiter()
	equal(t, "ahead", *removed.Poll().Ahead, 1)
}

func TestRejoiningDrawsNoNewLot(t *testing.T) {
	m := newMishap(t)
	g := m.gate()
	draw := reservation.Controls{OpenAt: m.wrong.Now().Add(time.Minute), Shuffle: new(true)}
	m.set(draw)
	var waiters, copies []*gatetest.Browser
	for range 12 {
		b := g.ticketed()
		b.Poll()
		waiters, copies = append(waiters, b), append(copies, g.as(b))
	}
	pollAll := func(browsers []*gatetest.Browser) (places string) {
		for _, b := range browsers {
			places += standing(b.Poll()) + "\n"
		}
		return places
	}
	m.set(reservation.Controls{OpenNow: true})
	drawn := pollAll(waiters)
	equal(t, "positions", strings.Count(drawn, "behind"), len(waiters))

	m.forget(0)
	must(t, m.wrong.Admin().SetSemaphore(t.Context(), "door", draw))
	pollAll(waiters)
	for _, b := range copies {
		g.as(b).Visit("/")
	}
	m.wantWrongRoom(0, len(waiters))

	m.restore()
	equal(t, "places", pollAll(waiters), drawn)
	equal(t, "places of the copies", pollAll(copies), drawn)
	m.wantRoom(0, len(waiters))
}

func TestTabsOfAForgottenWaiterShareOnePlaceAndVisit(t *testing.T) {
	m := newMishap(t)
	g, other := m.gate(withStore), m.gate(withStore)
	asleep := g.waiter()
	tabs := []*gatetest.Browser{g.as(asleep), other.as(asleep)}

	m.forget(0)
	var polls sync.WaitGroup
	for _, tab := range tabs {
		polls.Go(func() { tab.Send("POST", pollRoute+"?rejoin") }) // ends with its request
	}
	polls.Wait()
	m.wantWrongRoom(0, 1)
	equal(t, "ticket of the second tab", tabs[1].Cookie, tabs[0].Cookie)
	stale := other.as(tabs[0])

	m.restore()
	m.server.SetSemaphore("door", 10)
	equal(t, "a long poll", tabs[0].Send("POST", pollRoute+"?wait").Place().State, queue.StateAdmitted)
	visit := visitOf(tabs[0])
	header := func(b *gatetest.Browser) string { return ticketHeader + ": " + ticketOf(b) }
	equal(t, "a storefront with a stale cookie", told(other.as(stale), "/", fromStore, header(tabs[0])), entryAdmitted+visit)
	equal(t, "a storefront with a stale header", told(g.as(tabs[0]), "/", fromStore, header(stale)), entryAdmitted+visit)
	equal(t, "visit of the second tab", visitOf(tabs[1]), visit)
	equal(t, "visit of a tab that has missed the wrong state", visitOf(asleep), visit)
	m.wantRoom(1, 0)

	told(tabs[0], "/?paid="+visit)
	m.advance(queue.GracePeriod)
	equal(t, "the wrong state's ticket passes after the order", passes(m.gate().as(stale)), false)
	m.wantRoom(0, 0)
}

// The shop's check allows one order for each name of a visit. So a name must be new for a buyer who has
// queued again, perhaps without having ordered, and the same for all copies of that buyer's ticket.
func TestSavedTicketOfAForgottenVisitQueuesOnce(t *testing.T) {
	for name, first := range map[string]int{"the saved ticket first": 0, "the admitted ticket first": 1} {
		t.Run(name, func(t *testing.T) {
			m := newMishap(t)
			g := m.gate()
			buyer := g.waiter()
			saved := g.as(buyer)
			m.server.SetSemaphore("door", 1)
			earlier := visitOf(buyer)
			told(buyer, "/?paid="+earlier)
			m.advance(DefaultMaxVisit + queue.GracePeriod)

			m.forget(0)
			restarted := m.gate()
			restarted.waiter()
			copies := []*gatetest.Browser{restarted.as(saved), restarted.as(buyer)}
			for _, b := range []*gatetest.Browser{copies[first], copies[1-first]} {
				want(t, b.Visit("/"), 429, `"ahead":1`)
				equal(t, "passes", passes(b), false)
			}
			m.wantWrongRoom(0, 2)

			m.wrong.SetSemaphore("door", 10)
			later := visitOf(copies[0])
			equal(t, "visit of the other copy", visitOf(copies[1]), later)
			equal(t, "the visit has a new name", later != earlier, true)
		})
	}
}

func TestBuyerWhomAWrongStateAdmitsHasOneTurn(t *testing.T) {
	m := newMishap(t)
	g := m.gate()
	buyer, next := g.waiter(), g.waiter()
	saved := g.as(buyer)
	place := standing(next.Poll())

	m.forget(1)
	visit := visitOf(buyer)
	next.Poll()
	m.wantWrongRoom(1, 1)

	m.restore()
	m.advance(queue.RenewInterval)
	equal(t, "place of the next", standing(next.Poll()), place)
	equal(t, "visit at a new gate", visitOf(m.gate().as(buyer)), visit)
	equal(t, "visit of a saved ticket", visitOf(saved), visit)

	told(buyer, "/?paid="+visit)
	m.advance(queue.GracePeriod)
	for range 2 { // after a long silence, a waiter is present again from the second poll
		next.Poll()
	}
	want(t, buyer.Visit("/"), 429, `"state":"waiting"`)
	m.wantRoom(0, 3) // the buyer's restored place stays unused
	m.server.SetSemaphore("door", 1)
	equal(t, "state of the buyer who queues again", buyer.Poll().State, queue.StateWaiting)
	equal(t, "state of the next", next.Poll().State, queue.StateAdmitted)
}

// The gate knows the second state's ticket as a copy of the visit in the first state. Each then leads to the other.
func TestBuyerQueuesAgainAfterAReturnToTheSecondState(t *testing.T) {
	m := newMishap(t)
	buyer := m.gate().waiter()
	m.forget(0)
	buyer.Poll()

	m.restore()
	m.server.SetSemaphore("door", 1)
	told(buyer, "/?paid="+visitOf(buyer))
	m.advance(queue.GracePeriod)

	m.forget(0)
	want(t, buyer.Visit("/"), 429, `"state":"waiting"`)
}

func TestEndedTicketDoesNotPassUnderItsOldName(t *testing.T) {
	m := newMishap(t)
	g := m.gate()
	buyer := g.waiter()
	saved := g.as(buyer)
	m.server.SetSemaphore("door", 1)
	told(buyer, "/?paid="+visitOf(buyer))
	m.advance(DefaultMaxVisit + queue.GracePeriod)

	m.forget(10)
	restarted := m.gate()
	later := visitOf(restarted.as(saved))
	equal(t, "visit of the ended ticket", visitOf(restarted.as(buyer)), later)
	equal(t, "visit of the saved ticket", visitOf(restarted.as(saved)), later)
	m.wantWrongRoom(1, 0)
}
