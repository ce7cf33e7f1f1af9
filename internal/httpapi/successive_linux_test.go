package httpapi

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// keptConn is a connection that carries several requests.
type keptConn struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (w way) keep(a *API) keptConn {
	conn := w.send(a, "")
	return keptConn{w.T, conn, bufio.NewReader(conn)}
}

// exchange sends requests in one write, and returns the status of each.
func (c keptConn) exchange(requests ...string) (statuses []int) {
	c.t.Helper()
	_, err := io.WriteString(c.conn, strings.Join(requests, ""))
	must(c.t, err)
	for range requests {
		response, err := http.ReadResponse(c.in, nil)
		must(c.t, err)
		_, err = io.Copy(io.Discard, response.Body)
		must(c.t, err)
		statuses = append(statuses, response.StatusCode)
	}
	return statuses
}

// tryAllPairs checks that each request has its status, and the effect that it has alone, after each
// other request on its connection. A proxy sends the requests of all its clients on the same connections.
func (w way) tryAllPairs(statuses map[string]int, clients ...Client) {
	backend := &journal{}
	a := w.newAPI(backend.execute)
	a.SetClients(clients)
	a.accept(w.directly)
	alone := map[string][]string{}
	for request := range statuses {
		c := w.keep(a)
		c.exchange(request)
		alone[request] = backend.take()
		must(w.T, c.conn.Close())
	}

	c := w.keep(a)
	for first := range statuses {
		for second := range statuses {
			got := slices.Concat(c.exchange(first, second), c.exchange(first))
			if want := []int{statuses[first], statuses[second], statuses[first]}; !slices.Equal(got, want) {
				w.Fatalf("%q and %q: got %v, want %v", first, second, got, want)
			}
			if got, want := backend.take(), slices.Concat(alone[first], alone[second], alone[first]); !slices.Equal(got, want) {
				w.Fatalf("%q and %q: the leader got %q, want %q", first, second, got, want)
			}
		}
	}
}

const asShop, asResale = "Authorization: Bearer shop-token", "Authorization: Bearer resale-token"

var resale = Client{Token: []byte("resale-token"), Name: "resale"}

func TestNoRequestInheritsFromAnotherOnItsConnection(t *testing.T) {
	inEachWay(t, func(w way) {
		w.tryAllPairs(map[string]int{
			withBody(putA, `{"keys":["shop/1"]}`, asShop):  202,
			withBody(putA, `{"keys":["zoo/1"]}`, asShop):   403,
			withBody(putA, `{"keys":["zoo/1"]}`, asResale): 202,
			withBody(putA+"?wait=1", `{"semaphore":"door","lease_seconds":7}`, asShop, leaveHeader+": true", maxWaitHeader+": 60"): 202,
			withBody("POST /v1/reservations/b/wait?wait=1", "", asResale):                                                          202,
			bare("DELETE /v1/reservations/a?serial=5", asShop):                                                                     204,
			bare("DELETE /v1/reservations/a", asResale):                                                                            204,
			bare("DELETE /v1/reservations/a"):                                                                                      401,
			bare("GET /readyz"):                                                                                                    200,
		}, shop, resale)
	})
}

func TestEachRequestOfAnOpenAPIIsCheckedForBrowsers(t *testing.T) {
	inEachWay(t, func(w way) {
		w.tryAllPairs(map[string]int{
			bare(getA): 202,
			bare(getA, "Origin: http://localhost.example"):                   403,
			bare(getA, "Sec-Fetch-Site: same-site"):                          403,
			strings.Replace(bare(getA), "localhost", "localhost.example", 1): 421,
		})
	})
}

func TestAReloadActsOnTheNextRequestOfAConnection(t *testing.T) {
	inEachWay(t, func(w way) {
		backend := &journal{}
		a := w.start(backend.execute)
		c := w.keep(a)
		for _, step := range []struct {
			clients []Client
			status  int
			caller  string
		}{
			{nil, 202, "Client:- Prefixes:[]"},
			{[]Client{resale}, 401, ""},
			{[]Client{shop}, 202, "Client:shop Prefixes:[shop/ door#]"},
			{[]Client{{Token: shop.Token, Name: "shop2", Prefixes: []string{"zoo/"}, Retired: true}}, 202, "Client:shop2 Prefixes:[zoo/]"},
			{[]Client{resale}, 401, ""},
		} {
			a.SetClients(step.clients)
			status := c.exchange(bare(getA, asShop))[0]
			if effect := strings.Join(backend.take(), ""); status != step.status || !strings.Contains(effect, step.caller) {
				w.Errorf("got %d with %q, want %d with %q", status, effect, step.status, step.caller)
			}
		}
	})
}

// The end of a request must not end the next one, and its caller's departure must end the last.
func TestEachRequestOfAConnectionNoticesThatItsCallerHasLeft(t *testing.T) {
	inEachWay(t, func(w way) {
		a := w.start(parkForever)
		c := w.keep(a)
		put := withBody(putA, someKey)
		if got := c.exchange(put, bare(getA), put); !slices.Equal(got, []int{202, 202, 202}) {
			w.Fatalf("got %v", got)
		}
		_, err := io.WriteString(c.conn, longPoll)
		must(w.T, err)
		eventually(w.T, "the poll is parked", func() bool { return a.Stats().ParkedPolls == 1 })
		must(w.T, c.conn.(interface{ CloseWrite() error }).CloseWrite())
		w.awaitDeparture(a, "half-close")
	})
}
