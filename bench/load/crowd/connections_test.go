package crowd

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func keepConnections(t *testing.T, b *Browsers, dial func(context.Context, string, string) (net.Conn, error)) {
	t.Helper()
	b.client.Transport = &http.Transport{DialContext: dial}
	if err := b.KeepConnections(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
}

// A proxy may close an idle connection just as a poll is sent on it.
func TestAPollOnAClosingConnectionIsRepeated(t *testing.T) {
	var polls atomic.Int32
	b := fakeGate(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && polls.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
		_, _ = io.WriteString(w, `{"state":"countdown","id":"abc","opens_in_seconds":9}`)
	})
	keepConnections(t, b, Dial)
	for _, verb := range []Verb{Join, Poll} {
		reply, err := b.Ask(t.Context(), Request{Verb: verb})
		if want := (Reply{State: Waiting, ID: "abc", OpensIn: 9 * time.Second}); err != nil || reply != want {
			t.Fatalf("%+v, %v", reply, err)
		}
	}
	if got := b.Connections(); got < 2 {
		t.Errorf("%d connections, want a second", got)
	}
}

func TestADialTellsWhatTheMachineLacks(t *testing.T) {
	for cause, want := range map[syscall.Errno]error{
		syscall.EMFILE: ErrNoDescriptors, syscall.EADDRNOTAVAIL: ErrNoPorts, syscall.ECONNREFUSED: nil,
	} {
		b := fakeGate(t, nil)
		keepConnections(t, b, func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", cause)}
		})
		if _, err := b.Ask(t.Context(), Request{Verb: Join}); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", cause, err, want)
		}
	}
}

func TestLimitsThatAreTooLowForACrowd(t *testing.T) {
	const linux = "32768\t60999\n"
	for i, tc := range []struct{ got, want error }{
		{checkPorts(28_000, linux), nil},
		{checkPorts(28_232, linux), ErrNoPorts},
		{checkPorts(28_232, ""), nil},
		{checkDescriptors(10), nil},
		{checkDescriptors(math.MaxInt32 - spareSockets), ErrNoDescriptors},
	} {
		if !errors.Is(tc.got, tc.want) {
			t.Errorf("case %d: got %v, want %v", i, tc.got, tc.want)
		}
	}
}
