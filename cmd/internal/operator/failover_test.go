package operator

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// eventually repeats a command until it succeeds, because a loaded machine can outlast the command's own retries.
func (s *sale) eventually(command, want string) {
	s.t.Helper()
	for deadline := time.Now().Add(realtime.Hang); ; <-time.After(50 * time.Millisecond) {
		code, out, errs := s.env.ask("", strings.Fields(command)...)
		if code == exitGood && strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s: exit code %d, want %q in %s%s", command, code, want, out, errs)
		}
	}
}

func startThreeMembers(t *testing.T) (f *fleet.Fleet, leader, follower *fleet.Node) {
	t.Helper()
	dir := t.TempDir()
	f, err := fleet.New(fleet.Options{Bin: ticketingd, Nodes: 3, Dir: dir, HTTP: true, Election: time.Second, Env: []string{"GRACE=0", "ADMIN_TOKEN=" + adminToken}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Kill)
	if err := f.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for leader == nil {
		leader = f.Leader()
	}
	return f, leader, f.Members[slices.IndexFunc(f.Members, func(n *fleet.Node) bool { return n != leader })]
}

func TestOperatorAtAFollowerThroughAFailover(t *testing.T) {
	t.Parallel()
	f, leader, follower := startThreeMembers(t)
	s := &sale{t, console{"ADMIN_BIND": follower.Admin, "TICKETING_ADMIN_TOKEN": adminToken}, follower.HTTP, f.Token}
	s.eventually("semaphore set door --capacity 0", "state open")
	s.join("anna", "bob", "100%?#")
	s.eventually("reservation promote 100%?#", "position 1")
	s.eventually("reservation remove anna", "ended removed")

	leader.Kill()
	s.eventually("reservation promote bob", "position 2")
	s.eventually("reservation show anna", "ended removed")
	s.eventually("reservation list --semaphore door", "waiting, promoted 1")
	s.eventually("semaphore purge door --yes", "waiting 0")
	s.eventually("semaphore show door", "arrived 3 admitted 0 left 0 idled out 0 missed out 0 removed 3")
}

// scriptedNode gives each request the next reply: a status and a body, or a closed connection for status 0.
func scriptedNode(t *testing.T, replies ...reply) (s *sale, requests func() []string) {
	t.Helper()
	var mu sync.Mutex
	var seen []string
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		next := replies[min(len(seen), len(replies)-1)]
		seen = append(seen, r.Method+" "+r.RequestURI)
		mu.Unlock()
		if next.status == 0 {
			panic(http.ErrAbortHandler)
		}
		if next.status == silence {
			_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the caller has left
			<-r.Context().Done()
			return
		}
		w.WriteHeader(next.status)
		_, _ = w.Write([]byte(next.body))
	}))
	t.Cleanup(node.Close)
	return &sale{t: t, env: console{"ADMIN_BIND": node.URL}}, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

// silence is the status of a reply that never comes.
const silence = -1

type reply struct {
	status int
	body   string
}

func TestRemovalIsRetriedWithItsSerial(t *testing.T) {
	found := reply{200, `{"reservations":[{"id":"a","client":"web","serial":7}]}`}
	s, requests := scriptedNode(t, found, reply{502, ""}, reply{503, ""}, reply{}, reply{200, `{"state":"ended"}`})
	s.run("reservation remove a", exitGood, "state ended")
	if got := requests()[1:]; !slices.Equal(got, slices.Repeat([]string{"POST /reservations/a/remove?client=web&serial=7"}, 4)) {
		t.Errorf("requests: %q", got)
	}
	s, _ = scriptedNode(t, found, reply{502, ""}, reply{404, "gone"})
	s.run("reservation remove a", exitBad, "may have taken effect", "gone")
}

// A leader that has lost its quorum may not respond at all, and commit the change later.
func TestPromotionWithoutAResponseMayHaveTakenEffect(t *testing.T) {
	slow.Test(t) // waits for the command's timeout
	t.Parallel()
	found := reply{200, `{"reservations":[{"id":"a","client":"web","serial":7}]}`}
	s, _ := scriptedNode(t, found, reply{status: silence}, reply{409, "it has ended"})
	s.run("reservation promote a", exitBad, "may have taken effect", "it has ended")
}

func TestPurgeWaitsUntilItIsComplete(t *testing.T) {
	s, requests := scriptedNode(t, reply{200, `{"revision":7}`}, reply{502, ""}, reply{200, `{"purging":9}`}, reply{503, ""}, reply{200, `{"purging":4}`}, reply{200, `{}`})
	s.run("semaphore purge door --yes", exitGood, "purged 9")
	if got := requests(); len(got) != 6 || got[3] != "GET /semaphores/door" {
		t.Errorf("requests: %q", got)
	}
}
