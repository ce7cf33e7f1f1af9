package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/penalty"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

const someLoad = `{"responses":1,"failures":0,"seconds":1}`

// everyRequest has a valid request for each route, and a second spelling of those with a shortcut.
var everyRequest = []string{
	`PUT a {"keys":["shop/1"]}`, `PUT %61 {"keys":["shop/1"]}`, "POST a/wait", "POST %61/wait", "DELETE a", "DELETE %61",
	"GET a", "POST a/renew {}", `PATCH a {"keys":["shop/1"]}`, `POST /v1/keys/lookup {"keys":["shop/1"]}`,
	"GET /v1/semaphores/door", "POST /v1/semaphores/door/load " + someLoad, `POST /v1/batch [{"op":"read","id":"a"}]`,
}

func TestEveryRouteNeedsAToken(t *testing.T) {
	for _, request := range append(everyRequest, "GET /v1/openapi.json/../reservations/a", "POST /readyz") {
		c := newClient(t, startAPI(t, unreachable(t), shop).Addr())
		c.do(request).want(401, "missing")
		c.as("wrong").do(request).want(401, "wrong")
		c.with("Authorization", "Basic shop-token").do(request).want(401)
	}
}

func TestEveryRouteOfAnOpenAPIRejectsBrowsers(t *testing.T) {
	c := newClient(t, startAPI(t, unreachable(t)).Addr())
	for _, request := range everyRequest {
		c.with("Host", "rebound.example").do(request).want(421)
		c.with("Origin", "https://page.example").do(request).want(403)
		c.with("Sec-Fetch-Site", "cross-site").do(request).want(403)
	}
}

func TestEveryRouteGivesTheLeaderItsCallersNameAndPrefixes(t *testing.T) {
	for _, retired := range []bool{false, true} {
		caller := shop
		caller.Retired = retired
		received := make(chan *Request, 1) // for one request at a time
		c := newClient(t, startAPI(t, func(_ context.Context, r *Request) Result {
			if r.Op == Batch {
				received <- r.Operation(0)
				return Result{Outcome: Done, Batch: []Result{{Outcome: NotFound}}}
			}
			received <- r
			return Result{Outcome: NotFound}
		}, caller).Addr()).as("shop-token")
		for _, request := range everyRequest {
			response := c.do(request)
			if len(received) == 0 {
				t.Fatalf("%s: got %d %s", request, response.status, response.text)
			}
			if r := <-received; r.Client != shop.Name || !slices.Equal(r.Prefixes, shop.Prefixes) {
				t.Errorf("%s: the leader got %q with %q", request, r.Client, r.Prefixes)
			}
		}
	}
}

func TestNoRouteNamesAForeignKeyToTheLeader(t *testing.T) {
	c := newClient(t, startAPI(t, unreachable(t), shop).Addr()).as("shop-token")
	for _, keys := range []string{`"a/shop/1","shop/1"`, `"shop/1","zoo"`, `"shop"`} {
		terms := `"keys":[` + keys + "]}"
		for _, route := range []string{"PUT a", "PUT %61", "PATCH a", "POST /v1/keys/lookup"} {
			c.do(route + " {" + terms).want(403)
		}
		c.do(`POST /v1/batch [{"op":"create","id":"a",`+terms+"]").want(200, "forbidden")
	}
	for _, name := range []string{"doo", "door2"} {
		c.do(`PUT %61 {"semaphore":"` + name + `"}`).want(403)
		c.do("GET /v1/semaphores/" + name).want(403)
		c.do("POST /v1/semaphores/" + name + "/load " + someLoad).want(403)
		c.do(`POST /v1/batch [{"op":"create","id":"a","semaphore":"`+name+`"}]`).want(200, "forbidden")
	}
}

// Two tokens may share a name, and so their reservations, without sharing prefixes.
func TestEveryOperationOnAReservationIsBoundByThePrefixes(t *testing.T) {
	for op := range reservationOps {
		allow := (&Request{Op: op, Prefixes: shop.Prefixes}).ForTable(t.Context()).Allow
		if allow == nil {
			t.Fatalf("operation %d is not checked", op)
		}
		own, mixed := packKeys([]string{"shop/1", "shop/2"}), packKeys([]string{"shop/1", "zoo/1"})
		if !allow(own, "") || !allow(locktable.KeySet{}, "door") || allow(mixed, "") || allow(locktable.KeySet{}, "zoo") {
			t.Errorf("operation %d is checked wrongly", op)
		}
	}
}

func TestNoAlteredTokenIsAccepted(t *testing.T) {
	retired := Client{Token: []byte("former-token"), Name: "shop", Retired: true}
	a := startAPI(t, unreachable(t), shop, retired)
	a.stop() // so that no rejection is delayed
	accepts := func(token []byte) bool {
		a.guesses = penalty.NewBook() // so that each token is judged
		r := httptest.NewRequest(http.MethodGet, "/v1/reservations/a", nil)
		r.Header.Set("Authorization", "Bearer "+string(token))
		_, rejected := a.authenticate(r)
		return rejected == nil
	}
	for _, token := range [][]byte{shop.Token, retired.Token} {
		if !accepts(token) {
			t.Errorf("%q itself is rejected", token)
		}
		for _, altered := range seeds.Altered(token) {
			if accepts(altered) {
				t.Fatalf("%q is accepted", altered)
			}
		}
	}
}
