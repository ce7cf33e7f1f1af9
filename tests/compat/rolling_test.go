//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// interventions are requests that a mixed cluster must serve, in an order in which each succeeds.
var interventions = []struct {
	admin              bool
	method, path, body string
}{
	{false, http.MethodPatch, "/v1/reservations/cart", `{"keys": ["a", "c"]}`},
	{false, http.MethodPut, "/v1/reservations/user:42", `{"keys": ["d"], "lease_seconds": 600}`},
	{false, http.MethodGet, "/v1/semaphores/door", ""},
	{true, http.MethodPost, "/reservations/third/promote", ""},
	{true, http.MethodPost, "/reservations/unwanted/remove", ""},
	{true, http.MethodPost, "/semaphores/rehearsal/purge", ""},
}

// rollingSale is a cluster of the release with waiters, a cart, audit logs, and buyers that use the clients of the release.
type rollingSale struct {
	*fleet.Fleet
	auditDir func(*fleet.Node) string
	buyers   []*buyer
}

func startRollingSale(t *testing.T) *rollingSale {
	audits := t.TempDir()
	auditDir := func(n *fleet.Node) string { return filepath.Join(audits, fmt.Sprint(n.Slot)) }
	f := startFleet(t, fleet.Options{
		Nodes: 3, HTTP: true, Env: []string{adminToken},
		Own: func(n *fleet.Node) []string { return []string{"AUDIT_DIR=" + auditDir(n)} },
	})
	control(t, f, http.MethodPatch, "door", `{"capacity": 2}`)
	control(t, f, http.MethodPatch, "queue", `{"capacity": 0}`)
	control(t, f, http.MethodPatch, "rehearsal", `{"capacity": 0}`)
	reserve(t, f, http.MethodPut, "cart", `{"keys": ["a", "b"], "lease_seconds": 600}`)
	for _, id := range []string{"unwanted", "first", "second", "third"} {
		reserve(t, f, http.MethodPut, id, `{"semaphore": "queue", "lease_seconds": 600, "idle_seconds": 900, "claim_seconds": 900}`)
	}
	buyers := startBuyers(t, f)
	awaitPurchases(t, buyers)
	return &rollingSale{Fleet: f, auditDir: auditDir, buyers: buyers}
}

// order returns the members with the leader second, so that each release leads a mixed cluster whenever the election allows it.
func (s *rollingSale) order(t *testing.T) []*fleet.Node {
	order := slices.Clone(s.Members)
	leader := slices.Index(order, awaitLeader(t, s.Fleet))
	order[1], order[leader] = order[leader], order[1]
	return order
}

// replace restarts n with other programs, and waits for further purchases.
func (s *rollingSale) replace(t *testing.T, n *fleet.Node, programs string) {
	t.Helper()
	must(t, n.Stop())
	restart(t, s.Fleet, n, programs)
	awaitPurchases(t, s.buyers)
}

// finish checks the order of the waiters after intervene, and the audit log.
func (s *rollingSale) finish(t *testing.T) {
	expectAdmissions(t, s.Fleet, "third", "first", "second")
	var tokens, dirs []string
	for _, b := range s.buyers {
		tokens = append(tokens, b.finish(t)...)
	}
	for _, n := range s.Members {
		dirs = append(dirs, s.auditDir(n))
	}
	must(t, s.Stop())
	expectAudited(t, tokens, dirs...)
}

func TestSaleContinuesThroughUpgradeAndRollback(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	s := startRollingSale(t)
	for i, n := range s.order(t) {
		s.replace(t, n, *current)
		if i == 0 {
			intervene(t, s.Fleet)
		}
	}
	for _, n := range s.order(t) {
		s.replace(t, n, *released)
	}
	s.finish(t)
}

func awaitLeader(t *testing.T, f *fleet.Fleet) (leader *fleet.Node) {
	await(t, "a leader", func() bool {
		leader = f.Leader()
		return leader != nil
	})
	return leader
}

// restart starts a stopped node with other programs, and waits until all are ready.
func restart(t *testing.T, f *fleet.Fleet, n *fleet.Node, programs string) {
	t.Helper()
	n.Bin = filepath.Join(programs, "ticketingd")
	must(t, n.Start())
	must(t, f.Ready(timeout))
}

func intervene(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	for _, a := range interventions {
		await(t, "200 for "+a.path, func() bool {
			status, text := send(t, f, f.Members[0], a.admin, a.method, a.path, a.body)
			if !slices.Contains([]int{http.StatusOK, http.StatusServiceUnavailable, http.StatusBadGateway}, status) {
				t.Fatalf("%s %s in a mixed cluster: %d %s", a.method, a.path, status, text)
			}
			return status == http.StatusOK
		})
	}
}

// expectAdmissions admits the waiters of the semaphore queue one at a time.
func expectAdmissions(t *testing.T, f *fleet.Fleet, ids ...string) {
	t.Helper()
	control(t, f, http.MethodPatch, "queue", `{"capacity": 1}`)
	for _, id := range ids {
		await(t, "the admission of "+id, func() bool { return reserve(t, f, http.MethodPost, id+"/wait?wait=1", "").State == "held" })
		reserve(t, f, http.MethodDelete, id, "")
	}
}

// expectAudited checks that the audit files of both releases verify together, and have a grant for each token.
func expectAudited(t *testing.T, tokens []string, dirs ...string) {
	t.Helper()
	granted := map[string]bool{}
	for line := range strings.Lines(run(t, *current, "ticketing", append([]string{"audit", "--json"}, dirs...)...)) {
		var event struct {
			Event string
			Token json.Number
		}
		if json.Unmarshal([]byte(line), &event) == nil && event.Event == "grant" {
			granted[event.Token.String()] = true
		}
	}
	seen := map[string]bool{}
	for _, token := range tokens {
		if !granted[token] || seen[token] {
			t.Errorf("token %s: in the audit log: %v; held twice: %v", token, granted[token], seen[token])
		}
		seen[token] = true
	}
	t.Logf("the clients of the release held %d tokens", len(tokens))
}
