package httpapi

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

var (
	buildDir    string
	buildDaemon = sync.OnceValues(func() (_ string, err error) {
		if buildDir, err = os.MkdirTemp("", "ticketing-httpapi-"); err != nil {
			return "", err
		}
		return daemon.Build(context.Background(), daemon.Product, buildDir)
	})
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // the parallel tests mostly wait
	m.Run()
	_ = os.RemoveAll(buildDir)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// steadyLeader is the setting for tests that an election on a stalled machine would fail.
const steadyLeader = "ELECTION_MS=3000"

func launchFleet(t *testing.T, nodes int, env ...string) *fleet.Fleet {
	bin, err := buildDaemon()
	must(t, err)
	f, err := fleet.New(fleet.Options{
		Bin: bin, Nodes: nodes, Dir: t.TempDir(), Open: true, HTTP: true,
		Env: append([]string{"ELECTION_MS=1000", "ADMIN_TOKEN=the-admin-token-of-the-test"}, env...),
	})
	must(t, err)
	t.Cleanup(f.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, f.Start(ctx))
	return f
}

// startFleet is launchFleet for a parallel test whose requests are all served directly.
func startFleet(t *testing.T, nodes int, env ...string) *fleet.Fleet {
	t.Parallel()
	f := launchFleet(t, nodes, env...)
	t.Cleanup(func() {
		all, direct := f.HTTPRequests()
		if all == 0 && slices.ContainsFunc(f.Nodes, (*fleet.Node).Running) {
			t.Error("no node has counted a request")
		}
		if direct < all && runtime.GOOS == "linux" {
			t.Errorf("only %d of %d requests were served directly", direct, all)
		}
	})
	return f
}

// control changes a semaphore, and retries while no leader serves.
func control(t *testing.T, n *fleet.Node, method, path, body string) {
	t.Helper()
	eventually(t, method+" "+path+" succeeds", func() bool {
		_, err := n.Semaphore(method, path, body)
		return err == nil
	})
}

// retrying repeats a request while no leader serves, as Retry-After advises.
func (c client) retrying(request string) response {
	for deadline := time.Now().Add(patience); ; {
		if got := c.do(request); got.status != http.StatusServiceUnavailable || time.Now().After(deadline) {
			return got
		}
	}
}

const enter = ` {"semaphore":"door","lease_seconds":900,"claim_seconds":900}`

// park creates a reservation at the door with a long poll, and returns once it is queued.
func (c client) park(id string) <-chan response {
	done := make(chan response, 1)
	go func() { done <- c.retrying("PUT " + id + "?wait=30" + enter) }()
	eventually(c.t, id+" is queued", func() bool { return c.do("GET "+id).State == "waiting" })
	return done
}

func TestSeats(t *testing.T) {
	c := newClient(t, startFleet(t, 1, "MAX_RESERVATIONS=2").Nodes[0].HTTP)
	first := c.do(`PUT a {"keys":["s2","s1"],"lease_seconds":600}`).want(200, `"keys":["s1","s2"]`)
	c.do(`PUT a {"keys":["s1","s2"],"lease_seconds":600,"queue":false}`).want(200, `"serial":"`+first.Serial, `"token":"`+first.Token)
	c.do(`PUT a {"keys":["s1"]}`).want(409, `"conflict"`, "/wait")
	c.do(`PUT b {"keys":["s2","s3"]}`).want(409, `"unavailable"`, `"keys":["s2"]`)
	c.do(`PUT b?wait=0.05 {"keys":["s2","s3"],"queue":true}`).want(202, `"waiting"`, "poll_after_seconds")
	c.do(`POST /v1/keys/lookup {"keys":["s2","s3","s4"]}`).want(200, `{"s2":"held","s3":"queued","s4":"free"}`)
	c.do(`POST /v1/keys/lookup {"keys":["s4","s2","s4","s3"]}`).want(200, `{"s2":"held","s3":"queued","s4":"free"}`)
	c.do(`POST /v1/keys/lookup ` + keysBody(maxLookupKeys)).want(200)
	c.do(`PUT c {"keys":["s1"],"queue":true}`).want(429, `"busy"`)
	c.do(`PUT c {"keys":["s9"]}`).want(200) // it does not wait, so it may exceed the limit
	c.do(`POST b/renew`).want(409, `"not_held"`)
	c.do(`POST a/renew {"lease_seconds":1800}`).want(200)
	if left := *c.do(`POST a/renew {"lease_seconds":1}`).want(200).ExpiresIn; left <= 600 {
		t.Errorf("%v s left of a lease that was renewed to 1800 s", left)
	}

	c.do(`DELETE a?serial=` + first.Serial).want(204)
	if offer := c.do(`GET b`).want(202, `"offered"`); offer.Token != "" {
		t.Error("an offer reveals its token")
	}
	c.do(`POST b/wait`).want(200, `"held"`)
	c.do(`POST a/wait`).want(404, `"not_found"`)
	c.do(`PUT a {"keys":["s1"],"lease_seconds":600}`).want(200)
	c.do(`DELETE a?serial=` + first.Serial).want(204)
	c.do(`POST a/renew?serial=` + first.Serial).want(404)
	c.do(`GET a`).want(200)
}

func TestSale(t *testing.T) {
	n := startFleet(t, 1).Nodes[0]
	c := newClient(t, n.HTTP)
	c.do("PUT a"+enter).want(404, `"unknown_semaphore"`)
	control(t, n, "PATCH", "door", `{"capacity":1,"open_at":"2100-01-10T10:00:00+01:00","shuffle":true}`)
	if early := c.do("PUT a"+enter).want(202, `"blocked":"not_open"`, `"open_at":"2100-01-10T09:00:00Z"`); early.Ahead != nil {
		t.Error("the position is revealed before the opening")
	}
	c.do(`PUT x {"keys":["door#0"]}`).want(409, `"unavailable"`)
	control(t, n, "PATCH", "door", `{"open_at":"+50ms"}`)
	c.do("POST a/wait?wait=30").want(200, `"keys":["door#0"]`)
	poll := c.park("b")
	control(t, n, "POST", "door/close", `{"reason":"sold out"}`)
	(<-poll).want(410, `"closed"`, `"reason":"sold out"`)
	c.do("POST a/renew").want(200)
	control(t, n, "POST", "door/pause", "")
	c.do("DELETE a").want(204)
	c.do("POST b/wait").want(202, `"blocked":"paused"`)
	control(t, n, "POST", "door/resume", "")
	c.do("POST b/wait?wait=30").want(200)
	poll = c.park("c")
	must(t, n.Stop())
	(<-poll).want(202)
}

func TestClientsAreIsolatedOverTLSAndReloaded(t *testing.T) {
	dir, ca := t.TempDir(), authority.New()
	file := func(setting string, content []byte) string {
		must(t, os.WriteFile(filepath.Join(dir, setting), content, 0o600))
		return setting + "=" + filepath.Join(dir, setting)
	}
	cert, key := ca.Files("node")
	n := startFleet(t, 1, file("TLS_CERT", cert), file("TLS_KEY", key),
		file("CLIENT_TOKENS_FILE", []byte("one shop shop/\ntwo resale\nthree shop outlet/\n"))).Nodes[0]
	c := newClient(t, n.HTTP)
	c.base, c.over.Transport.(*http.Transport).TLSClientConfig = "https://"+n.HTTP, &tls.Config{RootCAs: ca.Roots()}
	held := c.as("one").do(`PUT a {"keys":["shop/1"],"lease_seconds":600}`).want(200)
	for _, request := range []string{"GET a", "POST a/wait", "POST a/renew"} {
		c.as("two").do(request).want(404)
		c.as("three").do(request).want(403)
	}
	c.as("two").do("DELETE a?serial=" + held.Serial).want(204)
	c.as("three").do("DELETE a").want(403)
	c.as("two").do(`PUT a {"keys":["other"]}`).want(200)

	file("CLIENT_TOKENS_FILE", []byte("four shop shop/\n"))
	must(t, n.Signal(syscall.SIGHUP))
	eventually(t, "the old token is rejected", func() bool { return c.as("one").do("GET a").status == 401 })
	c.as("four").do("GET a").want(200, `"serial":"`+held.Serial)
}

func TestParkedPollsSurviveTheLeaderInOrder(t *testing.T) {
	signals := []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGSTOP}
	if testing.Short() {
		signals = signals[:1]
	}
	t.Parallel()
	for _, signal := range signals {
		t.Run(signal.String(), func(t *testing.T) {
			f := startFleet(t, 3)
			var leader *fleet.Node
			eventually(t, "a leader is elected", func() bool { leader = f.Leader(); return leader != nil })
			followers := []*fleet.Node{f.Nodes[(leader.Slot+1)%3], f.Nodes[(leader.Slot+2)%3]}
			clients := []client{newClient(t, followers[0].HTTP), newClient(t, followers[1].HTTP)}
			control(t, followers[0], "PATCH", "door", `{"capacity":0}`)
			polls := make([]<-chan response, 6)
			for i := range polls {
				polls[i] = clients[i%2].park(fmt.Sprint(i))
			}
			must(t, leader.Signal(signal))
			defer leader.Kill() // the cleanup would wait for a paused node
			eventually(t, "another member leads", func() bool { l := f.Leader(); return l != nil && l != leader })
			control(t, followers[0], "PATCH", "door", `{"capacity":1}`)
			for i, poll := range polls {
				held := (<-poll).want(200, `"keys":["door#0"]`)
				clients[(i+1)%2].retrying("DELETE " + held.ID).want(204)
			}
		})
	}
}

// HTTP clients must leave descriptors for the other listeners and the data directory.
func TestConnectionsStayWithinTheDescriptorLimit(t *testing.T) {
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("counts descriptors in /proc")
	}
	bin, err := buildDaemon()
	must(t, err)
	const limit = 128
	p, err := daemon.StartProduct(daemon.Options{Bin: bin, HTTP: true, OpenFiles: limit})
	must(t, err)
	defer p.Kill()
	for range 2 * limit {
		newClient(t, p.HTTP).do("GET a").want(404)
	}
	if open, err := p.FDs(); err != nil || open > limit*2/3 {
		t.Errorf("%d of %d descriptors are open: %v", open, limit, err)
	}
}
