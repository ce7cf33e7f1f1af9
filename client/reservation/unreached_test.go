package reservation

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// dialing returns a transport whose connections dial makes.
func dialing(dial func(context.Context) (net.Conn, error)) http.RoundTripper {
	return &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
}

// greeting connects to a port that speaks first.
func greeting(text string) func(context.Context) (net.Conn, error) {
	return func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		go io.WriteString(far, text) // ends with the pipe
		go io.Copy(io.Discard, far)  // ends with the pipe
		return near, nil
	}
}

func TestUnreachedAddressComesFirst(t *testing.T) {
	for cause, dial := range map[string]func(test context.Context) (net.Conn, error){
		"lookup tickets: no such host": func(context.Context) (net.Conn, error) {
			return nil, &net.DNSError{Name: "tickets", Err: "no such host"}
		},
		"timed out while connecting": func(test context.Context) (net.Conn, error) {
			<-test.Done()
			return nil, net.ErrClosed
		},
		"the port speaks the lock protocol, not HTTP": greeting("sha256 q83v-A_B\n"),
	} {
		for _, coalesce := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Second) }) // until the closed client's goroutines have ended
				transport := dialing(func(context.Context) (net.Conn, error) { return dial(t.Context()) })
				c := connect(t, "tickets:5290", Options{Transport: transport, Coalesce: coalesce})
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				err := c.Ref("a", "1").Poll(ctx)
				is(t, ErrIndeterminate, err)
				is(t, context.DeadlineExceeded, err)
				if want := "http://tickets:5290: " + cause + "; check that ticketingd runs with --http-bind"; !strings.HasPrefix(err.Error(), want) {
					t.Errorf("coalesce %v: got %q, want %q", coalesce, err, want)
				}
			})
		}
	}
}

func TestUnreachedAdminNamesItsFlag(t *testing.T) {
	refuse := dialing(func(context.Context) (net.Conn, error) { return nil, errors.New("refused") })
	admin, err := NewAdmin("tickets:5280", Options{Transport: refuse, RetryFor: time.Nanosecond})
	must(t, err)
	if err := admin.PauseSemaphore(t.Context(), "door"); !strings.Contains(err.Error(), "--admin-bind") {
		t.Errorf("got %q", err)
	}
}

// untraced sends requests without their context, so that the client cannot see how far they get.
type untraced struct{ http.RoundTripper }

func (u untraced) RoundTrip(r *http.Request) (*http.Response, error) {
	return u.RoundTripper.RoundTrip(r.WithContext(context.Background()))
}

func TestRequestThatMayHaveArrivedStaysUnknown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	for _, o := range []Options{{}, {Coalesce: true}, {Transport: untraced{&http.Transport{}}}} {
		o.RetryFor = time.Nanosecond
		err := failure(connect(t, server.URL, o).Get(t.Context(), "a"))
		if !strings.HasPrefix(err.Error(), ErrIndeterminate.Error()) {
			t.Errorf("%+v: got %q", o, err)
		}
	}
}
