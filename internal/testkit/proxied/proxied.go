// Package proxied runs the test programs of the Node.js and PHP packages through a proxy, in which a test can inject faults.
package proxied

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// seat is the key that the programs hold, and must not leave held.
const seat = "seat-12"

// A Shop is a proxy to a server, and the settings of a program that calls it. A test may change the fields until the program runs.
type Shop struct {
	T           *testing.T
	Forward     http.Handler   // passes a request on to the server
	Routes      *http.ServeMux // a more specific route than "/" injects a fault
	Interpreter string
	Flags       []string // of the interpreter
	Env         []string // is added to the test's environment; the last entry of a name counts

	serverURL string

	// handover orders a test's changes of the fields before its program's requests. Without it, that order passes only through
	// another process, where the race detector cannot see it.
	handover atomic.Bool
}

// NewShop starts a proxy to the HTTP API at serverURL, and names it in TICKETING_URL. It lasts as long as the test.
func NewShop(t *testing.T, serverURL, interpreter string) *Shop {
	s := &Shop{T: t, Forward: ForwardTo(t, serverURL), Routes: http.NewServeMux(), Interpreter: interpreter, serverURL: serverURL}
	s.Routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { s.Forward.ServeHTTP(w, r) })
	s.ServeAs("TICKETING_URL", s.Routes)
	return s
}

// ForwardTo returns a proxy to a URL.
func ForwardTo(t *testing.T, address string) http.Handler {
	t.Helper()
	target, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = newTransport()
	return proxy
}

// newTransport replaces the default transport, whose connections end whenever any test server closes.
func newTransport() *http.Transport { return &http.Transport{DisableKeepAlives: true} }

// Serve returns the URL of a server that lasts as long as the test.
func (s *Shop) Serve(handler http.Handler) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.handover.Load()
		handler.ServeHTTP(w, r)
	}))
	s.T.Cleanup(server.Close)
	return server.URL
}

// ServeAs starts such a server, and gives the program its URL in a variable.
func (s *Shop) ServeAs(variable string, handler http.Handler) {
	s.Env = append(s.Env, variable+"="+s.Serve(handler))
}

// Command returns the interpreter's command, which is killed if it hangs or outlives the test.
func (s *Shop) Command(args ...string) *exec.Cmd {
	s.handover.Store(true)
	ctx, cancel := context.WithTimeout(s.T.Context(), 2*realtime.Hang)
	s.T.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, s.Interpreter, slices.Concat(s.Flags, args)...)
	cmd.Env = append(cmd.Environ(), s.Env...)
	return cmd
}

// Run returns what a program prints on its standard output and error. The program must succeed, and leave the seat free.
func (s *Shop) Run(args ...string) (stdout, stderr string) {
	s.T.Helper()
	return s.run(false, args)
}

func (s *Shop) run(mustFail bool, args []string) (stdout, stderr string) {
	s.T.Helper()
	var log strings.Builder
	cmd := s.Command(args...)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if (err != nil) != mustFail {
		s.T.Errorf("the program ended with the error %v; it should fail: %t", err, mustFail)
	}
	s.ExpectFreeSeat()
	return string(out), log.String()
}

// An Outcome is what a program should do.
type Outcome struct {
	Output string // all of its standard output, without the last line feed
	Log    string // a part of its standard error; if this is empty, that must be too
	Fails  bool
}

// Expect runs a program, which must have the outcome and leave the seat free.
func (s *Shop) Expect(want Outcome, args ...string) {
	s.T.Helper()
	out, log := s.run(want.Fails, args)
	if out != want.Output+"\n" {
		s.T.Errorf("the program printed\n%swant\n%s", out, want.Output)
	}
	if !strings.Contains(log, want.Log) || (want.Log == "" && log != "") {
		s.T.Errorf("the log is %q, want %q", log, want.Log)
	}
}

// ExpectFreeSeat asks the server itself, past all faults, and fails the test unless seat-12 is free.
func (s *Shop) ExpectFreeSeat() {
	s.T.Helper()
	state, err := s.seatState()
	if err != nil || state != "free" {
		s.T.Errorf("after the program, the seat is %q; error %v", state, err)
	}
}

func (s *Shop) seatState() (string, error) {
	request, err := http.NewRequestWithContext(s.T.Context(), http.MethodPost, s.serverURL+"/v1/keys/lookup", strings.NewReader(`{"keys":["`+seat+`"]}`))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := newTransport().RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var lookup struct{ Keys map[string]string }
	err = json.NewDecoder(response.Body).Decode(&lookup)
	return lookup.Keys[seat], err
}

// RunAtOnce runs a subtest for each case. Unlike with t.Parallel, all run at the same time, which suits programs that mostly wait.
func RunAtOnce[Case fmt.Stringer](t *testing.T, cases []Case, test func(*testing.T, Case)) {
	var running sync.WaitGroup
	for _, c := range cases {
		running.Go(func() { // ends with the program, which has a timeout
			t.Run(c.String(), func(t *testing.T) { test(t, c) })
		})
	}
	running.Wait()
}
