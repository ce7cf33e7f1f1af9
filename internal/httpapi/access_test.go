package httpapi

import (
	"context"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/penalty"
)

var shop = Client{Token: []byte("shop-token"), Name: "shop", Prefixes: []string{"shop/", "door#"}}

func TestTokensAndPrefixes(t *testing.T) {
	c := newClient(t, startAPI(t, unreachable(t), shop).Addr())
	c.do("DELETE a").want(401, "missing")
	c.as("shop-toke").do("DELETE a").want(401, "wrong")
	c.do("GET /v1/openapi.json").want(200, `"openapi":"3.1.0"`, `"maximum":1800`)
	c = c.as("shop-token")
	c.do(`PUT a {"keys":["shop/1","zoo/1"]}`).want(403, "forbidden")
	c.do(`PUT a {"semaphore":"door2"}`).want(403, "forbidden")
	c.do(`POST /v1/keys/lookup {"keys":["zoo/1"]}`).want(403, "forbidden")
}

func TestWrongTokensAreDelayedWithoutLockingOutValidOnes(t *testing.T) {
	t.Parallel()
	a := startAPI(t, keepWaiting, strong)
	c, began := newClient(t, a.Addr()), time.Now()
	for range 11 {
		c.as("guess").do("GET a").want(401)
	}
	if took := time.Since(began); took < penalty.First {
		t.Errorf("eleven wrong tokens took only %v", took)
	}
	a.penalized.tryTake()
	c.as("guess").do("GET a").want(429)
	c.as(string(strong.Token)).do(`PUT a {"semaphore":"door"}`).want(202)
}

func TestAnOpenAPIRejectsBrowsers(t *testing.T) {
	c := newClient(t, startAPI(t, keepWaiting).Addr())
	c.with("Host", "rebound.example").do("GET a").want(421, "CLIENT_TOKENS")
	c.with("Origin", "https://page.example").do("POST a/wait").want(403)
	c.with("Origin", "null").do("POST a/wait").want(403)
	c.with("Sec-Fetch-Site", "same-site").do("GET a").want(403)
	for _, host := range []string{"localhost:1", "Node-1.", "[::1]:1"} {
		c.with("Host", host).do("GET a").want(202)
	}
}

func TestReloadEndsThePollsOfAWithdrawnToken(t *testing.T) {
	a := startAPI(t, keepWaiting, shop)
	c := newClient(t, a.Addr()).as("shop-token")
	poll := c.start("POST a/wait?wait=30")
	eventually(t, "the poll is parked", func() bool { return a.Stats().ParkedPolls == 1 })
	a.SetClients([]Client{{Token: []byte("next"), Name: "shop"}})
	(<-poll).want(202, `"poll_after_seconds":0`)
	c.do("POST a/wait").want(401)
	c.as("next").do("POST a/wait").want(202)
}

// A caller takes a 429 to mean that nothing was created, and would leave the waiter behind.
func TestACreationIsReportedWhenItsPollIsRejectedAsBusy(t *testing.T) {
	a := startAPI(t, func(ctx context.Context, r *Request) Result {
		if r.Op == Poll && r.Serial != 0 {
			return Result{Outcome: Busy, Reason: "overloaded"}
		}
		return keepWaiting(ctx, r)
	})
	c := newClient(t, a.Addr())
	c.do(`PUT a?wait=1 {"semaphore":"s"}`).want(202, `"serial":"7"`)
	c.do("POST a/wait?wait=1").want(429, "busy")
}

func TestParkedPollsAreBoundedAndAnsweredAtShutdown(t *testing.T) {
	a := startAPI(t, keepWaiting)
	c := newClient(t, a.Addr())
	polls := make([]<-chan response, cap(a.parked))
	for i := range polls {
		polls[i] = c.start("POST a/wait?wait=30")
	}
	eventually(t, "all polls are parked", func() bool { return a.Stats().ParkedPolls == len(polls) })
	c.do("POST a/wait?wait=30").want(429, "busy")
	c.do(`PUT b?wait=30 {"semaphore":"s"}`).want(202)
	c.do("POST a/wait").want(202)
	a.Stop(t.Context())
	for _, poll := range polls {
		(<-poll).want(202, `"serial":"7"`, `"poll_after_seconds":0`)
	}
}
