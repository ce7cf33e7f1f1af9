//go:build compat

package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/answer"
)

const adminToken = "ADMIN_TOKEN=a-token-for-compatibility-tests"

// reservation has the fields of a response that must survive a change of release.
type reservation struct {
	State  string
	Serial json.RawMessage
	Token  json.RawMessage
}

func (r reservation) String() string {
	return fmt.Sprintf("%s, serial %s, token %s", r.State, r.Serial, r.Token)
}

// This tree continues a sale in format 3, and adds a later format to its log.
func TestFormat3SurvivesUpgrade(t *testing.T) {
	needsExactly(t, "1.1.0")
	t.Parallel()
	for name, o := range map[string]fleet.Options{
		"cluster":     {Nodes: 3, HTTP: true, Env: []string{adminToken}},
		"PERSIST=all": {Nodes: 1, HTTP: true, Env: []string{adminToken, "PERSIST=all"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, o)
			want := map[string]string{}
			create := func(id, terms string) { want[id] = reserve(t, f, http.MethodPut, id, terms).String() }
			const buyer = `{"semaphore": "door", "lease_seconds": 600, "idle_seconds": 600, "claim_seconds": 600}`
			control(t, f, http.MethodPatch, "door", `{"capacity": 1, "rate": "50/s"}`)
			create("inside", buyer)
			create("first", buyer)
			create("cart-in-snapshot", `{"keys": ["a", "b"], "lease_seconds": 600}`)
			awaitSnapshots(t, f)
			create("second", buyer)

			restartUpgraded := func() {
				f.Kill()
				start(t, f, *current)
				for id, state := range want {
					if got := reserve(t, f, http.MethodGet, id, "").String(); got != state {
						t.Errorf("%s is %s; it was %s", id, got, state)
					}
				}
				door := control(t, f, http.MethodGet, "door", "")
				if door.Capacity != 1 || door.Rate != "50/s" || door.Held != 1 || door.Waiting != 2 {
					t.Fatalf("the semaphore is %+v", door)
				}
			}
			restartUpgraded()
			create("user:42", `{"keys": ["c"], "lease_seconds": 600}`)
			restartUpgraded()

			reserve(t, f, http.MethodDelete, "inside", "")
			if first := reserve(t, f, http.MethodPost, "first/wait?wait=20", ""); first.State != "held" {
				t.Errorf("the first in the queue is %s", first)
			}
			if second := reserve(t, f, http.MethodGet, "second", ""); second.State != "waiting" {
				t.Errorf("the second in the queue is %s", second)
			}
		})
	}
}

func TestSaleAuditLogContinues(t *testing.T) {
	needsAtLeast(t, "1.1.0")
	t.Parallel()
	dir := t.TempDir()
	f := startFleet(t, fleet.Options{Nodes: 1, HTTP: true, Env: []string{adminToken, "PERSIST=all", "AUDIT_DIR=" + dir}})
	control(t, f, http.MethodPatch, "door", `{"capacity": 7}`)
	reserve(t, f, http.MethodPut, "buyer", `{"semaphore": "door", "lease_seconds": 600}`)
	must(t, f.Stop())
	written := run(t, *released, "ticketing", "audit", "--json", dir)

	start(t, f, *current)
	control(t, f, http.MethodPatch, "door", `{"capacity": 8}`)
	must(t, f.Stop())
	events := run(t, *current, "ticketing", "audit", "--json", dir)
	if !strings.Contains(written, `"capacity":7`) || !strings.Contains(events, `"capacity":8`) {
		t.Errorf("the release read:\n%s\nthis version reads:\n%s", written, events)
	}
	for line := range strings.Lines(written) {
		if strings.HasPrefix(line, "{") && !strings.Contains(events, line) {
			t.Errorf("this version does not read %s", line)
		}
	}
}

// control reads or changes a semaphore, and retries while the cluster elects a leader.
func control(t *testing.T, f *fleet.Fleet, method, name, body string) answer.Semaphore {
	t.Helper()
	retry := time.Tick(50 * time.Millisecond)
	for deadline := time.Now().Add(timeout); ; <-retry {
		s, err := f.Members[0].Semaphore(method, name, body)
		if err == nil {
			return s
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// reserve calls /v1/reservations/path, and retries while the cluster is unavailable.
func reserve(t *testing.T, f *fleet.Fleet, method, path, body string) (r reservation) {
	t.Helper()
	await(t, "a response to "+path, func() bool {
		status, text := send(t, f, f.Members[0], false, method, "/v1/reservations/"+path, body)
		switch {
		case status == http.StatusServiceUnavailable:
			return false
		case status >= http.StatusMultipleChoices:
			t.Fatalf("%s %s: %d: %s", method, path, status, text)
		case status != http.StatusNoContent:
			must(t, json.Unmarshal([]byte(text), &r))
		}
		return true
	})
	return r
}

// send makes one request to a node's HTTP API, or to its admin API.
func send(t *testing.T, f *fleet.Fleet, n *fleet.Node, admin bool, method, path, body string) (status int, text string) {
	t.Helper()
	address, token := n.HTTP, f.Token
	if admin {
		address, token = n.Admin, strings.TrimPrefix(adminToken, "ADMIN_TOKEN=")
	}
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, strings.NewReader(body))
	must(t, err)
	request.Close = true // a kept connection would not survive the next restart
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	content, err := io.ReadAll(response.Body)
	must(t, errors.Join(err, response.Body.Close()))
	return response.StatusCode, string(content)
}

// await polls a condition until it holds.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	retry := time.Tick(50 * time.Millisecond)
	for deadline := time.Now().Add(timeout); !holds(); <-retry {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s", timeout, what)
		}
	}
}
