package admin

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// scriptedDoor records changes, and fails the one with the number failAt.
type scriptedDoor struct {
	ops     []locktable.SemaphoreOp
	failAt  int
	purging int
}

func (d *scriptedDoor) List() []locktable.SemaphoreView {
	return []locktable.SemaphoreView{{Name: "door"}}
}

func (d *scriptedDoor) Get(string) (locktable.SemaphoreView, bool) {
	return locktable.SemaphoreView{Purging: d.purging}, true
}

func (d *scriptedDoor) Revision() uint64 { return 1 }

func (d *scriptedDoor) Changes(uint64) ([]locktable.SemaphoreChange, uint64) { return nil, 1 }

func (d *scriptedDoor) Change(_ context.Context, q locktable.SemaphoreRequest) (locktable.SemaphoreView, error) {
	d.ops = append(d.ops, q.Op)
	if len(d.ops) == d.failAt {
		return locktable.SemaphoreView{}, locktable.ErrNotLeader
	}
	return locktable.SemaphoreView{Purging: d.purging}, nil
}

func (d *scriptedDoor) reset(t *testing.T, body string) *httptest.ResponseRecorder {
	p := newPages(t.Context(), &pageSource{}, Config{Log: slog.New(slog.DiscardHandler), Semaphores: d})
	w := httptest.NewRecorder()
	p.resetSemaphore(w, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)))
	return w
}

func TestResetResumesOnlyAfterEveryOtherStep(t *testing.T) {
	steps := []locktable.SemaphoreOp{locktable.CloseSemaphore, locktable.PurgeSemaphore, locktable.SetSemaphore, locktable.ResumeSemaphore}
	for failAt, want := range map[int]int{1: 503, 2: 502, 3: 502, 4: 502, 5: 200} {
		door := &scriptedDoor{failAt: failAt}
		w := door.reset(t, `{"open_at": "+1h"}`)
		if w.Code != want || !slices.Equal(door.ops, steps[:min(failAt, len(steps))]) {
			t.Errorf("step %d fails: %d %s after %v", failAt, w.Code, w.Body, door.ops)
		}
	}
}

func TestResetStaysClosedDuringALongPurge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		door := &scriptedDoor{purging: 7}
		start := time.Now()
		w := door.reset(t, `{"open_at": "+1h"}`)
		if !strings.Contains(w.Body.String(), `"purging": 7`) || len(door.ops) != 2 || time.Since(start) >= answerTime {
			t.Errorf("%d %s after %v and %v", w.Code, w.Body, door.ops, time.Since(start))
		}
	})
}

func TestInvalidResetChangesNothing(t *testing.T) {
	for _, body := range []string{"", `{"open_at": "now", "shuffle": true}`, `{"open_at": "2020-01-10T10:00Z"}`, `{"open_at": "+1h", "holders": true}`} {
		door := &scriptedDoor{}
		if w := door.reset(t, body); w.Code != http.StatusBadRequest || len(door.ops) > 0 {
			t.Errorf("%s: %d %s after %v", body, w.Code, w.Body, door.ops)
		}
	}
}

func TestKeyFilterOmitsOnlyPermits(t *testing.T) {
	without := readKeyFilter(url.Values{"permits": {"false"}}).matcher(&scriptedDoor{})
	with := readKeyFilter(url.Values{}).matcher(&scriptedDoor{})
	for key, isPermit := range map[string]bool{"door#0": true, "door#417": true, "door#": false, "door": false, "door#a1": false, "seat#1": false} {
		if without([]byte(key)) == isPermit || !with([]byte(key)) {
			t.Errorf("%s is filtered wrongly", key)
		}
	}
}
