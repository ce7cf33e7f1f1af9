package php

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
)

// safetyCases must pass however connections are kept.
var safetyCases = []programCase{
	{name: "kept connection with TLS", prepare: withTLS, want: "sold\nuntrusted_server", log: "is not trusted"},
	{name: "started program", prepare: awaitDeparture, want: "sold", log: "timed out"},
	{name: "cut release", prepare: cutRelease, want: "sold"},
	{name: "restart", prepare: forgetAfterCreation, want: "lease_lost"},
}

// In these cases, the last request of each connection asks the server to close it, which spares the ports of PHP's host.
var reuseCases = []programCase{
	{name: "cut creation", prepare: cutCreation, want: "unauthorized", log: "has stopped answering"},
	{name: "kept connection", prepare: expectConnections("new PUT", "kept POST", "new POST close", "kept DELETE close"), want: "held"},
	{name: "idle connection", prepare: expectConnections("new PUT", "new DELETE close"), want: "5"},
	{name: "nested holds", prepare: expectConnections("new PUT", "new PUT", "kept DELETE close", "kept DELETE close"), want: "sold"},
	{name: "long seat map", prepare: expectConnections("new POST", "kept POST close"), want: "1001"},
	{
		name: "acquiring requests", want: "sold",
		prepare: expectConnections("new PUT close", "new PATCH close", "new PUT", "new DELETE close", "new POST close", "kept DELETE close"),
	},
	{name: "rejection", prepare: expectConnections("new PUT close", "new PUT close", "new DELETE close"), want: "unavailable"},
}

// TestReuse runs PHP without pcntl_fork, as PHP-FPM does, so that it keeps connections.
func TestReuse(t *testing.T) {
	withoutPool := []string{"-d", "disable_functions=pcntl_fork,curl_share_init_persistent"}
	runCases(t, "testdata/connections.php", slices.Concat(safetyCases, reuseCases), withoutPool...)
}

func TestNothingIsKeptWherePHPCanFork(t *testing.T) {
	if exec.CommandContext(t.Context(), "php", "--ri", "pcntl").Run() != nil {
		t.Skip("needs PHP with pcntl")
	}
	runCases(t, "testdata/connections.php", []programCase{
		{name: "one hold", prepare: expectConnections("new PUT close", "new DELETE close"), want: "sold"},
	})
}

func expectConnections(want ...string) func(*shop) {
	return func(s *shop) {
		address := s.serveExpecting(want...)
		s.Env = append(s.Env, "TICKETING_URL="+address)
	}
}

// serveExpecting checks whether each request arrives on a new connection or a kept one, and whether it asks to close.
// It stops the program's clocks, so that a busy machine ages no connection.
func (s *shop) serveExpecting(want ...string) (address string) {
	var mu sync.Mutex
	var got []string
	known := map[any]bool{}
	s.Env = append(s.Env, "STOPPED_CLOCKS=yes")
	s.T.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(got, want) {
			s.T.Errorf("the requests are %q, want %q", got, want)
		}
	})
	return s.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		connection := r.Context().Value(http.LocalAddrContextKey) // a pointer for each connection, whereas ports recur
		request := "new " + r.Method
		if known[connection] {
			request = "kept " + r.Method
		}
		if r.Close {
			request += " close"
		}
		got = append(got, request)
		known[connection] = true
		mu.Unlock()
		s.Forward.ServeHTTP(w, r)
	}))
}

// awaitDeparture ignores the second creation, and serves no later one until it has seen that caller leave.
func awaitDeparture(s *shop) {
	var creations atomic.Int64
	var left atomic.Bool
	s.Routes.HandleFunc("PUT /", func(w http.ResponseWriter, r *http.Request) {
		count := creations.Add(1)
		switch {
		case count == 2:
			proxied.Silent(s.T, 1)(w, r)
			left.Store(true)
		case count == 1 || left.Load():
			s.Forward.ServeHTTP(w, r)
		default:
			w.WriteHeader(http.StatusBadGateway)
		}
	})
}

// cutCreation closes the connection after the second creation has taken effect, and rejects its repetition.
func cutCreation(s *shop) {
	var creations atomic.Int64
	s.Routes.HandleFunc("PUT /", func(w http.ResponseWriter, r *http.Request) {
		switch creations.Add(1) {
		case 1:
			s.Forward.ServeHTTP(w, r)
		case 2:
			s.Forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		default:
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = w.Write([]byte(`{"code":"unauthorized"}`))
		}
	})
}

// cutRelease closes the connection after the release has taken effect.
func cutRelease(s *shop) {
	var released atomic.Bool
	s.Routes.HandleFunc("DELETE /", func(w http.ResponseWriter, r *http.Request) {
		if !released.Swap(true) {
			s.Forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		s.Forward.ServeHTTP(w, r)
	})
}

// forgetAfterCreation closes the kept connection during the work, and knows nothing at the release, as after a restart.
func forgetAfterCreation(s *shop) {
	routes := http.NewServeMux()
	routes.Handle("/", s.Forward)
	routes.HandleFunc("DELETE /", func(w http.ResponseWriter, r *http.Request) {
		s.Forward.ServeHTTP(httptest.NewRecorder(), r)
		w.Header().Set("Ticketing-Ended", "unknown")
		w.WriteHeader(http.StatusNoContent)
	})
	server := httptest.NewServer(routes)
	s.T.Cleanup(server.Close)
	restart := s.Serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { server.CloseClientConnections() }))
	s.Env = append(s.Env, "TICKETING_URL="+server.URL, "RESTART_URL="+restart)
}
