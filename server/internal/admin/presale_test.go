package admin

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/presale"
)

// markedDoor is a scriptedDoor with a mark. It records each change with its subject.
type markedDoor struct {
	scriptedDoor
	view    locktable.SemaphoreView
	changes []string
}

func (d *markedDoor) Get(name string) (locktable.SemaphoreView, bool) {
	if name == "door" {
		return d.view, true
	}
	return locktable.SemaphoreView{Name: name}, d.view.Audience != presale.Unmarked
}

func (d *markedDoor) Change(ctx context.Context, q locktable.SemaphoreRequest) (locktable.SemaphoreView, error) {
	d.changes = append(d.changes, q.Op.String()+" "+q.Name)
	return d.scriptedDoor.Change(ctx, q)
}

func (d *markedDoor) reset(t *testing.T, body string) (status int) {
	p := newPages(t.Context(), &pageSource{}, Config{Log: slog.New(slog.DiscardHandler), Semaphores: d})
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	r.SetPathValue("name", "door")
	p.resetSemaphore(w, r)
	return w.Code
}

func TestResetSettlesTheAudienceWhileTheDoorIsClosed(t *testing.T) {
	const plain, public = `{"open_at": "now"}`, `{"open_at": "now", "public": true}`
	for _, c := range []struct {
		before presale.State
		body   string
		ofMark []string
	}{
		{presale.Unmarked, plain, nil},
		{presale.Presale, plain, nil},
		{presale.Public, plain, []string{"delete door#presale"}},
		{presale.Unmarked, public, []string{"set door#presale"}},
		{presale.Presale, public, []string{"set door#presale"}},
		{presale.Public, public, []string{"set door#presale"}},
	} {
		steps := slices.Concat([]string{"close door", "purge door", "set door"}, c.ofMark, []string{"resume door"})
		for failAt := 1; failAt <= len(steps)+1; failAt++ {
			door := &markedDoor{failAt: failAt, view: locktable.SemaphoreView{Audience: c.before}}
			status := door.reset(t, c.body)
			if (status == http.StatusOK) != (failAt > len(steps)) || !slices.Equal(door.changes, steps[:min(failAt, len(steps))]) {
				t.Errorf("%+v, step %d fails: status %d after %q", c, failAt, status, door.changes)
			}
		}
	}
}

func TestResetWaitsOnlyForARunningGateWithCodes(t *testing.T) {
	for isRunning, want := range map[bool]time.Duration{false: 0, true: markingTime} {
		synctest.Test(t, func(t *testing.T) {
			door := &markedDoor{view: locktable.SemaphoreView{Audience: presale.Public, GateDisagrees: isRunning}}
			began := time.Now()
			status := door.reset(t, `{"open_at": "now"}`)
			if status != http.StatusOK || time.Since(began) != want {
				t.Errorf("status %d after %v, want %v", status, time.Since(began), want)
			}
		})
	}
	if purgePatience+markingTime >= answerTime {
		t.Error("a reset may outlast its request")
	}
}
