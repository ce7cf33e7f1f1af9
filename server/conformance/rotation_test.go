package conformance

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// statusWith returns the status of a GET with a token. Its host name is one for which even loopback needs the token.
func statusWith(t *testing.T, url, token string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Host = "locks.example.com"
	request.Close = true
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// connectWith is dial on wire 3 with the given token.
func (in *instance) connectWith(t *testing.T, token string) *client {
	t.Helper()
	c, err := in.login(t, "3", token)
	if err != nil {
		t.Fatal(err)
	}
	c.listen()
	return c
}

// The log names who uses a retired token: an open connection at the reload, a new one, and an HTTP client. All are still served.
func TestRetiredTokensAreReported(t *testing.T) {
	t.Parallel()
	const inUse = "still uses a retired token"
	file := filepath.Join(t.TempDir(), "tokens")
	replace(t, file, []byte(goodToken+" shop # retired\n"+otherToken+" till\n"))
	api := fmt.Sprintf("127.0.0.1:%d", freePort(t, 0))
	d := spawn(t, "CLIENT_TOKENS_FILE="+file, "HTTP_BIND="+api)
	awaitReport := func(listener, name string) {
		t.Helper()
		eventually(t, answerLimit, "the report of "+name+" on "+listener, func() bool { return d.logged(inUse, "listener="+listener, "name="+name) })
	}

	shop := d.connectWith(t, goodToken)
	shop.grant(1, 1, 60, "a")
	awaitReport("lock", "shop")
	if status := statusWith(t, "http://"+api+"/v1/reservations/none", goodToken); status != http.StatusNotFound {
		t.Errorf("the retired token: %d, want 404", status)
	}
	awaitReport("http", "shop")

	// The log names each address once, so only one connection may be open at the reload.
	shop.conn.Close()
	eventually(t, answerLimit, "no connection", func() bool { return d.metric(t, "ticketing_connections") == 0 })
	till := d.connectWith(t, otherToken)
	replace(t, file, []byte(otherToken+" till # retired\n"))
	d.signal(t, syscall.SIGHUP)
	awaitReport("lock", "till")
	till.grant(2, 1, 60, "b")
}

// TestRotationAsInTheManual follows the steps of "Rotation" with clients that are forgotten, and then restarts the node.
func TestRotationAsInTheManual(t *testing.T) {
	slow.TestOrRace(t)
	t.Parallel()
	const (
		mark, marked      = " # retired", "retired=1"
		inUse, failing    = "still uses a retired token", "a client fails authentication"
		former, successor = goodToken, otherToken
	)
	manual, err := os.ReadFile("../../docs/CONFIGURATION.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, quoted := range []string{mark, marked, inUse, failing} {
		if !strings.Contains(string(manual), "`"+quoted+"`") {
			t.Fatalf("the manual does not say %q", quoted)
		}
	}

	file := filepath.Join(t.TempDir(), "tokens")
	replace(t, file, []byte(former+" shop\n"))
	api := fmt.Sprintf("127.0.0.1:%d", freePort(t, 0))
	given := []string{"CLIENT_TOKENS_FILE=" + file, "HTTP_BIND=" + api, "ADMIN_TOKEN=" + successor}
	d := spawn(t, given...)
	cart := "http://" + api + "/v1/reservations/none"
	count := func(text string) int { return strings.Count(d.log.String(), text) }
	awaitLine := func(words ...string) {
		t.Helper()
		eventually(t, answerLimit, strings.Join(words, " "), func() bool { return d.logged(words...) })
	}
	reload := func(lines ...string) {
		t.Helper()
		replace(t, file, []byte(strings.Join(lines, "\n")))
		before := count("client tokens reloaded")
		eventually(t, formLimit, "the reload", func() bool { return count("client tokens reloaded") > before })
	}

	// Steps 1 to 3: an idle connection and an HTTP client are found, and both still work.
	forgotten := d.connectWith(t, former)
	reload(former+" shop", successor+" shop")
	updated := d.connectWith(t, successor)
	reload(former+" shop"+mark, successor+" shop")
	awaitLine(marked)
	awaitLine(inUse, "listener=lock", "address=127.0.0.1", "name=shop")
	forgotten.grant(1, 1, 60, "a")
	if status := statusWith(t, cart, former); status != http.StatusNotFound {
		t.Errorf("the retired token: %d, want 404", status)
	}
	awaitLine(inUse, "listener=http", "address=127.0.0.1", "name=shop")

	// Step 4: SIGHUP reports a connection for as long as it is open, and then only new ones.
	d.signal(t, syscall.SIGHUP)
	eventually(t, answerLimit, "the same connection again", func() bool { return count(inUse) == 3 })
	forgotten.conn.Close()
	eventually(t, answerLimit, "one connection left", func() bool { return d.metric(t, "ticketing_connections") == 1 })
	d.signal(t, syscall.SIGHUP)
	eventually(t, answerLimit, "the reload", func() bool { return count(marked) == 3 })
	updated.grant(1, 1, 60, "b")
	statusWith(t, cart, successor)
	if count(inUse) != 3 {
		t.Fatalf("an unused token is reported:\n%s", d.log.String())
	}
	eventually(t, answerLimit, "the report of a new connection", func() bool {
		d.connectWith(t, former)
		return count(inUse) == 4
	})

	// Step 5, and the same with a node that has never known the former token.
	reload(successor + " shop")
	for restarted := range 2 {
		if restarted == 1 {
			d.signal(t, syscall.SIGTERM)
			d.exits(t, time.Minute)
			d = spawn(t, given...)
		}
		status := "http://" + d.admin + "/status"
		for range 15 { // enough for the longest delay
			if _, err := d.login(t, "3", former); err == nil {
				t.Fatal("the removed token is accepted")
			}
			statusWith(t, status, former)
		}
		statusWith(t, cart, former)
		d.connectWith(t, successor).grant(1, 1, 60, "c")
		if held := d.metric(t, "ticketing_challenges_held_total"); held != 0 {
			t.Errorf("%v challenges were held back", held)
		}
		if got := statusWith(t, status, successor); got != http.StatusOK {
			t.Errorf("the operator gets %d", got)
		}
		for _, listener := range []string{"lock", "admin", "http"} {
			awaitLine("level=WARN", failing, "listener="+listener, "address=127.0.0.1")
		}
		if count(failing) > 6 || count(former) > 0 { // two lines for each listener, if a minute has begun
			t.Errorf("the log is flooded, or shows the token:\n%s", d.log.String())
		}
	}
}
