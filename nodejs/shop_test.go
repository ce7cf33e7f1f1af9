// Package nodejs tests the Node.js package against a server. The tests that need PostgreSQL are in client/fence/databases.
package nodejs

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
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
	*proxied.Shop
	server *clienttest.Server
}

func newShop(t *testing.T) *shop {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("not installed: node")
	}
	server := clienttest.NewServer(t)
	s := &shop{proxied.NewShop(t, server.URL(), "node"), server}
	s.Forward = refuseStreams(s.Forward)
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

// passStreams puts a real node behind the proxy.
func (s *shop) passStreams() {
	s.Forward = proxied.ForwardTo(s.T, "http://"+s.startNode().HTTP)
	s.Env = append(s.Env, "PASSES_STREAMS=1")
}

// requireStreams passes streams, and lets nothing else create a reservation.
func (s *shop) requireStreams() {
	s.passStreams()
	node := s.Forward
	s.Forward = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
	s.Env = append(s.Env, "TICKETING_URL=http://"+node.HTTP, "SERVER_PID="+strconv.Itoa(node.PID))
}

func (s *shop) startNode() *daemon.Process {
	node, err := daemon.StartProduct(daemon.Options{Bin: buildServer(s.T), HTTP: true})
	must(s.T, err)
	s.T.Cleanup(node.Kill)
	return node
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
