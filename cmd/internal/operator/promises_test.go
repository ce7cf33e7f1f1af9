package operator

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func TestTheOpeningOfAShutSaleNeedsAResumption(t *testing.T) {
	t.Parallel()
	const condition = "but only if you resume it"
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 1 --open-at +1h", exitGood)
	for _, shut := range []string{"pause", "close"} {
		s.run("semaphore "+shut+" door", exitGood, condition)
		s.run("semaphore set door --open-at +2h", exitGood, "will not open until you resume it", condition)
		s.run("semaphore show door", exitGood, condition)
		if out := s.run("semaphore resume door", exitGood, "not_open"); strings.Contains(out, condition) {
			t.Errorf("after a resumption:\n%s", out)
		}
	}
}

func TestARetriedResumptionDoesNotClearANewDecision(t *testing.T) {
	t.Parallel()
	s, d, _ := startSale(t)
	s.run("semaphore set door --capacity 1", exitGood)
	s.run("semaphore pause door", exitGood)
	askForDecision := func() {
		r := httptest.NewRequest(http.MethodPatch, "http://"+d.Admin+"/semaphores/door", strings.NewReader(`{"decision":"no codes"}`))
		r.RequestURI = ""
		r.Header.Set("Authorization", "Bearer "+adminToken)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Error(err)
			return
		}
		_ = response.Body.Close()
	}
	s.losing(false, askForDecision).run("semaphore resume door", exitBad, "not applied", `waits for a decision "no codes"`)
	s.run("semaphore show door", exitGood, "state paused", "waits for a decision no codes")
}

func TestAKeyNamesWhatElseItsFirstWaiterNeeds(t *testing.T) {
	t.Parallel()
	s, _, _ := startSale(t)
	s.request(http.MethodPut, "pair", `{"keys":["a","b"],"lease_seconds":600}`, `"held"`)
	s.request(http.MethodPut, "single", `{"keys":["c"],"lease_seconds":600}`, `"held"`)
	s.request(http.MethodPut, "earlier", `{"keys":["c","e"],"queue":true}`, `"waiting"`)
	s.request(http.MethodPut, "later", `{"keys":["a","b","d","e"],"queue":true}`, `"waiting"`)

	s.run("key d", exitGood, "holder none", "also waits for a b e waiters")
	s.run("key a", exitGood, "also waits for e waiters")
	s.run("release a --force --why stuck", exitBad, "This ends the reservation pair.", "goes on waiting, because it also needs: e Type")
	if out := s.run("key c", exitGood); strings.Contains(out, "also waits") {
		t.Errorf("the first waiter needs only this key and a free one:\n%s", out)
	}
}

func TestHoldersAfterAFailover(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	f, leader, follower := startThreeMembers(t)
	s := &sale{t, console{"ADMIN_BIND": follower.Admin, "TICKETING_ADMIN_TOKEN": adminToken}, follower.HTTP, f.Token}
	var servers []string
	for _, n := range f.Members {
		servers = append(servers, n.Addr)
	}
	broker, err := client.Open(strings.Join(servers, ","), client.Token(f.Token))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	_, err = broker.Acquire(t.Context(), "job", client.Lease(75*time.Second), client.Work(72*time.Second), client.KeepAlive())
	if err != nil {
		t.Fatal(err)
	}
	gone, err := frames.Open(leader.Addr, "", []byte(f.Token), realtime.Hang)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := gone.AcquireKey([]byte("silent"), 200, realtime.Hang); err != nil {
		t.Fatal(err)
	}
	gone.Close()
	s.eventually("key silent", "(disconnected)")

	leader.Kill()
	s.eventually("key silent", "(address unknown since a failover or restart)")
	s.eventually("keys", "unknown silent")
	s.eventually("key job", "(127.0.0.1:")
	s.eventually("key job", ", renewing)")
}
