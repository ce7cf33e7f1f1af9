package eventloop

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestPrefixesRejectNearMissesInEachPosition(t *testing.T) {
	c := Client{Prefixes: []string{"first/", "orders", "last#"}}
	for _, prefix := range c.Prefixes {
		for _, r := range []codec.Request{anAcquire, aRelease, aRenewal, aJoin, anAttempt, aTimed} {
			for _, others := range [][]string{{}, {"first/1", "last#1"}} {
				for position := range len(others) + 1 {
					seeds.OnlyWithPrefix(t, describeRequest(r), prefix, func(key string) bool {
						return c.mayUse(new(keyed(r, slices.Insert(slices.Clone(others), position, key)...)))
					})
				}
			}
		}
	}
}

func TestAReloadKeepsAClientOnlyUnderItsExactName(t *testing.T) {
	seeds.Only(t, "the name", webClient.Name, func(name string) bool {
		list := []Client{{Token: twoTokens[1], Name: webClient.Name}, {Token: webClient.Token, Name: name}}
		return newClients(list, slog.New(slog.DiscardHandler)).now(&webClient) != nil
	})
}

// requestsOf returns a request of each kind in a dialect, for a key that sorts after also/.
func requestsOf(d dialect, key string) []codec.Request {
	requests := []codec.Request{keyed(anAcquire, key), keyed(aRelease, key)}
	switch d.server {
	case codec.V1Places:
		return append(requests, keyed(aRenewal, key), keyed(aJoin, key), keyed(anAttempt, key), keyed(aTimed, key), keyed(aTimed, "also/k", key))
	case codec.V3:
		return append(requests, keyed(anAcquire, "also/k", key), keyed(aRelease, "also/k", key))
	}
	return requests
}

// allowedIn returns a request of each kind that webClient may send, including those that need no prefix.
func allowedIn(d dialect) []codec.Request {
	requests := requestsOf(d, "own/k")
	if d == placesDialect {
		requests = append(requests, keyed(aCallOff, "own"))
	}
	if d.server != codec.V3 {
		requests = append(requests, codec.Request{Op: codec.KeepAlive})
	}
	return requests
}

func TestNoRequestInheritsFromTheOneBefore(t *testing.T) {
	for name, d := range dialects {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startRecorded(t, d, false, webClient, Client{Token: twoTokens[1], Name: "app"})
			web, app := r.login(webClient.Token), r.login(twoTokens[1])
			var want []string
			send := func(c *client, name string, requests ...codec.Request) {
				c.send(d.encode(requests...))
				want = append(want, d.recorded(t, name, requests...)...)
				r.awaitTaken(len(want))
			}
			for _, first := range allowedIn(d) {
				var pairs []codec.Request
				for _, second := range allowedIn(d) {
					pairs = append(pairs, first, second)
				}
				send(web, "web", pairs...)
				send(app, "app", first)
				send(web, "web", first)
			}
			r.wantTaken(want)
		})
	}
}

func TestAForeignKeyIsRefusedAfterEveryAllowedRequest(t *testing.T) {
	for name, d := range dialects {
		for writes, together := range map[string]bool{"one write": true, "successive writes": false} {
			t.Run(name+","+writes, func(t *testing.T) {
				t.Parallel()
				r := startRecorded(t, d, false, webClient)
				var want []string
				for _, allowed := range allowedIn(d) {
					for _, foreign := range requestsOf(d, "own") {
						c, frames := r.greeted(webClient.Token)
						frames = append(frames, d.encode(allowed)...)
						want = append(want, d.recorded(t, "web", allowed)...)
						if !together {
							c.send(frames)
							frames = nil
							r.awaitTaken(len(want))
						}

						// Not even a release counts behind a refused frame.
						c.send(append(frames, d.encode(foreign, keyed(aRelease, "own/late"))...))
						endings["FIN"](r, c)
						if d.server == codec.V3 {
							want = append(want, describeRequest(codec.Request{Op: codec.Reject, ID: foreign.ID, Reason: codec.BadKey, Client: "web"}))
						}
						r.wantTaken(want)
					}
				}
			})
		}
	}
}
