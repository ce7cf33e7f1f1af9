// Package recipes runs each recipe against the daemon.
package recipes

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRecipes(t *testing.T) {
	program, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	must(t, err)
	for _, recipe := range []struct{ interpreter, file, probe string }{
		{"bash", "reserve.sh", "command -v curl && command -v jq"},
		{"node", "reserve.mjs", "command -v node"},
		{"java", "Reserve.java", "command -v javac"},
		{"php", "reserve.php", "php --ri curl"},
	} {
		t.Run(recipe.file, func(t *testing.T) {
			if recipe.interpreter == "java" {
				slow.Test(t)
			}
			t.Parallel()
			if exec.Command("sh", "-c", recipe.probe).Run() != nil {
				t.Skipf("not installed: %q fails", recipe.probe)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			command := func(url, token string) *exec.Cmd {
				cmd := exec.CommandContext(ctx, recipe.interpreter, recipe.file)
				cmd.Env = append(os.Environ(), "TICKETING_URL="+url, "TICKETING_CLIENT_TOKEN="+token, "no_proxy=127.0.0.1")
				return cmd
			}
			start := func(token string) *daemon.Process {
				node, err := daemon.StartProduct(daemon.Options{Bin: program, HTTP: true, Token: token})
				must(t, err)
				t.Cleanup(node.Kill)
				return node
			}
			node := start(reservation.NewID())
			testQueues(t, node, command(unavailableOnce(t, node.HTTP), node.Token))
			if !slow.Enabled() {
				return
			}
			if out, err := command("http://"+node.HTTP, "wrong").CombinedOutput(); err == nil || !strings.Contains(string(out), "unauthorized") {
				t.Errorf("with a wrong token: %v\n%s", err, out)
			}
			open := start("")
			testQueues(t, open, command("http://"+open.HTTP, ""))
		})
	}
}

// unavailableOnce returns the URL of a proxy whose first response is 503, as during an election.
func unavailableOnce(t *testing.T, address string) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport = &http.Transport{DisableKeepAlives: true} // closing any test server closes connections of the default one
	var failed atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if failed.Swap(true) {
			proxy.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Retry-After", "1")
		http.Error(w, `{"code":"no_leader"}`, http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// testQueues checks that the recipe waits for a held seat, gets the next token, and releases both seats.
func testQueues(t *testing.T, node *daemon.Process, recipe *exec.Cmd) {
	client, err := reservation.New(node.HTTP, reservation.Options{Token: node.Token})
	must(t, err)
	defer client.Close()
	blocker, err := client.Create(t.Context(), "blocker", reservation.Request{Keys: []string{"seat-13"}, Lease: 10 * time.Minute})
	must(t, err)
	recipe.Stderr = t.Output()
	stdout, err := recipe.StdoutPipe()
	must(t, err)
	must(t, recipe.Start())
	var last string
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		last = lines.Text()
		if last == "waiting" {
			must(t, blocker.End(t.Context()))
		}
	}
	must(t, recipe.Wait())
	if want := fmt.Sprint("held with token ", blocker.Token()+1); last != want {
		t.Errorf("got %q, want %q", last, want)
	}
	_, err = client.Create(t.Context(), "next", reservation.Request{Keys: []string{"seat-12", "seat-13"}})
	must(t, err)
}
