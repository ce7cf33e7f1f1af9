package gate

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// skewedGates returns two gates whose clocks lie on either side of the time +1m.
func skewedGates(t *testing.T, rows ...string) (v *venue, behind, ahead *testGate) {
	v = newVenue(t, rows...)
	v.server.SetSemaphore("members", 0)
	behind = v.gate()
	ahead = v.gate(func(c *Config) { c.Now = func() time.Time { return v.server.Now().Add(4 * time.Second) } })
	v.advance(time.Minute - 2*time.Second)
	return v, behind, ahead
}

// balanced returns a browser whose requests go to the gates that the bits of order select.
func balanced(t *testing.T, order int, gates ...*testGate) *gatetest.Browser {
	var requests atomic.Int64
	return &gatetest.Browser{T: t, URL: serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		gates[order>>(requests.Add(1)%5)&1].ServeHTTP(w, r)
	}))}
}

func TestABuyerBouncesBetweenGatesWhoseClocksDiffer(t *testing.T) {
	const ending, starting = "members,/pop/,,+1m,,", "rock,/pop/,+1m,,,"
	for name, rows := range map[string][]string{"start": {starting}, "end": {ending}, "handover": {ending, starting}} {
		t.Run(name, func(t *testing.T) {
			v, behind, ahead := skewedGates(t, rows...)
			places := map[*gatetest.Browser]string{}
			for order := range 1 << 5 {
				b := balanced(t, order, behind, ahead)
				if page := b.Visit("/pop/"); page.FromGate() {
					equal(t, fmt.Sprintf("the page after the gates %05b", order), page.Place().State, "waiting")
				}
				if name == "end" {
					continue
				}
				at := ahead.as(b)
				places[at] = at.Visit("/pop/").Place().ID
				behind.as(at).Visit("/pop/")
				equal(t, "the page's poll at the other gate", pollRoom(behind.as(at), "rock").ID, places[at])
				equal(t, "a script's poll at the other gate", behind.as(at).Poll().ID, places[at])
			}
			v.advance(2 * time.Second)
			for b, place := range places {
				want(t, behind.as(b).Visit("/pop/"), 429, `"state":"waiting"`, place)
			}
			rock, err := v.server.Reservations().Semaphore(t.Context(), "rock")
			must(t, err)
			equal(t, "one place for each buyer", rock.Waiting, len(places))
		})
	}
}

func TestAPageReloadsSlowlyWhileGatesDisagreeOnItsEnd(t *testing.T) {
	_, behind, ahead := skewedGates(t, "members,/pop/,,+1m,,")
	ann := behind.visitor("/pop/", 429, `"ahead":0`)
	began := time.Now()
	want(t, ahead.as(ann).Send("POST", pollRoute+"?wait", roomHeader+": members"), 200, `"state":"admitted"`)
	equal(t, "the poll was held", time.Since(began) >= reloadPause, true)
	want(t, ann.Visit("/pop/"), 429, `"ahead":0`)
}

func TestAnEarlyPassDoesNotOpenTheRoomBeforeIt(t *testing.T) {
	_, behind, ahead := skewedGates(t, "members,/pop/,,+1m,,", "jazz,/pop/,+1m,,,")
	ann := ahead.visitor("/pop/", 200)
	equal(t, "her poll", pollRoom(behind.as(ann), "jazz").State, "admitted")
	equal(t, "her order", entryOf(behind.as(ann), "/pop/"), "429")
}
