//go:build compat

package compat

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// A follower of the release must pass on these requests, and keep the status of the leader's responses.
func TestFollowerOfTheReleaseForwardsToThisTree(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 3, HTTP: true, Env: []string{adminToken}})
	control(t, f, http.MethodPatch, "door", `{"capacity": 1, "rate": "5/s"}`)
	reserve(t, f, http.MethodPut, "cart", `{"keys": ["a"], "lease_seconds": 600}`)
	f.Kill()
	follower, upgraded := f.Members[0], f.Members[1:]
	for _, n := range upgraded {
		n.Bin = filepath.Join(*current, "ticketingd")
		must(t, n.Start())
	}
	awaitLeader(t, f)
	restart(t, f, follower, *released)

	for _, r := range []struct {
		admin              bool
		method, path, body string
		want               int
	}{
		{false, http.MethodPatch, "/v1/reservations/cart", `{"keys": ["a", "b"]}`, http.StatusOK},
		{false, http.MethodPost, "/v1/semaphores/door/load", `{"responses": 10, "seconds": 1, "failures": 0, "slow_seconds": 1}`, http.StatusOK},
		{true, http.MethodGet, "/reservations/missing", "", http.StatusNotFound},
		{true, http.MethodPost, "/semaphores/missing/reset", `{"open_at": "+10m"}`, http.StatusNotFound},
	} {
		await(t, http.StatusText(r.want)+" for "+r.path, func() bool {
			status, _ := send(t, f, follower, r.admin, r.method, r.path, r.body)
			return status == r.want
		})
	}
}
