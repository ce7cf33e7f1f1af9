package httpapi

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// startFollower starts a cluster, and returns its leader and another member.
func startFollower(t *testing.T) (leader, follower *fleet.Node) {
	f := startFleet(t, 3, steadyLeader)
	eventually(t, "a leader is elected", func() bool { return f.Leader() != nil })
	leader = f.Leader()
	return leader, f.Nodes[(leader.Slot+1)%3]
}

func metric(t *testing.T, n *fleet.Node, name string) float64 {
	t.Helper()
	metrics, err := n.Metrics()
	must(t, err)
	value, err := metrics.Get(name)
	must(t, err)
	return value
}

func TestALastPollEndsItsWait(t *testing.T) {
	leader, follower := startFollower(t)
	c := newClient(t, follower.HTTP)
	leaving := c.with(leaveHeader, "true")
	control(t, leader, "PATCH", "door", `{"capacity":1}`)
	leaving.retrying("PUT first?wait=0.000001" + enter).want(200)
	leaving.do("POST first/wait").want(200)

	leaving.do("PUT a?wait=0.05"+enter).want(404, `"ended":"released"`)
	c.do("PUT b" + enter).want(202)
	c.with(leaveHeader, "false").do("POST b/wait?wait=0.05").want(202)
	c.with(leaveHeader, "soon").do("POST b/wait").want(422, leaveHeader)
	leaving.do("POST b/wait").want(404, `"ended":"released"`)

	// A poll that is cut short keeps its place, because its caller may retry.
	ctx, hangUp := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	polling.Go(func() { leaving.doContext(ctx, "PUT c?wait=30"+enter) }) // ends with hangUp
	eventually(t, "the poll is parked", func() bool { return metric(t, follower, "ticketing_http_parked_polls") == 1 })
	hangUp()
	polling.Wait()
	eventually(t, "the poll has ended", func() bool { return metric(t, follower, "ticketing_http_parked_polls") == 0 })
	c.do("GET c").want(202)
}

// Waits end about when their grants come. Every grant must reach its caller, and every other caller must be gone.
func TestGrantsRaceWithLastPolls(t *testing.T) {
	const callers, rounds = 8, 40
	leader, follower := startFollower(t)
	c := newClient(t, follower.HTTP)
	control(t, leader, "PATCH", "door", `{"capacity":1}`)
	c.retrying("PUT first" + enter).want(200)
	c.do("DELETE first").want(204)
	seed := seeds.For(t)
	statuses := make(chan int, callers*rounds) // every call reports once
	var calling sync.WaitGroup
	for caller := range callers {
		calling.Go(func() { // ends after its rounds
			random := rand.New(rand.NewPCG(seed, uint64(caller)))
			for round := range rounds {
				id := fmt.Sprint(caller, "-", round)
				got := c.with(leaveHeader, "true").do(fmt.Sprintf("PUT %s?wait=%.4f%s", id, random.Float64()/50, enter))
				statuses <- got.status
				if got.status == http.StatusOK {
					c.do("DELETE " + id)
				}
			}
		})
	}
	calling.Wait()
	close(statuses)
	counts := map[int]int{}
	for status := range statuses {
		counts[status]++
	}
	if counts[http.StatusOK]+counts[http.StatusNotFound] != callers*rounds {
		t.Errorf("the responses were %v", counts)
	}
	if grants := metric(t, leader, "ticketing_grants_total"); int(grants) != 1+counts[http.StatusOK] {
		t.Errorf("%v grants after the first, but the responses were %v", grants-1, counts)
	}
	c.do("GET /v1/semaphores/door").want(200, `"inside":0`, `"waiting":0`)
}

func TestARefusalSaysWhenToRetryAndIsNotBusy(t *testing.T) {
	leader, follower := startFollower(t)
	c := newClient(t, follower.HTTP)
	control(t, leader, "PATCH", "door", fmt.Sprintf(`{"capacity":1,"open_at":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339)))
	refusal := c.with(maxWaitHeader, "600").retrying("PUT a"+enter).want(429, `"wait_too_long"`)
	if seconds, _ := strconv.Atoi(refusal.header.Get("Retry-After")); seconds < 2900 || seconds > 3000 {
		t.Errorf("Retry-After is %d, want about 3000", seconds)
	}
	c.do("GET a").want(404)
	c.with(maxWaitHeader, "1e300").do("PUT a" + enter).want(202)
	for _, bad := range []string{"0", "-1", "NaN", "soon"} {
		c.with(maxWaitHeader, bad).do("PUT b"+enter).want(422, maxWaitHeader)
	}
	refused := metric(t, leader, "ticketing_reservations_wait_too_long_total")
	if busy := metric(t, leader, "ticketing_busy_total"); refused != 1 || busy != 0 {
		t.Errorf("counted %v as too long and %v as busy", refused, busy)
	}
}

func FuzzPlainHeaders(f *testing.F) {
	for _, value := range []string{"", "true", "false", "True", "1", "1.6", "0", "0.001", "0.0009", ".", "1e3", "NaN", "Inf", "99999999999"} {
		f.Add(value, "")
		f.Add("", value)
	}
	routes := newTwoRoutes(f)
	routes.outcome = Waiting
	f.Fuzz(func(t *testing.T, leave, maxWait string) {
		routes.header = http.Header{leaveHeader: {leave}, maxWaitHeader: {maxWait}}
		for _, request := range []string{`PUT a?wait=1 {"semaphore":"s"}`, `POST a/wait`, `DELETE a`} {
			routes.compare(t, request, "")
		}
	})
}
