package nodejs

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// programCase is a case of a program in testdata. The seat must be free after it.
type programCase struct {
	name    string
	prepare func(*shop)
	want    string
	log     string // a part of the standard error, which otherwise must be empty
	singly  bool   // its faults apply only to single requests
	streams bool   // is set by runBothWays
}

func TestHold(t *testing.T) {
	t.Parallel()
	runBothWays(t, "testdata/cases.mjs", []programCase{
		{name: "plain calls", want: "seat-13,seat-12 bigint true\ngave up\ninvalid\nsold\nHTTP 422:"},
		{
			name: "errors",
			want: "unavailable seat-12\nwait_timeout\nwait_timeout\ninvalid\ninvalid\nunknown_semaphore\nreleased 0\nnot_found released\n" +
				"TICKETING_CLIENT_TOKEN must be one line of ASCII",
		},
		{name: "copied holders", want: "seat-14 true\ntrue false"},
		{name: "clocks", want: "set back true\nsuspended 0\nlease_lost"},
		{name: "large tokens", prepare: largeTokens, singly: true, want: "9007199254740993 seat-2"},
		{name: "unknown change", prepare: loseChanges, want: "no_response 0\nseat-13 true"},
		{name: "repeated creation", want: "true\nconflict true\nconflict true\nconflict true\ntrue"},
		{name: "media type", prepare: capitalizedMediaType, singly: true, want: "free"},
		{name: "faked timers", want: "sold"},
		{name: "default socket limit", prepare: silentCart, singly: true, want: "free"},
		{name: "frozen member", prepare: frozenMember, want: "sold"},
		{name: "stall", want: "0\nlease_lost\nlease_lost"},
		{name: "work beyond the lease", want: "held false"},
		{name: "stuck work", want: "lease_lost"},
		{name: "abandoned work", want: "started"},
		{
			name: "lost leases", prepare: expireBeforeRelease, singly: true, log: "the lease was lost",
			want: "no fence: lease_lost\ncommit: done\ncommit, then rollback: lease_lost\ncommit, but throwIfLost: lease_lost\n" +
				"no fence, but not throwIfLost: done\npermit: done\npermit with a rollback: done\npermit, but throwIfLost: lease_lost",
		},
		{name: "integer keys", want: `["12","9007199254740993"] unavailable held` + "\n" + `["13","14"]` + "\ninvalid invalid invalid invalid"},
		{name: "seat map", want: "2501 held free held\n{}"},
		{name: "foreign seat map", prepare: foreignLookups, singly: true, want: "unexpected_response"},
		{name: "two clusters", prepare: secondCluster, singly: true, want: "free held\nheld held\nfree"},
	})
}

// runBothWays runs the cases with single requests, and on streams.
func runBothWays(t *testing.T, program string, cases []programCase) {
	all := slices.Clone(cases)
	for _, c := range cases {
		if !c.singly {
			c.streams = true
			all = append(all, c)
		}
	}
	runCases(t, program, all)
}

// runCases runs all cases at once, because they mostly wait.
func runCases(t *testing.T, program string, cases []programCase) {
	slow.Test(t)
	var running sync.WaitGroup
	for _, c := range cases {
		name := c.name
		if c.streams {
			name += " on streams"
		}
		running.Go(func() { // ends with the program, which has a timeout
			t.Run(name, func(t *testing.T) { c.check(newShop(t), program) })
		})
	}
	running.Wait()
}

func (c programCase) check(s *shop, program string) {
	if c.streams {
		s.requireStreams()
	}
	if c.prepare != nil {
		c.prepare(s)
	}
	out, log := s.run(program, c.name)
	if out != c.want+"\n" {
		s.t.Errorf("the program printed\n%swant\n%s", out, c.want)
	}
	if !strings.Contains(log, c.log) || (c.log == "" && log != "") {
		s.t.Errorf("the log is %q, want %q", log, c.log)
	}
}

// largeTokens changes a cart behind its holder's back. The two tokens are the same as floating-point numbers.
func largeTokens(s *shop) {
	held := func(token int64, key string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"id":"cart","serial":"1","state":"held","keys":[%q],"token":"%d","expires_in_seconds":60}`, key, token)
		}
	}
	s.routes.Handle("GET /v1/reservations/cart", held(1<<53, "seat-1"))
	s.routes.Handle("POST /v1/reservations/cart/renew", held(1<<53+1, "seat-2"))
}

// loseChanges lets each change take effect, and loses its response.
func loseChanges(s *shop) {
	s.routes.HandleFunc("PATCH /v1/reservations/cart", func(w http.ResponseWriter, r *http.Request) {
		s.forward.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusBadGateway)
	})
}

// frozenMember must cost only the first of five holds an upgrade and a request. A stall may make the other member look frozen once.
func frozenMember(s *shop) {
	var requests atomic.Int64
	s.serve("FROZEN_URL", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if requests.Add(1) > 4 {
			s.t.Error("the program keeps waiting for the frozen member")
		}
		// The server notices a departure only after the body.
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
}

// expireBeforeRelease ends each reservation just before its release arrives.
func expireBeforeRelease(s *shop) {
	s.server.SetSemaphore("checkout", 1)
	s.routes.HandleFunc("DELETE /v1/reservations/{id}", func(w http.ResponseWriter, r *http.Request) {
		s.server.ExpireReservation(r.PathValue("id"))
		s.forward.ServeHTTP(w, r)
	})
}

func capitalizedMediaType(s *shop) {
	s.routes.HandleFunc("POST /v1/keys/lookup", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "Application/JSON")
		fmt.Fprint(w, `{"keys":{"seat-12":"free"}}`)
	})
}

func silentCart(s *shop) {
	s.routes.HandleFunc("GET /v1/reservations/silent", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
}

func foreignLookups(s *shop) {
	s.routes.HandleFunc("POST /v1/keys/lookup", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"keys":{}}`)
	})
}

// secondCluster accepts only its own token.
func secondCluster(s *shop) {
	other := refuseStreams(forwardTo(s.t, clienttest.NewServer(s.t).URL()))
	s.serve("OTHER_URL", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer other" {
			s.t.Errorf("the second cluster gets %q", got)
		}
		other.ServeHTTP(w, r)
	}))
}
