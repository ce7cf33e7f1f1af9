//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/answer"
)

// The release and this tree each add what only format 4 can store. A release that has messages also begins format 5 in its log.
func TestFormat4SurvivesUpgradeAndRollback(t *testing.T) {
	needsAtLeast(t, "1.2.0")
	t.Parallel()
	for name, o := range map[string]fleet.Options{
		"cluster":     {Nodes: 3, HTTP: true, Env: []string{adminToken}},
		"PERSIST=all": {Nodes: 1, HTTP: true, Env: []string{adminToken, "PERSIST=all"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, o)
			doors := []string{"in-snapshot", "in-log"}
			storeFormat4(t, f, doors[0])
			awaitSnapshots(t, f)
			storeFormat4(t, f, doors[1])
			if isAtLeast(t, "1.3.0") {
				control(t, f, http.MethodPatch, doors[1], `{"message": "Standing is sold out"}`)
			}
			for i, programs := range turns(t) {
				want := describeSale(t, f, doors)
				f.Kill()
				start(t, f, programs)
				if got := describeSale(t, f, doors); got != want {
					t.Fatalf("with the daemon in %s, the sale is\n%s\nit was\n%s", programs, got, want)
				}
				if i == 0 {
					doors = append(doors, "after-upgrade")
					storeFormat4(t, f, doors[2])
				}
			}
		})
	}
}

// storeFormat4 leaves a semaphore with a holder, a promoted, an ordinary and an away waiter, and a cart that was changed.
func storeFormat4(t *testing.T, f *fleet.Fleet, door string) {
	t.Helper()
	join := func(id string, claimSeconds int) {
		terms := fmt.Sprintf(`{"semaphore": %q, "lease_seconds": 600, "idle_seconds": 900, "claim_seconds": %d}`, door, claimSeconds)
		reserve(t, f, http.MethodPut, door+":"+id, terms)
	}
	control(t, f, http.MethodPatch, door, `{"capacity": 0}`)
	join("absent", 1)
	await(t, "an overdue waiter", func() bool { return inspect(t, f, door+":absent").Overdue })
	join("inside", 900)
	control(t, f, http.MethodPatch, door, `{"capacity": 1}`)
	await(t, "an admission", func() bool { return reserve(t, f, http.MethodPost, door+":inside/wait", "").State == "held" })
	join("ordinary", 900)
	join("promoted", 900)
	await(t, "a promotion", func() bool {
		status, _ := send(t, f, f.Members[0], true, http.MethodPost, "/reservations/"+door+":promoted/promote", "")
		return status == http.StatusOK
	})
	reserve(t, f, http.MethodPut, door+":cart", fmt.Sprintf(`{"keys": ["%s/a"], "lease_seconds": 600}`, door))
	reserve(t, f, http.MethodPatch, door+":cart", fmt.Sprintf(`{"keys": ["%[1]s/a", "%[1]s/b"]}`, door))
	if s := control(t, f, http.MethodGet, door, ""); s.Held != 1 || s.Waiting != 3 || s.Away != 1 {
		t.Fatalf("the semaphore is %+v", s)
	}
}

// describeSale returns the replicated state of what storeFormat4 has left.
func describeSale(t *testing.T, f *fleet.Fleet, doors []string) (text string) {
	t.Helper()
	for _, door := range doors {
		s := control(t, f, http.MethodGet, door, "")
		text += fmt.Sprintf("%s: held %d, waiting %d, away %d, message %q, %+v\n", door, s.Held, s.Waiting, s.Away, s.Message, s.Funnel)
		for _, id := range []string{"absent", "inside", "ordinary", "promoted", "cart"} {
			r := inspect(t, f, door+":"+id)
			ahead, _ := json.Marshal(r.Ahead) // a number or null
			text += fmt.Sprintf("  %s: %s, serial %d, token %d, keys %v, ahead %s, away %v, promoted %v\n",
				id, r.State, r.Serial, r.Token, r.Keys, ahead, r.Away, r.Promoted)
		}
	}
	return text
}

// inspect returns the operator's view of a reservation, which does not count as its request.
func inspect(t *testing.T, f *fleet.Fleet, id string) (r answer.Reservation) {
	t.Helper()
	await(t, "the operator's view of "+id, func() bool {
		status, text := send(t, f, f.Members[0], true, http.MethodGet, "/reservations/"+id, "")
		if status == http.StatusNotFound {
			t.Fatalf("%s is gone: %s", id, text)
		}
		return status == http.StatusOK && json.Unmarshal([]byte(text), &r) == nil
	})
	return r
}
