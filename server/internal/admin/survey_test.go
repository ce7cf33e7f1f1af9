package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

const (
	stadiumKeys     = 1 << 17
	stadiumStepKeys = 1024
	lastSeat        = stadiumKeys - 1
)

// stadium has more keys than a sample. Its first and last seats are waited for, and the one before
// the last has been held longest.
type stadium struct {
	pageSource
	pause   func() // between two steps; nil: none
	scanned atomic.Int64
}

func showSeat(v *locktable.KeyView, seat int, show func(*locktable.KeyView)) {
	*v = locktable.KeyView{Key: strconv.AppendInt(append(v.Key[:0], "seat-"...), int64(seat), 10), Token: 1, Held: time.Second}
	switch seat {
	case 0:
		v.Waiters = 1
	case lastSeat:
		v.Waiters = 2
	case lastSeat - 1:
		v.Held = time.Hour
	}
	show(v)
}

func (s *stadium) WalkKeys(show func(*locktable.KeyView), between func() bool) bool {
	var v locktable.KeyView
	for first := 0; first < stadiumKeys; first += stadiumStepKeys {
		for i := range stadiumStepKeys {
			showSeat(&v, first+i, show)
		}
		s.scanned.Add(stadiumStepKeys)
		if s.pause != nil {
			s.pause()
		}
		if !between() {
			return false
		}
	}
	return true
}

func (*stadium) walkQueues(show func(*locktable.KeyView), between func() bool) bool {
	showSeat(new(locktable.KeyView), 0, show)
	showSeat(new(locktable.KeyView), lastSeat, show)
	return between()
}

// Key shows the first seat with a renewed lease, and every other one with a new holder.
func (*stadium) Key(name []byte, _ int) (locktable.KeyView, []Waiter, bool) {
	if string(name) == "seat-0" {
		return locktable.KeyView{Token: 1, LeaseLeft: time.Minute}, nil, true
	}
	return locktable.KeyView{Token: 2, LeaseLeft: time.Hour}, nil, true
}

func (s *stadium) routes(t *testing.T) http.Handler {
	p := newPages(t.Context(), s, Config{Log: slog.New(slog.DiscardHandler), WalkQueues: s.walkQueues})
	return p.forOperators(newAccess([]byte(adminToken), nil))
}

func record(ctx context.Context, h http.Handler, path string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	r.Header.Set("Authorization", "Bearer "+adminToken)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func namesIn(t *testing.T, body string) (names []string) {
	t.Helper()
	var list answer.Keys
	if err := json.Unmarshal([]byte(body), &list); err != nil {
		t.Fatalf("%v in %s", err, body)
	}
	for _, k := range list.Keys {
		names = append(names, k.Key)
	}
	return names
}

func TestListingScansAllKeysOnlyIfItMust(t *testing.T) {
	s := &stadium{}
	h := s.routes(t)
	for _, c := range []struct {
		query   string
		want    []string
		allKeys bool
	}{
		{"sort=waiters&limit=3", []string{"seat-131071", "seat-0", "seat-1"}, false},
		{"sort=held&limit=1", []string{"seat-131070"}, true},
		{"sort=stuck&limit=2&permits=false", []string{"seat-0", "seat-131071"}, false},
		{"prefix=seat-13107&limit=9", []string{"seat-131071", "seat-13107", "seat-131070"}, true},
	} {
		s.scanned.Store(0)
		got := namesIn(t, record(t.Context(), h, "/keys?"+c.query).Body.String())
		if !slices.Equal(got, c.want) || (s.scanned.Load() == stadiumKeys) != c.allKeys {
			t.Errorf("%s: got %q after %d keys, want %q", c.query, got, s.scanned.Load(), c.want)
		}
	}
}

func TestQuickSearchGivesUpAndSaysSo(t *testing.T) {
	s := &stadium{}
	h := s.routes(t)
	for _, c := range []struct {
		query   string
		want    []string
		partial bool
	}{
		{"prefix=seat-13107&quick=true", []string{"seat-131071", "seat-13107"}, true},
		{"prefix=seat-13107", []string{"seat-131071", "seat-13107", "seat-131070"}, false},
		{"prefix=seat-1&quick=true&limit=2", []string{"seat-131071", "seat-1"}, true},
	} {
		s.scanned.Store(0)
		body := record(t.Context(), h, "/keys?"+c.query).Body.String()
		if got := namesIn(t, body); !slices.Equal(got, c.want) || strings.Contains(body, `"partial"`) != c.partial {
			t.Errorf("%s: got %s, want %q with partial %v", c.query, body, c.want, c.partial)
		}
		if got := s.scanned.Load(); c.partial && got > QuickKeys+stadiumStepKeys {
			t.Errorf("%s: %d keys were scanned, want about %d", c.query, got, QuickKeys)
		}
	}
}

func TestListingShowsALeaseThatWasRenewedMeanwhile(t *testing.T) {
	body := record(t.Context(), (&stadium{}).routes(t), "/keys?limit=2").Body.Bytes()
	var list answer.Keys
	if err := json.Unmarshal(body, &list); err != nil || len(list.Keys) != 2 {
		t.Fatalf("%v in %s", err, body)
	}
	if ended, renewed := list.Keys[0], list.Keys[1]; ended.LeaseLeft != 0 || renewed.LeaseLeft != 60 {
		t.Errorf("got %s, want no lease for the grant that has ended, and 60 s for the renewed one", body)
	}
}

func TestSlowListingReportsProgressAndHasNoTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stadium{pause: func() { time.Sleep(time.Second) }}
		h := s.routes(t)
		if w := record(t.Context(), h, "/keys?sort=held"); w.Code != http.StatusServiceUnavailable {
			t.Errorf("without progress: got %d, want 503 after %v", w.Code, listTime)
		}

		body := record(t.Context(), h, "/keys?sort=held&limit=1&progress=true").Body.String()
		for scanned := stadiumStepKeys; scanned <= stadiumKeys; scanned += stadiumStepKeys {
			var line string
			line, body, _ = strings.Cut(body, "\n")
			var p answer.Progress
			if err := json.Unmarshal([]byte(line), &p); err != nil || p.Scanned != scanned || p.Total < scanned {
				t.Fatalf("got %q, want progress of %d keys", line, scanned)
			}
		}
		if got := namesIn(t, body); !slices.Equal(got, []string{"seat-131070"}) {
			t.Errorf("got %q", got)
		}
	})
}

