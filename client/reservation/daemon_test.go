package reservation

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const adminToken = "admin-token-of-the-test"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func is(t *testing.T, want, err error) *Error {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
	e, _ := errors.AsType[*Error](err)
	return e
}

func failure[T any](_ T, err error) error { return err }

func keys(names ...string) Request { return Request{Keys: names, Lease: time.Minute} }

func connect(t *testing.T, addresses string, o Options) *Client {
	t.Helper()
	c, err := New(addresses, o)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func create(t *testing.T, c *Client, id string, req Request) *Reservation {
	t.Helper()
	r, err := c.Create(t.Context(), id, req)
	must(t, err)
	return r
}

func TestBadAddresses(t *testing.T) {
	for _, addresses := range []string{" , ", "ftp://a", "a:port", "https://user:secret@a", "a?b", "a,http://b"} {
		if _, err := New(addresses, Options{TLS: &tls.Config{}}); !errors.Is(err, ErrInvalid) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", addresses, err)
		}
	}
}

func TestAgainstTheDaemon(t *testing.T) {
	program, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	must(t, err)
	for name, test := range map[string]func(*testing.T, *daemon.Process, *Client){
		"by ID": testByID, "errors": testErrors, "semaphore": testSemaphore, "hold": testHold, "TLS": testTLS, "install": testInstall,
		"stream": testSharedStream, "seat map": testSeatMap,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node, err := daemon.StartProduct(daemon.Options{Bin: program, HTTP: true, Token: NewID(), Env: []string{"ADMIN_TOKEN=" + adminToken}})
			must(t, err)
			t.Cleanup(node.Kill)
			test(t, node, connect(t, node.HTTP, Options{Token: node.Token}))
		})
	}
}

func testByID(t *testing.T, node *daemon.Process, c *Client) {
	ctx := t.Context()
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	cart := create(t, c, "cart", keys("1499", "좌석"))
	same, err := connect(t, broken.URL+", http://"+node.HTTP+"/", Options{Token: node.Token + "\n"}).Get(ctx, "cart")
	must(t, err)
	must(t, same.Renew(ctx, 10*time.Minute))
	if same.Token() != cart.Token() || !slices.Equal(same.Keys(), []string{"1499", "좌석"}) || same.Remaining() <= time.Minute {
		t.Errorf("token %d, keys %q, %v remaining", same.Token(), same.Keys(), same.Remaining())
	}
	var many []string
	for i := range 1500 {
		many = append(many, fmt.Sprint(i))
	}
	if states, err := c.Lookup(ctx, many); len(states) != len(many) || states["0"] != KeyFree || states["1499"] != KeyHeld {
		t.Errorf("%d states, error %v", len(states), err)
	}
	must(t, same.End(ctx))

	successor := create(t, c, "cart", keys("좌석"))
	is(t, ErrNotFound, cart.Renew(ctx, 0))
	if cart.Remaining() != 0 {
		t.Error("an ended reservation has a lease")
	}
	must(t, cart.End(ctx))
	must(t, successor.Poll(ctx))
}

func testErrors(t *testing.T, node *daemon.Process, c *Client) {
	ctx := t.Context()
	create(t, c, "cart", keys("a"))
	if e := is(t, ErrUnavailable, failure(c.Create(ctx, "x", keys("a", "b")))); !slices.Equal(e.Keys, []string{"a"}) {
		t.Errorf("taken keys: %q", e.Keys)
	}
	if e := is(t, ErrInvalid, failure(c.Create(ctx, "x", Request{Keys: []string{"b"}, Lease: -1}))); !strings.Contains(e.Error(), "lease_seconds") {
		t.Errorf("%q does not name the field", e)
	}
	is(t, ErrConflict, failure(c.Create(ctx, "cart", keys("b"))))
	is(t, ErrUnknownSemaphore, failure(c.Create(ctx, "x", Request{Semaphore: "none"})))
	is(t, ErrInvalid, failure(c.Create(ctx, "x", keys("\xff"))))
	is(t, ErrInvalid, failure(c.Get(ctx, "../x")))
	is(t, ErrNotHeld, create(t, c, "waiter", Request{Keys: []string{"a"}, Queue: new(true)}).Renew(ctx, 0))
	is(t, ErrUnauthorized, failure(connect(t, node.HTTP, Options{}).Get(ctx, "cart")))
}

func testSemaphore(t *testing.T, node *daemon.Process, c *Client) {
	control := func(method, action, body string) {
		req, err := http.NewRequest(method, "http://"+node.Admin+"/semaphores/door"+action, strings.NewReader(body))
		must(t, err)
		req.Header = http.Header{"Authorization": {"Bearer " + adminToken}, "Content-Type": {"application/json"}}
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatal(resp.Status)
		}
	}
	control("PATCH", "", `{"capacity":1,"open_at":"+10m"}`)
	first, second := create(t, c, "a", Request{Semaphore: "door"}), create(t, c, "b", Request{Semaphore: "door"})
	if s := first.Status(); s.State != Waiting || s.Blocked != "not_open" || s.OpenAt.Before(time.Now()) || s.PollAfter <= 0 {
		t.Errorf("before the opening: %+v", s)
	}
	must(t, first.Wait(t.Context(), func(Status) { control("PATCH", "", `{"open_at":"now"}`) }))
	control("POST", "/close", `{"reason":"sold out"}`)
	if e := is(t, ErrClosed, second.Wait(t.Context(), nil)); e.Reason != "sold out" || first.Keys()[0] != "door#0" {
		t.Errorf("reason %q, permit %q", e.Reason, first.Keys())
	}
}

// Each step needs the key that the previous one must have released.
func testHold(t *testing.T, _ *daemon.Process, c *Client) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	is(t, context.Canceled, c.Hold(ctx, keys("a"), func(ctx context.Context, _ *Reservation) error {
		waiter := create(t, c, "waiter", Request{Keys: []string{"a"}, Queue: new(true)})
		cancel()
		return waiter.Hold(ctx, nil)
	}))
	func() {
		defer func() { _ = recover() }()
		t.Error(c.Hold(t.Context(), keys("a"), func(context.Context, *Reservation) error { panic("work") }))
	}()
	must(t, c.Hold(t.Context(), keys("a"), func(ctx context.Context, r *Reservation) error { return r.End(ctx) }))
	is(t, ErrLost, c.Hold(t.Context(), Request{Keys: []string{"a"}, Lease: 3 * time.Second}, func(ctx context.Context, r *Reservation) error {
		must(t, c.Ref(r.ID(), r.Serial()).End(ctx))
		<-ctx.Done()
		return nil
	}))
}

func testTLS(t *testing.T, node *daemon.Process, _ *Client) {
	balancer := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.HTTP}))
	balancer.EnableHTTP2 = true
	balancer.StartTLS()
	defer balancer.Close()
	trust := balancer.Client().Transport.(*http.Transport).TLSClientConfig // shared with another client, so it offers h2
	create(t, connect(t, balancer.Listener.Addr().String(), Options{Token: node.Token, TLS: trust}), "a", keys("a"))
	_, err := connect(t, balancer.URL, Options{Token: node.Token}).Get(t.Context(), "a")
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok || errors.Is(err, ErrIndeterminate) {
		t.Errorf("untrusted certificate: %v", err)
	}
}
