package clientsuite

import (
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	// patience bounds each step. It is no rule's limit, and far below the leases that a leak would have to wait out.
	patience = realtime.Hang
	// seat is one of the keys that the recipes ask for.
	seat = "seat-12"
	// holdSeat is the command that corresponds to a recipe.
	holdSeat = "hold keys=seat-12,seat-13 queue=true lease=900"
	// holdNow does not queue, so its creation has the full timeout of H4, and a stall causes no second attempt.
	holdNow = "hold keys=seat-12,seat-13 lease=900"

	adminToken = "admin-token-of-the-suite"
)

// stage is the server and the proxy of one scenario.
type stage struct {
	*proxy
	client  client
	program string // the server's
	build   string
	token   string
	node    *daemon.Process     // nil in a frozen scenario
	frozen  *clienttest.Server  // nil in the others
	direct  *reservation.Client // bypasses the proxy
	blocker *reservation.Reservation
	env     []string // added to that of each driver
	started func()   // lets the next scenario start
}

func newStage(t *testing.T, program, build string, c client, sc scenario, w way) *stage {
	starting <- struct{}{}
	s := &stage{client: c, program: program, build: build, token: reservation.NewID(), started: sync.OnceFunc(func() { <-starting })}
	t.Cleanup(s.started)
	url := s.startServer(t, program, sc)
	var err error
	// With a transport of its own, it opens no stream, which the server would count as the driver's.
	s.direct, err = reservation.New(url, reservation.Options{Token: s.token, Transport: &http.Transport{}})
	must(t, err)
	t.Cleanup(s.direct.Close)
	s.proxy = newProxy(t, url, w)
	return s
}

// newProxy returns another address of the server.
func (s *stage) newProxy() *proxy { return newProxy(s.t, s.upstream, s.way) }

// startServer returns the server's URL.
func (s *stage) startServer(t *testing.T, program string, sc scenario) string {
	if sc.frozen {
		s.frozen = clienttest.NewServer(t)
		s.frozen.Freeze()
		return s.frozen.URL()
	}
	settings := append([]string{"ADMIN_TOKEN=" + adminToken}, sc.settings...)
	var err error
	s.node, err = daemon.StartProduct(daemon.Options{Bin: program, HTTP: true, Token: s.token, Env: settings})
	must(t, err)
	t.Cleanup(s.node.Kill)
	return "http://" + s.node.HTTP
}

// open starts the scenario's last driver.
func (s *stage) open(arguments string) *driver {
	s.t.Helper()
	defer s.started()
	return s.launch(arguments)
}

// start starts a driver. A recipe begins its hold at once.
func (s *stage) start() *driver {
	cmd := shell("exec "+s.client.run, s.build)
	cmd.Env = append(cmd.Env, "TICKETING_URL="+s.url, "TICKETING_CLIENT_TOKEN="+s.token, "TICKETING_ADMIN_TOKEN="+adminToken)
	cmd.Env = append(cmd.Env, s.env...)
	return startDriver(s.t, cmd, s.client.recipe)
}

// launch starts a driver and creates its client. A recipe ignores the arguments.
func (s *stage) launch(arguments string) *driver {
	s.t.Helper()
	before := len(s.seen(create))
	d := s.start()
	if d.recipe {
		s.await("the first request", func() bool { return len(s.seen(create)) > before })
		return d
	}
	d.send("open " + arguments)
	d.done("ok")
	return d
}

// run sends a command to a new driver that has default options.
func (s *stage) run(command string) *driver {
	s.t.Helper()
	d := s.open(s.url)
	d.send(command)
	return d
}

// runImpatient is like run, but the client retries each call for only 4 s.
func (s *stage) runImpatient(command string) *driver {
	s.t.Helper()
	d := s.open(s.url + " retry=4")
	d.send(command)
	return d
}

func (s *stage) await(what string, condition func() bool) {
	s.t.Helper()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(patience); !condition(); <-ticker.C {
		if time.Now().After(deadline) {
			s.t.Fatalf("waited %v for %s", patience, what)
		}
	}
}

func (s *stage) awaitRequests(k kind, n int) {
	s.t.Helper()
	s.await("more requests of the kind "+string(k), func() bool { return len(s.seen(k)) >= n })
}

// block takes the seat, so that the client has to queue.
func (s *stage) block() {
	s.t.Helper()
	var err error
	s.blocker, err = s.direct.Create(s.t.Context(), "blocker", reservation.Request{Keys: []string{seat}, Lease: 15 * time.Minute})
	must(s.t, err)
}

// unblock may be called from a fault, even after the scenario has ended.
func (s *stage) unblock() {
	err := s.blocker.End(s.t.Context())
	if err != nil && s.t.Context().Err() == nil {
		s.t.Error(err)
	}
}

func (s *stage) state(key string) reservation.KeyState {
	s.t.Helper()
	states, err := s.direct.Lookup(s.t.Context(), []string{key})
	must(s.t, err)
	return states[key]
}

func (s *stage) expectSeat(want reservation.KeyState) {
	s.t.Helper()
	if got := s.state(seat); got != want {
		s.t.Fatalf("the seat is %s, want %s", got, want)
	}
}

// awaitFreeSeat also suits a hold that has failed, which may leave a slow release to the background.
func (s *stage) awaitFreeSeat() {
	s.t.Helper()
	s.await("a free seat", func() bool { return s.state(seat) == reservation.KeyFree })
}

// gone reports whether the first reservation of the client no longer exists.
func (s *stage) gone() bool {
	_, err := s.direct.Get(s.t.Context(), s.seen(create)[0].id)
	return errors.Is(err, reservation.ErrNotFound)
}

// finishInPlace expects the hold to succeed with the first reservation that it created, and to free the seat.
func (s *stage) finishInPlace(d *driver) {
	s.t.Helper()
	d.finish("ok")
	s.expectSeat(reservation.KeyFree)
	created := append(s.responses(create, http.StatusAccepted), s.responses(create, http.StatusOK)...)
	for _, r := range created {
		if r.Serial != created[0].Serial {
			s.t.Fatal("the waiter lost its place")
		}
	}
}
