package httpapi

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

var strong = Client{Token: []byte("a token that nobody guesses"), Name: "strong"}

// exhaust uses up the guesses of loopback. They are dated ahead, so that the hold outlasts a slow test.
func exhaust(a *API) {
	for range 20 {
		a.guesses.Failed(netip.MustParseAddr("127.0.0.1"), time.Hour)
	}
}

// statusesOf sends the tokens at once, each on a connection of its own, and counts the statuses.
func statusesOf(t *testing.T, clients []Client, tokens []string) map[int]int {
	counts := map[int]int{}
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Connections: 100 * len(tokens), Clients: clients, MaxLease: time.Hour, Log: slog.New(slog.DiscardHandler)}
		a, handler := Embed(cfg, fakeBackend{execute: keepWaiting})
		defer a.Stop(t.Context())
		statuses := make(chan int, len(tokens)) // one for each request
		for _, token := range tokens {
			go func() { // ends with its delay
				r, w := httptest.NewRequest(http.MethodGet, "/v1/reservations/a", nil), httptest.NewRecorder()
				r.Header.Set("Authorization", "Bearer "+token)
				handler.ServeHTTP(w, r)
				statuses <- w.Code
			}()
			synctest.Wait()
		}
		for range tokens {
			counts[<-statuses]++
		}
	})
	return counts
}

func TestAGuesserWhoDoesNotWaitLearnsNothing(t *testing.T) {
	var guesses, outdated, repeated []string
	for i := range 1000 {
		guesses = append(guesses, fmt.Sprintf("%03d", i))
		outdated = append(outdated, "a long token that was replaced")
		repeated = append(repeated, []string{"741", "", "740"}[i%3])
	}
	short, retired := Client{Token: []byte("742")}, Client{Token: []byte("743"), Retired: true}
	for name, c := range map[string]struct {
		clients []Client
		tokens  []string
		want    map[int]int
	}{
		"short tokens":      {[]Client{short, retired, strong}, append(guesses, string(strong.Token)), map[int]int{401: 11, 429: 989, 202: 1}},
		"no short token":    {[]Client{strong}, guesses, map[int]int{401: 1000}},
		"wrong long tokens": {[]Client{short}, append(outdated, "742"), map[int]int{401: 1000, 202: 1}},
		"repeated tokens":   {[]Client{short}, append(repeated, "742"), map[int]int{401: 1000, 202: 1}},
		"a refuted token":   {[]Client{short}, append(guesses[:11:11], guesses[0]), map[int]int{401: 11, 429: 1}},
	} {
		if got := statusesOf(t, c.clients, c.tokens); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: got the statuses %v, want %v", name, got, c.want)
		}
	}
}

func TestNoRouteJudgesTheGuessOfAnExhaustedAddress(t *testing.T) {
	a := startAPI(t, unreachable(t), shop)
	exhaust(a)
	for _, request := range []string{
		"GET a", `PUT a {"semaphore":"door"}`, "POST a/wait", "DELETE a", "POST " + batchPath + ` {"operations":[]}`,
		`POST /v1/keys/lookup {"keys":["shop/1"]}`, "OPTIONS /v1/none",
	} {
		right, wrong := newClient(t, a.Addr()).as("shop-token").do(request), newClient(t, a.Addr()).as("guess").do(request)
		right.want(429, "busy", "16 bytes")
		wrong.want(429, right.text)
	}
	if n := a.Stats().WrongTokens; n != 0 {
		t.Errorf("the metrics reveal %d wrong tokens", n)
	}
}

func TestAProvenConnectionWorksBesideAGuesser(t *testing.T) {
	a := startAPI(t, keepWaiting, shop, strong, Client{Token: []byte("other-token")})
	c := newClient(t, a.Addr())
	c.as("shop-token").do("GET a").want(202)
	exhaust(a)
	c.as("shop-token").do("GET a").want(202)
	c.as("shop-token").do("OPTIONS /v1/none").want(404) // http.Server takes the connection over
	c.as("shop-token").do("GET a").want(202)
	newClient(t, a.Addr()).as(string(strong.Token)).do("GET a").want(202)

	c.as("other-token").do("GET a").want(429)
	c.as("shop-token").do("GET a").want(429)
}

func TestARefutedTokenWorksOnceAReloadAddsIt(t *testing.T) {
	a := startAPI(t, keepWaiting, shop)
	c := newClient(t, a.Addr()).as("next")
	c.do("GET a").want(401)
	a.SetClients([]Client{shop, {Token: []byte("next")}})
	c.do("GET a").want(202)
}
