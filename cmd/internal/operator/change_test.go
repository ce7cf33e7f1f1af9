package operator

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// losing returns s behind a proxy that drops the connection of the first change, after the node has got it or before. The proxy
// calls meanwhile before the command can notice.
func (s *sale) losing(delivered bool, meanwhile func()) *sale {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.env["ADMIN_BIND"]})
	var lost atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || lost.Swap(true) {
			proxy.ServeHTTP(w, r)
			return
		}
		if delivered {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
		}
		meanwhile()
		panic(http.ErrAbortHandler)
	}))
	s.t.Cleanup(front.Close)
	behind := *s
	behind.env = maps.Clone(s.env)
	behind.env["ADMIN_BIND"] = front.URL
	return &behind
}

func TestALostResponseRemovesNoLaterBuyer(t *testing.T) {
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 0", exitGood)
	for i, command := range []string{"purge door", "reset door --open-at +2h", "reset door --open-at 2099-01-10T10:00Z", "reset door --open-at 2099-01-10T10:00Z"} {
		early, late := fmt.Sprint("early-", i), fmt.Sprint("late-", i)
		s.join(early)
		s.losing(true, func() { s.join(late) }).run("semaphore "+command+" --yes", exitGood, "was applied", "waiting 1 ")
		s.request(http.MethodGet, early, "", `"removed"`)
		s.request(http.MethodGet, late, "", `"waiting"`)
	}
}

func TestALostResponseUndoesNoLaterChange(t *testing.T) {
	s, _, _ := startSale(t)
	for _, c := range []struct{ mine, theirs, want string }{
		{"set door --capacity 8", "set door --capacity 2", "capacity 2"},
		{"pause door", "resume door", "state open"},
		{"resume door", "close door --reason gone", "reason gone"},
		{"close door --reason over", "pause door", "state paused"},
		{"set door --open-at +1h --message soon", "set door --open-at now --message late", "message late"},
		{"set door --open-at now --rate 5/s", "set door --rate 6/s", "rate 6/s"},
		{"delete door", "set door --capacity 3", "capacity 3"},
	} {
		s.losing(true, func() { s.run("semaphore "+c.theirs, exitGood) }).run("semaphore "+c.mine, exitGood)
		s.run("semaphore show door", exitGood, c.want)
	}
	s.losing(true, func() {}).run("semaphore delete door", exitGood, "deleted: door")
}

func TestALostRequestIsNotReportedAsApplied(t *testing.T) {
	s, _, _ := startSale(t)
	const reset = "semaphore reset door --open-at 2099-01-10T10:00Z --yes"
	s.run("semaphore set door --capacity 0 --open-at 2099-01-10T10:00Z", exitGood)
	s.join("a")
	s.losing(false, func() { s.run("semaphore set door --rate 5/s", exitGood) }).run(reset, exitBad, "not applied", "rate 5/s")
	s.losing(false, func() { s.run("semaphore set door --capacity 2", exitGood) }).run("semaphore set door --capacity 9", exitBad, "not applied")
	s.run("semaphore show door", exitGood, "waiting 1 ", "capacity 2")
	s.losing(false, func() { s.run("semaphore set other --capacity 1", exitGood) }).run(reset, exitGood, "waiting 0 ")
}

func TestAnInterruptedResetIsCompletedOnlyIfNobodyCouldJoin(t *testing.T) {
	s, _, _ := startSale(t)
	const reset = "semaphore reset door --open-at +1h --yes"
	begin := func() { s.env.ask("", "semaphore", "close", "door", "--reason", "The sale is being prepared.") }
	s.run("semaphore set door --capacity 0", exitGood)
	s.join("a")
	s.losing(false, begin).run(reset, exitGood, "state not_open", "waiting 0 ")
	s.losing(false, func() {
		begin()
		s.run("semaphore resume door", exitGood)
		s.join("b")
	}).run(reset, exitBad, "outcome unknown")
	s.request(http.MethodGet, "b", "", `"waiting"`)
}

// typist does something before it types its text.
type typist struct {
	before func()
	text   io.Reader
}

func (p *typist) Read(b []byte) (int, error) {
	p.before()
	return p.text.Read(b)
}

func TestResetAsksAgainAfterAChange(t *testing.T) {
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 0", exitGood)
	s.join("a")
	var errs strings.Builder
	w := s.env.world("")
	w.Errs = &errs
	w.In = &typist{sync.OnceFunc(func() { s.run("semaphore pause door", exitGood) }), strings.NewReader("door\n")}
	_, err := Run(t.Context(), w, strings.Fields("semaphore reset door --open-at +1h"))
	if err == nil || !strings.Contains(errs.String(), "Now: paused") || strings.Count(errs.String(), "to confirm") != 2 {
		t.Errorf("%v after %s", err, &errs)
	}
	s.run("semaphore show door", exitGood, "waiting 1 ")
}

func TestConcurrentCommandsAllSucceed(t *testing.T) {
	s, _, _ := startSale(t)
	var operators sync.WaitGroup
	for i := range 6 {
		operators.Go(func() { s.run(fmt.Sprint("semaphore set door --capacity ", i), exitGood) }) // ends with its command
	}
	operators.Wait()
}

// patch changes a semaphore through the API, and returns the status.
func (s *sale) patch(name string, revision uint64) int {
	s.t.Helper()
	body := strings.NewReader(fmt.Sprintf(`{"capacity":5,"if_revision":%d}`, revision))
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPatch, "http://"+s.env["ADMIN_BIND"]+"/semaphores/"+name, body)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+adminToken)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	_ = response.Body.Close()
	return response.StatusCode
}

func (s *sale) create(name string) (revision uint64) {
	s.t.Helper()
	var created answer.Semaphore
	if err := json.Unmarshal([]byte(s.run("semaphore set --json --capacity 1 "+name, exitGood)), &created); err != nil {
		s.t.Fatal(err)
	}
	return created.Revision
}

func TestARevisionServesOnceAndOnOneNode(t *testing.T) {
	s, _, _ := startSale(t)
	successor, _, _ := startSale(t)
	revision := s.create("door")
	successor.create("door")
	s.create("other")
	got := []int{successor.patch("door", revision), s.patch("door", revision), s.patch("door", revision)}
	s.run("semaphore delete door", exitGood)
	got = append(got, s.patch("door", revision))
	if fmt.Sprint(got) != "[412 200 412 404]" {
		t.Errorf("statuses %v", got)
	}
}

func TestTheMessageEndsWithItsSale(t *testing.T) {
	s, _, _ := startSale(t)
	for command, keeps := range map[string]bool{"close door --reason gone": false, "reset door --open-at +1h --yes": false, "close door": true} {
		s.run("semaphore set door --capacity 1 --message few-left", exitGood)
		if out := s.run("semaphore "+command, exitGood); strings.Contains(out, "few-left") != keeps {
			t.Errorf("%s: %s", command, out)
		}
	}
	s.run("semaphore set door --message few-left", exitGood)
	s.run("semaphore close door", exitGood, "buyers still see")
}
