package admin

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// twoBobs has the ID bob under two client names. Its changes have a fixed result.
type twoBobs struct {
	Reservations
	result  locktable.Reservation
	err     error
	changes []locktable.ReservationRequest
}

func (*twoBobs) Find(string) ([]locktable.ReservationView, error) {
	return []locktable.ReservationView{
		{ID: "bob", Client: "app", Serial: 1, State: locktable.ReservationWaiting},
		{ID: "bob", Client: "web", Serial: 2, State: locktable.ReservationHeld},
	}, nil
}

func (b *twoBobs) Change(_ context.Context, q locktable.ReservationRequest) (locktable.Reservation, error) {
	b.changes = append(b.changes, q)
	return b.result, b.err
}

func serveSale(t *testing.T, source Source, reservations Reservations, method, target string) (int, string) {
	t.Helper()
	p := newPages(t.Context(), source, Config{Log: slog.New(slog.DiscardHandler), Reservations: reservations, Semaphores: struct{ Semaphores }{}})
	r := httptest.NewRequest(method, "http://localhost"+target, http.NoBody)
	r.Header.Set("Authorization", "Bearer secret")
	w := httptest.NewRecorder()
	p.forOperators(newAccess([]byte("secret"), nil)).ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestRemovalNeedsAnExactTarget(t *testing.T) {
	for query, want := range map[string]int{
		"": 409, "client=": 409, "cleint=web": 400, "serial=0": 400, "serial=x": 400, "client=%zz": 400, "client=web&client=app": 400,
		"client=other": 404, "client=web&serial=1": 404, "client=web": 200, "serial=2": 200,
	} {
		table := &twoBobs{}
		code, body := serveSale(t, &pageSource{}, table, "POST", "/reservations/bob/remove?"+query)
		if code != want || (len(table.changes) > 0) != (want == 200) {
			t.Errorf("%s: %d %s after %d changes, want %d", query, code, body, len(table.changes), want)
		}
		for _, q := range table.changes {
			if q.Client != "web" || q.Serial != 2 {
				t.Errorf("%s: removed %+v", query, q)
			}
		}
	}
}

func TestOutcomesOfARemoval(t *testing.T) {
	expired, removed := locktable.Reservation{Ended: locktable.EndedExpired}, locktable.Reservation{Ended: locktable.EndedRemoved}
	for i, c := range []struct {
		table twoBobs
		want  int
	}{
		{twoBobs{result: expired}, 409},
		{twoBobs{result: expired, err: locktable.ErrNoReservation}, 409},
		{twoBobs{result: removed, err: locktable.ErrNoReservation}, 200},
		{twoBobs{err: locktable.ErrBusy}, 503},
		{twoBobs{err: locktable.ErrOutcomeUnknown}, 502},
	} {
		if code, body := serveSale(t, &pageSource{}, &c.table, "POST", "/reservations/bob/remove?serial=2"); code != c.want {
			t.Errorf("case %d: %d %s, want %d", i, code, body, c.want)
		}
	}
}

// FuzzSelector checks that a query that is accepted never selects more than it names.
func FuzzSelector(f *testing.F) {
	f.Add("client=web&serial=2")
	f.Add("client=%2D&serial=+1;x")
	f.Fuzz(func(t *testing.T, raw string) {
		s, err := readSelector(raw)
		if err != nil {
			return
		}
		query, _ := url.ParseQuery(raw)
		for name, values := range query {
			namesClient := name == "client" && values[0] == s.client
			namesSerial := name == "serial" && s.serial > 0
			if len(values) > 1 || (!namesClient && !namesSerial) {
				t.Errorf("%q gave %+v", raw, s)
			}
		}
	})
}
