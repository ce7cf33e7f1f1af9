package cli

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
)

// startGateWithFewFiles starts a gate with room for 85 connections, whose shop never responds.
func startGateWithFewFiles(t *testing.T, flags ...string) gateProcess {
	t.Helper()
	shop := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(shop.Close)
	p, err := launch.Gate(t.Context(), daemon.Options{
		Bin:       os.Args[0],
		Args:      append([]string{"--off", "--shop", shop.URL}, flags...),
		Env:       []string{asProgram + "=1"},
		OpenFiles: 512,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return gateProcess{p, t}
}

func TestGateWarnsIfTheOpenFileLimitOverridesItsFlag(t *testing.T) {
	g := startGateWithFewFiles(t, "--max-connections", "20000")
	g.awaitLog(`WARN msg="the open file limit is too low for --max-connections; raise ulimit -n or LimitNOFILE" max_connections=85 wanted=20000`)
}

func TestGateWarnsOfTheOpenFileLimitOnceItIsReached(t *testing.T) {
	for name, c := range map[string]struct {
		clients int
		path    string
	}{
		"requests in progress": {60, "/slow"},
		"idle connections":     {100, "/.gate/unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			g := startGateWithFewFiles(t)
			g.awaitLog(`INFO msg="the open file limit (ulimit -n) sets the number of connections" max_connections=85`)
			if strings.Contains(g.Log(), "raise ulimit") {
				t.Fatalf("an idle gate warns:\n%s", g.Log())
			}
			for range c.clients {
				conn, err := net.Dial("tcp", g.Addr)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { conn.Close() })
				fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: shop\r\n\r\n", c.path)
			}
			g.awaitLog(`WARN msg="the open file limit leaves too few connections`)
		})
	}
}
