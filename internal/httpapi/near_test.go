package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/penalty"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// authenticates reports whether a lets in a request for localhost, after a change to it.
func authenticates(a *API, change func(*http.Request)) bool {
	r := httptest.NewRequest(http.MethodGet, "http://localhost:5226/v1/reservations/a", nil)
	change(r)
	_, rejected := a.authenticate(r)
	return rejected == nil
}

func TestAnOpenAPIRejectsSimilarHosts(t *testing.T) {
	a := startAPI(t, unreachable(t))
	knows := func(host string) bool { return authenticates(a, func(r *http.Request) { r.Host = host }) }
	for _, name := range []string{"localhost", "node-1"} {
		seeds.OnlyInAnyCase(t, "the host", name, knows, name+".", name+":1")
		seeds.OnlyInAnyCase(t, "the host with a port", name, func(host string) bool { return knows(host + ":80") }, name+".")
	}
	for _, host := range []string{"127.0.0.1.example", "127.0.0.1x", "x127.0.0.1", "127.0.0", "[::1].example", "localhost..", "localhost.localdomain"} {
		if knows(host) {
			t.Errorf("%q is known", host)
		}
	}
}

func TestAnOpenAPIRejectsSimilarOrigins(t *testing.T) {
	a := startAPI(t, unreachable(t))
	with := func(name string, further http.Header) func(string) bool {
		return func(value string) bool {
			return authenticates(a, func(r *http.Request) {
				r.Header = further.Clone()
				r.Header.Set(name, value)
			})
		}
	}
	const plain, secured = "http://localhost:5226", "https://localhost:5226"
	for _, further := range []http.Header{{}, {"Sec-Fetch-Site": {"same-origin"}}, {"Sec-Fetch-Site": {"none"}}} {
		seeds.Only(t, "the origin", plain, with("Origin", further), "", secured)
		seeds.Only(t, "the origin", secured, with("Origin", further), "", plain)
	}
	for _, further := range []http.Header{{}, {"Origin": {plain}}} {
		seeds.Only(t, "the site", "same-origin", with("Sec-Fetch-Site", further), "")
		seeds.Only(t, "the site", "none", with("Sec-Fetch-Site", further), "")
		if with("Sec-Fetch-Site", further)("same-site") {
			t.Errorf("a sibling's page passes with %v", further)
		}
	}
}

func TestOnlyTheExactSchemeAndPublicPathsPass(t *testing.T) {
	a := startAPI(t, unreachable(t), shop)
	seeds.OnlyInAnyCase(t, "the scheme", "Bearer", func(scheme string) bool {
		return authenticates(a, func(r *http.Request) { r.Header.Set("Authorization", scheme+" shop-token") })
	})
	for _, public := range []string{descriptionPath, readinessPath} {
		seeds.Only(t, "the path", public, func(path string) bool {
			r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
			r.URL.Path = path
			a.serve(w, r)
			return w.Code != http.StatusUnauthorized
		})
	}
	a.stop() // so that no rejection is delayed
	seeds.Only(t, "the token", "shop-token", func(token string) bool {
		a.guesses = penalty.NewBook() // so that each token is judged
		return authenticates(a, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) })
	})
}

func TestPrefixesRejectNearMissesInEachPosition(t *testing.T) {
	r := &Request{Op: Read, Prefixes: []string{"first/", "orders", "door#"}}
	allow := r.ForTable(t.Context()).Allow
	for _, prefix := range r.Prefixes {
		for position := range 3 {
			keysWith := func(key string) []string { return slices.Insert([]string{"first/1", "door#1"}, position, key) }
			seeds.OnlyWithPrefix(t, "a key", prefix, func(key string) bool { return r.MayUse(keysWith(key), "") })
			seeds.OnlyWithPrefix(t, "a key beside a semaphore", prefix, func(key string) bool { return r.MayUse(keysWith(key), "door") })
			seeds.OnlyWithPrefix(t, "a reserved key", prefix, func(key string) bool { return allow(packKeys(keysWith(key)), "") })
		}
	}
	mayUseSemaphore := func(name string) bool { return name != "" && r.MayUse(nil, name) }
	seeds.Only(t, "a semaphore", "door", mayUseSemaphore, "door#")
	seeds.OnlyWithPrefix(t, "a semaphore", "first/", mayUseSemaphore)

	// This prefix covers only some of the permits.
	if (&Request{Prefixes: []string{"door#0"}}).MayUse(nil, "door") {
		t.Error("one permit's key opens its semaphore")
	}
}

func TestNoRouteTakesASimilarPrefix(t *testing.T) {
	execute := func(context.Context, *Request) Result { return Result{Outcome: Closed} }
	c := newClient(t, startAPI(t, execute, Client{Token: shop.Token, Name: "shop", Prefixes: []string{"a/b"}}).Addr()).as("shop-token")
	for _, request := range []string{
		`PUT a {"keys":["a/b1","KEY"]}`, `PUT %61 {"keys":["KEY","a/b1"]}`, `PUT a {"semaphore":"KEY"}`, `PATCH a {"keys":["a/b1","KEY"]}`,
		`POST /v1/keys/lookup {"keys":["a/b1","KEY"]}`, "GET /v1/semaphores/PATH", "POST /v1/semaphores/PATH/load " + someLoad,
		`POST /v1/batch [{"op":"create","id":"a","keys":["KEY"]}]`,
	} {
		seeds.OnlyWithPrefix(t, request, "a/b", func(key string) bool {
			spell := strings.NewReplacer("KEY", key, "PATH", strings.ReplaceAll(key, "#", "%23"))
			return strings.Contains(c.do(spell.Replace(request)).text, `"closed"`)
		})
	}
}

// The plain routes and batches compare names themselves, without the mux.
// Square brackets mark the name that is varied, and angle brackets stand for those of JSON.
func TestNoSimilarRouteOrNameReachesTheLeader(t *testing.T) {
	backend := &journal{}
	a := startAPI(t, backend.execute)
	ofOtherSemaphores := map[string][]string{"load": {"/load", "x/load", "/x/load"}} // a name may have slashes
	for _, spelling := range []string{
		"POST /v1/reservations/a/[wait]", "POST /v1/reservations/a/[renew]", "POST /[v1]/reservations/a/wait",
		"DELETE /v1/[reservations]/a", "[DELETE] /v1/reservations/a", "DELETE /v1/reservations/a?[serial]=5",
		"POST /v1/reservations/a/wait?[wait]=0", `[PUT] /v1/reservations/a {"keys":<"k">}`, `PUT /v1/reservations/a {"[keys]":<"k">}`,
		`PUT /v1/reservations/a {"keys":<"k">,"[lease_seconds]":5}`, "POST /v1/semaphores/door/[load] " + someLoad,
		`POST /v1/batch <{"op":"[delete]","id":"a"}>`, `POST /v1/batch <{"op":"delete","id":"a","[serial]":"5"}>`,
	} {
		before, rest, _ := strings.Cut(spelling, "[")
		valid, after, _ := strings.Cut(rest, "]")
		seeds.Only(t, spelling, valid, func(text string) bool {
			method, rest, _ := strings.Cut(strings.NewReplacer("<", "[", ">", "]").Replace(before+text+after), " ")
			target, body, _ := strings.Cut(rest, " ")
			r := httptest.NewRequest(http.MethodGet, "http://localhost"+strings.ReplaceAll(target, "#", "%23"), strings.NewReader(body))
			r.Method = method
			a.serve(httptest.NewRecorder(), r)
			return len(backend.take()) > 0
		}, ofOtherSemaphores[valid]...)
	}
}
