package reservation

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

func connectAdmin(t *testing.T, address string) *Admin {
	t.Helper()
	a, err := NewAdmin(address, Options{Token: adminToken})
	must(t, err)
	t.Cleanup(a.Close)
	return a
}

func TestAdminTracesPromotesRemovesAndPurges(t *testing.T) {
	bin, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	must(t, err)
	node, err := daemon.StartProduct(daemon.Options{Bin: bin, HTTP: true, Env: []string{"ADMIN_TOKEN=" + adminToken}})
	must(t, err)
	t.Cleanup(node.Kill)
	ctx, c, a := t.Context(), connect(t, node.HTTP, Options{}), connectAdmin(t, node.Admin)
	must(t, a.SetSemaphore(ctx, "door", Controls{Capacity: new(1)}))
	var ids []string
	for i := range listPage + 2 {
		ids = append(ids, fmt.Sprintf("-%d%%?#", i))
		create(t, c, ids[i], Request{Semaphore: "door", Lease: 10 * time.Minute, Idle: 10 * time.Minute})
	}
	last := Target{ID: ids[len(ids)-1]}
	r, err := a.Promote(ctx, last, "vip")
	if err != nil || !r.Promoted || r.Ahead != 0 || r.State != Waiting {
		t.Errorf("promoted: %+v, %v", r, err)
	}
	var listed []string
	for r, err := range a.Reservations(ctx, "door") {
		must(t, err)
		listed = append(listed, r.ID)
	}
	if want := slices.Concat(ids[:1], []string{last.ID}, ids[1:len(ids)-1]); !slices.Equal(listed, want) {
		t.Errorf("listed %q", listed)
	}

	must(t, failure(a.Remove(ctx, last, "")))
	if r, err := a.Reservation(ctx, last); err != nil || r.State != Ended || r.Ended != CauseRemoved || r.EndedAt.IsZero() {
		t.Errorf("removed: %+v, %v", r, err)
	}
	is(t, ErrRejected, failure(a.Promote(ctx, last, "")))
	is(t, ErrNotFound, failure(a.Remove(ctx, Target{ID: ids[0], Client: "other"}, "")))
	is(t, ErrInvalid, failure(a.Remove(ctx, Target{ID: ".."}, "")))
	is(t, ErrUnknownSemaphore, a.PurgeSemaphore(ctx, "gate", Purge{}))

	for inside, purge := range []Purge{{Holders: true}, {}} {
		must(t, a.PurgeSemaphore(ctx, "door", purge))
		if s, err := a.Semaphore(ctx, "door"); err != nil || s.Waiting != 0 || s.Inside != inside || s.Funnel.Removed != listPage+1 {
			t.Errorf("after %+v: %+v, %v", purge, s, err)
		}
		create(t, c, "next", Request{Semaphore: "door", Lease: 10 * time.Minute})
	}
}

func TestAdminAtAWrongAddress(t *testing.T) {
	other := http.NewServeMux()
	other.HandleFunc("GET /", http.NotFound)
	server := httptest.NewServer(other)
	defer server.Close()
	a := connectAdmin(t, server.URL)
	for _, err := range []error{failure(a.Remove(t.Context(), Target{ID: "a"}, "")), a.PurgeSemaphore(t.Context(), "door", Purge{})} {
		if e, ok := errors.AsType[*Error](err); !ok || errors.Is(e, ErrNotFound) || !strings.Contains(e.Detail, "ADMIN_BIND") {
			t.Errorf("got %v", err)
		}
	}
}
