package php

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// newerPHP is PHP 8.5 with curl 8.17 or later, as scripts/test installs it.
const newerPHP = "newer-php"

var poolCases = []programCase{
	{name: "kept connection", prepare: expectConnections("new PUT", "kept POST", "kept POST", "kept DELETE"), want: "held"},
	{name: "rejection", prepare: expectConnections("new PUT", "kept PUT", "kept DELETE", "kept DELETE"), want: "unavailable"},
	{name: "cut creation", prepare: cutCreation, want: "unauthorized"},
	{name: "cut and granted creation", prepare: cutAndGrantCreation, want: "sold sold"},
	{name: "cut and forgotten release", prepare: cutAndForgetRelease, want: "sold"},
	{name: "unchecked connection", prepare: forgetOnUncheckedConnection, want: "lease_lost"},
	{name: "trailers", prepare: addTrailers, want: "seat-12 released"},
	{name: "timeout", prepare: ignoreFirstCreation, want: "free sold free", log: "timed out"},
	{name: "old curl", prepare: withOldCurl, want: "sold sold"},
}

// usePool runs the newer PHP without pcntl_fork, as PHP-FPM does.
func (s *shop) usePool() {
	if _, err := exec.LookPath(newerPHP); err != nil {
		s.T.Skip("needs PHP 8.5 with curl 8.17 as " + newerPHP)
	}
	s.Interpreter = newerPHP
	s.Flags = append(s.Flags, "-d", "disable_functions=pcntl_fork")
}

func withPool(cases []programCase) (changed []programCase) {
	for _, c := range cases {
		prepare := c.prepare
		c.prepare = func(s *shop) {
			s.usePool()
			if prepare != nil {
				prepare(s)
			}
		}
		changed = append(changed, c)
	}
	return changed
}

func TestPool(t *testing.T) {
	runCases(t, "testdata/connections.php", withPool(slices.Concat(safetyCases, poolCases)))
}

func TestPoolKeepsClustersAndTrustApart(t *testing.T) {
	runCases(t, "testdata/connections.php", withPool(connectionCases))
}

func TestPoolReleasesAtTheExit(t *testing.T) {
	exits := slices.DeleteFunc(slices.Clone(holdCases), func(c programCase) bool { return !c.fatal && c.name != "exit" })
	runCases(t, "testdata/cases.php", withPool(exits))
}

func TestPoolOutlastsAWebRequest(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	s := newShop(t)
	s.usePool()
	expectConnections("new PUT", "kept DELETE", "kept PUT", "kept DELETE")(s)
	get := s.servePage()
	for range 2 {
		if page := get(""); page != "sold" {
			t.Errorf("the page says %q, want sold", page)
		}
	}
}

// cutAndGrantCreation closes the connection of the second creation, which might thus still arrive under another serial (H16).
func cutAndGrantCreation(s *shop) {
	var creations atomic.Int64
	s.Routes.HandleFunc("PUT /", func(w http.ResponseWriter, r *http.Request) {
		if creations.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		s.Forward.ServeHTTP(w, r)
	})
	s.Routes.HandleFunc("DELETE /", func(w http.ResponseWriter, r *http.Request) {
		if creations.Load() > 2 && r.URL.Query().Has("serial") {
			s.T.Error("the release after a repeated creation has a serial")
		}
		s.Forward.ServeHTTP(w, r)
	})
}

// cutAndForgetRelease closes the connection after the release has taken effect, and then knows nothing of it (H20).
func cutAndForgetRelease(s *shop) {
	s.Env = append(s.Env, "CURL_VERSION=081200") // which checks a connection before each use
	var released atomic.Bool
	s.Routes.HandleFunc("DELETE /", func(w http.ResponseWriter, r *http.Request) {
		if !released.Swap(true) {
			s.Forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Ticketing-Ended", "unknown")
		w.WriteHeader(http.StatusNoContent)
	})
}

// forgetOnUncheckedConnection shows the package what a recent curl does after a restart: the release fails on the kept connection,
// and its repetition finds nothing.
func forgetOnUncheckedConnection(s *shop) {
	cutAndForgetRelease(s)
	s.Env = append(s.Env, "CURL_VERSION=081700")
}

// addTrailers responds as a proxy may: in chunks, with a trailer, and with a media type in capitals.
func addTrailers(s *shop) {
	s.Routes.HandleFunc("PUT /", func(w http.ResponseWriter, r *http.Request) {
		response := httptest.NewRecorder()
		s.Forward.ServeHTTP(response, r)
		w.Header().Set("Content-Type", "Application/JSON")
		w.Header().Set("Trailer", "Server-Timing")
		_, _ = w.Write(response.Body.Bytes())
		w.Header().Set("Server-Timing", "total;dur=1")
	})
}

// ignoreFirstCreation checks that a timeout also retires the idle connection to another address (H4).
func ignoreFirstCreation(s *shop) {
	other := s.serveExpecting("new POST", "new POST close")
	s.Env = append(s.Env, "OTHER_URL="+other)
	var ignored atomic.Bool
	s.Routes.HandleFunc("PUT /", func(w http.ResponseWriter, r *http.Request) {
		if !ignored.Swap(true) {
			proxied.Silent(s.T, 1)(w, r)
			return
		}
		s.Forward.ServeHTTP(w, r)
	})
}

func withOldCurl(s *shop) {
	expectConnections("new PUT", "kept DELETE close", "new PUT", "kept DELETE close")(s)
	s.Env = append(s.Env, "CURL_VERSION=081000")
}
