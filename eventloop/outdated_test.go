package eventloop

import (
	"fmt"
	"log/slog"
	"testing"
	"time"
)

func TestAnOutdatedNeighborDoesNotHoldUpAShortToken(t *testing.T) {
	const outdated = "last year's"
	for name, answer := range map[string]func(*client) []byte{
		"a withdrawn token": func(c *client) []byte { return c.digest(outdated) },
		"no token":          func(c *client) []byte { return c.digest("") },
		"a malformed answer": func(c *client) []byte {
			c.line()
			return []byte("GET / HTTP/1.1\n")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, func(c *Config, _ *fakeHost) { c.Clients = clientsOf([]byte(outdated)) })
			r.e.SetClients(clientsOf(shortToken))
			r.e.SetClients(clientsOf(shortToken, twoTokens[0]))
			var neighbors []*client
			for range 30 {
				c := r.raw()
				c.send(answer(c))
				neighbors = append(neighbors, c)
			}
			for _, c := range neighbors {
				c.wantFrame("Eauth_failed")
			}

			c := r.dialWith(string(shortToken))
			c.send(acquire(1, "k"))
			c.granted(1, "k")
			if held := r.e.Stats().Held; held > 0 {
				t.Errorf("%d challenges were held back", held)
			}

			began := time.Now()
			c = r.raw()
			c.send(answer(c))
			c.wantFrame("Eauth_failed")
			if took := time.Since(began); took < refusalDelay {
				t.Errorf("the neighbor can retry after %v", took)
			}
		})
	}
}

func TestOnlyTheLatestWithdrawnTokensAreKept(t *testing.T) {
	known := newClients(nil, slog.New(slog.DiscardHandler))
	reload := func(token int) {
		next := clientsOf(fmt.Append(nil, token))
		known = &clients{list: next, withdrawn: known.withdrawnBy(next)}
	}
	for _, token := range []int{1, 2, 2, 1, 2, 3} {
		reload(token)
	}
	if len(known.withdrawn) != 2 || string(known.withdrawn[0].Token) != "2" || string(known.withdrawn[1].Token) != "1" {
		t.Errorf("got %v, want the tokens 2 and 1", known.withdrawn)
	}
	for token := range 2 * maxWithdrawn {
		reload(token)
	}
	if len(known.withdrawn) != maxWithdrawn {
		t.Errorf("%d tokens are kept", len(known.withdrawn))
	}
}
