package nodejs

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// stopped is a part of the line that the package logs when its only address fails.
const stopped = "has stopped answering"

// outageLines can appear in any case, because a stall of the machine makes a healthy server silent. TestObserving counts them.
var outageLines = regexp.MustCompile(`(?m)^ticketing: (leaving \S+ for \S+|\S+ ` + stopped + `): .*\n`)

// programCase is a case of a program in testdata. The seat must be free after it.
type programCase struct {
	name    string
	prepare func(*shop)
	want    string
	log     string // a part of the standard error, which otherwise must have only outageLines
	singly  bool   // its faults apply only to single requests
	streams bool   // is set by runBothWays
}

func (c programCase) String() string {
	if c.streams {
		return c.name + " on streams"
	}
	return c.name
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
		{name: "large tokens", prepare: (*shop).LargeTokens, singly: true, want: "9007199254740993 seat-2"},
		{name: "unknown change", prepare: (*shop).LoseChanges, want: "no_response 0\nseat-13 true", log: stopped},
		{name: "repeated creation", want: "true\nconflict true\nconflict true\nconflict true\ntrue"},
		{name: "media type", prepare: capitalizedMediaType, singly: true, want: "free"},
		{name: "faked timers", want: "sold"},
		{name: "default socket limit", prepare: silentCart, singly: true, want: "free"},
		{name: "frozen member", prepare: frozenMember, want: "sold", log: "leaving"},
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

func runCases(t *testing.T, program string, cases []programCase) {
	slow.Test(t)
	proxied.RunAtOnce(t, cases, func(t *testing.T, c programCase) {
		s := newShop(t)
		if c.streams {
			s.requireStreams()
		}
		if c.prepare != nil {
			c.prepare(s)
		}
		out, log := s.Run(program, c.name)
		if out != c.want+"\n" {
			t.Errorf("the program printed\n%swant\n%s", out, c.want)
		}
		isQuiet := outageLines.ReplaceAllString(log, "") == ""
		if !strings.Contains(log, c.log) || (c.log == "" && !isQuiet) {
			t.Errorf("the log is %q, want %q", log, c.log)
		}
	})
}

// frozenMember must cost only the first of five holds an upgrade and a request. A stall may make the other member look frozen once.
func frozenMember(s *shop) { s.ServeAs("FROZEN_URL", proxied.Silent(s.T, 4)) }

// expireBeforeRelease ends each reservation just before its release arrives.
func expireBeforeRelease(s *shop) {
	s.server.SetSemaphore("checkout", 1)
	s.Routes.HandleFunc("DELETE /v1/reservations/{id}", func(w http.ResponseWriter, r *http.Request) {
		s.server.ExpireReservation(r.PathValue("id"))
		s.Forward.ServeHTTP(w, r)
	})
}

func capitalizedMediaType(s *shop) {
	s.Routes.HandleFunc("POST /v1/keys/lookup", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "Application/JSON")
		fmt.Fprint(w, `{"keys":{"seat-12":"free"}}`)
	})
}

func silentCart(s *shop) {
	s.Routes.HandleFunc("GET /v1/reservations/silent", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
}

func foreignLookups(s *shop) { s.Answer("POST /v1/keys/lookup", `{"keys":{}}`) }

// secondCluster accepts only its own token.
func secondCluster(s *shop) {
	other := refuseStreams(proxied.ForwardTo(s.T, clienttest.NewServer(s.T).URL()))
	s.ServeAs("OTHER_URL", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer other" {
			s.T.Errorf("the second cluster gets %q", got)
		}
		other.ServeHTTP(w, r)
	}))
}