func TestListingsDelayNothingElseAndOutliveTheCallerWhoBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stadium{pause: func() { time.Sleep(100 * time.Millisecond) }}
		h := s.routes(t)
		first, leave := context.WithCancel(t.Context())
		go record(first, h, "/keys?sort=held") // ends with leave
		synctest.Wait()
		bodies := make(chan string)
		for range maxRequests - 1 {
			go func() { bodies <- record(t.Context(), h, "/keys?sort=held&limit=1").Body.String() }() // ends with its response
		}
		synctest.Wait()
		began := time.Now()
		if w := record(t.Context(), h, "/status"); w.Code != http.StatusOK || time.Since(began) > 0 {
			t.Errorf("status: %d after %v", w.Code, time.Since(began))
		}

		leave()
		for range maxRequests - 1 {
			if got := namesIn(t, <-bodies); !slices.Equal(got, []string{"seat-131070"}) {
				t.Errorf("got %q", got)
			}
		}
		if got, want := s.scanned.Load(), int64(stadiumStepKeys+stadiumKeys); got != want {
			t.Errorf("%d keys were scanned, want %d: one step, and one shared scan", got, want)
		}
	})
}

func TestScanStopsWhenItsCallerDisconnects(t *testing.T) {
	for _, path := range []string{"/keys?sort=held", "/watch?prefix=none"} {
		caller, leave := context.WithCancel(t.Context())
		ended := make(chan struct{}) // closed once the end of the request has reached the contexts below it
		s := &stadium{pause: func() {
			leave()
			<-ended
		}}
		h := s.routes(t)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
			context.AfterFunc(r.Context(), func() {
				cancel()
				close(ended)
			})
			h.ServeHTTP(w, r.WithContext(ctx))
		}))
		r, _ := http.NewRequestWithContext(caller, http.MethodGet, server.URL+path, nil)
		if resp, err := streamReader.Do(r); err == nil {
			resp.Body.Close()
		}
		server.Close()
		if got := s.scanned.Load(); got != stadiumStepKeys {
			t.Errorf("%s: %d keys were scanned, want one step of %d", path, got, stadiumStepKeys)
		}
	}
}

func TestWatchCanBeginWithASample(t *testing.T) {
	s := &stadium{}
	h := s.routes(t)
	if w := record(t.Context(), h, "/watch?sample=0"); w.Code != http.StatusBadRequest {
		t.Errorf("sample=0: got %d, want 400", w.Code)
	}
	keys := partialSnapshot(t, h, "/watch?sample=2000")
	if want := 2 * stadiumStepKeys; keys != want+2 || s.scanned.Load() != int64(want) {
		t.Errorf("%d keys were sent and %d scanned, want %d, and the two queues", keys, s.scanned.Load(), want)
	}
}

func TestQuickWatchGivesUp(t *testing.T) {
	s := &stadium{}
	keys := partialSnapshot(t, s.routes(t), "/watch?prefix=seat-13107&quick=true")
	if keys != 2 || s.scanned.Load() > QuickKeys+stadiumStepKeys {
		t.Errorf("%d keys were sent and %d scanned, want 1 of about %d, and a queue", keys, s.scanned.Load(), QuickKeys)
	}
}

// partialSnapshot returns the number of keys in the first snapshot of a watch, which must be marked as partial.
func partialSnapshot(t *testing.T, h http.Handler, path string) (keys int) {
	t.Helper()
	server := httptest.NewServer(h)
	defer server.Close()
	resp, err := streamReader.Get(server.URL + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		var part answer.Changes
		if err := json.Unmarshal([]byte(data), &part); err != nil {
			t.Fatal(err)
		}
		keys += len(part.Keys)
		if part.Partial == part.More {
			t.Errorf("a part has more %v and partial %v", part.More, part.Partial)
		}
		if !part.More {
			return keys
		}
	}
	t.Fatal("the stream ended before its snapshot")
	return 0
}
