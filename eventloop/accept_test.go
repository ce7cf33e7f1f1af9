package eventloop

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

type acceptFailures struct{ atomic.Bool }

func (f *acceptFailures) Write(line []byte) (int, error) {
	f.CompareAndSwap(false, strings.Contains(string(line), "too many open files"))
	return len(line), nil
}

// Something other than clients uses up the descriptors. Existing connections are served meanwhile, and new ones afterwards.
func TestAcceptSurvivesEMFILE(t *testing.T) {
	if os.Getenv(childVariable) != t.Name() { // the limit applies to the whole process
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), childVariable+"="+t.Name())
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	var failed acceptFailures
	r := start(t, func(c *Config, _ *fakeHost) { c.Log = slog.New(slog.NewTextHandler(&failed, nil)) })
	before := r.dial()
	socket, err := rawSocket()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	var limit unix.Rlimit
	must(unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	must(unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}))
	addr := netip.MustParseAddrPort(r.addr)
	_ = unix.Connect(socket, &unix.SockaddrInet4{Addr: addr.Addr().As4(), Port: int(addr.Port())}) // continues after EINTR
	until(t, "accept to fail", 5*time.Second, failed.Load)
	before.send(acquire(1, "k"))
	before.granted(1, "k")

	must(unix.Setrlimit(unix.RLIMIT_NOFILE, &limit))
	after := r.dial()
	after.send(acquire(2, "k"))
	after.granted(2, "k")
}
