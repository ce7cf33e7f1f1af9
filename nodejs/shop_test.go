// Package nodejs tests the Node.js package against a server. The tests that need PostgreSQL are in client/fence/databases.
package nodejs

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

// programs is a directory for what the tests build.
var programs string

func TestMain(m *testing.M) {
	testenv.Clear()
	var err error
	programs, err = os.MkdirTemp("", "nodejs-tests-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(programs)
	m.Run()
}

var buildOnce = sync.OnceValues(func() (string, error) { return daemon.Build(context.Background(), daemon.Product, programs) })

func buildServer(t *testing.T) string {
	slow.Test(t)
	server, err := buildOnce()
	must(t, err)
	return server
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shop is a server, and a proxy to it through which a program runs.
type shop struct {
	t       *testing.T
	server  *clienttest.Server
	forward http.Handler
	routes  *http.ServeMux // a more specific route than "/" injects a fault
	env     []string
}

func newShop(t *testing.T) *shop {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("not installed: node")
	}
	s := &shop{t: t, server: clienttest.NewServer(t), routes: http.NewServeMux()}
	s.forward = refuseStreams(forwardTo(t, s.server.URL()))
	s.routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { s.forward.ServeHTTP(w, r) })
	s.serve("TICKETING_URL", s.routes)
	return s
}

// refuseStreams lets routes see every call. The package logs no fallback after this status.
func refuseStreams(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/stream" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// requireStreams puts a real node behind the proxy. Only a stream can create a reservation there.
func (s *shop) requireStreams() {
	node := forwardTo(s.t, "http://"+s.startNode().HTTP)
	s.forward = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		node.ServeHTTP(w, r)
	})
}

// useNode gives the program a node of its own, without a proxy, which it may stop or kill.
func useNode(s *shop) {
	node := s.startNode()
	s.env = append(s.env, "TICKETING_URL=http://"+node.HTTP, "SERVER_PID="+strconv.Itoa(node.PID))
}

func (s *shop) startNode() *daemon.Process {
	node, err := daemon.StartProduct(daemon.Options{Bin: buildServer(s.t), HTTP: true})
	must(s.t, err)
	s.t.Cleanup(node.Kill)
	return node
}

func forwardTo(t *testing.T, address string) http.Handler {
	target, err := url.Parse(address)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	// Closing any test server closes the connections of the default transport.
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	return proxy
}

// serve starts a server, and gives the program its URL in a variable.
func (s *shop) serve(variable string, handler http.Handler) {
	server := httptest.NewServer(handler)
	s.t.Cleanup(server.Close)
	s.env = append(s.env, variable+"="+server.URL)
}

// run returns what a program prints on its standard output and on its standard error.
func (s *shop) run(args ...string) (stdout, stderr string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*realtime.Hang)
	defer cancel()
	cmd := exec.CommandContext(ctx, "node", args...)
	cmd.Env = append(os.Environ(), s.env...)
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		s.t.Errorf("the program ended with %v", err)
	}
	if s.server.Held("seat-12") {
		s.t.Error("after the program, the seat is held")
	}
	return string(out), log.String()
}

// newProject returns a directory in which the package is installed as a link to this checkout.
func newProject(t *testing.T) string {
	dir := t.TempDir()
	root, err := filepath.Abs("..")
	must(t, err)
	scope := filepath.Join(dir, "node_modules", "@ticketing-go")
	must(t, os.MkdirAll(scope, 0o700))
	must(t, os.Symlink(root, filepath.Join(scope, "ticketing")))
	return dir
}
