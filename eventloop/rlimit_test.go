package eventloop

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// Clients who wait at the door of a server that starts do not lower the cap on connections.
func TestTheCapOfAStartUnderLoad(t *testing.T) {
	t.Parallel()
	most := func(clients int) string {
		ctx, cancel := context.WithTimeout(t.Context(), realtime.Hang) // or a child that hangs would be waited for
		defer cancel()
		cmd := exec.CommandContext(ctx, os.Args[0])
		addr := freePort(t, "127.0.0.1")
		cmd.Env = append(os.Environ(), childVariable+"=crowded start", "EVENTLOOP_TEST_ADDR="+addr)
		cmd.Stderr = os.Stderr
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		lines.Scan() // it listens
		for range clients {
			c, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
		}
		fmt.Fprintln(in)
		lines.Scan()
		in.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the child: %v", err)
		}
		return lines.Text()
	}
	if alone, crowded := most(0), most(100); alone != crowded || alone == "" {
		t.Errorf("%q connections at most, and after a start under load %q", alone, crowded)
	}
}

func init() { children["crowded start"] = crowdedStartChild }

// pausedStart is the log of an engine that listens, and accepts when it is told to.
type pausedStart struct {
	slog.Handler
	in *bufio.Scanner
}

func (p pausedStart) Enabled(context.Context, slog.Level) bool { return true }

func (p pausedStart) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "Starting gnet") {
		fmt.Println("listening")
		p.in.Scan()
	}
	return nil
}

// crowdedStartChild says how many connections it takes.
func crowdedStartChild() {
	lim := unix.Rlimit{Cur: 512, Max: 512}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &lim); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(3)
	}
	in := bufio.NewScanner(os.Stdin)
	e, err := Start(Config{
		Listeners: []Listener{{os.Getenv("EVENTLOOP_TEST_ADDR"), codec.V1}}, Loops: 2, MaxConnections: 1024, Host: &fakeHost{quiet: true},
		Log: slog.New(pausedStart{slog.DiscardHandler, in}),
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(3)
	}
	fmt.Println(e.Stats().MaxConnections)
	in.Scan() // until nobody is left to read it
}
