package cli

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// A key whose token cannot be printed is given back: nobody else could.
func TestAcquireIntoAClosedPipe(t *testing.T) {
	for _, flags := range [][]string{nil, {"--json"}} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var released atomic.Int32
		s := faulty.Serve(l, secret, func(e faulty.Event) {
			if e.Event == "release" {
				released.Add(1)
			}
		})
		t.Cleanup(s.Close)
		cmd, out := console{"TICKETING_ADDR": s.Addr(), "TICKETING_CLIENT_TOKEN": secret}.program(t, append([]string{"acquire", "k"}, flags...)...)
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		reader.Close()
		cmd.Stdout = writer
		cmd.Run()
		writer.Close()
		if code := cmd.ProcessState.ExitCode(); code != exitBad || released.Load() != 1 || !strings.Contains(out.String(), "is released") {
			t.Errorf("%q: exit code %d, %d releases, %q", flags, code, released.Load(), out)
		}
	}
}

// Ctrl-C ends a command that waits for its user, or reads files for hours.
func TestInterrupt(t *testing.T) {
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"key":"k","token":7,"holder":"web","queue":[]}`)
	}))
	defer admin.Close()
	cmd, _ := console{"ADMIN_BIND": admin.URL}.program(t, "release", "k", "--force", "--why", "x")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	cmd.Stderr = nil
	says, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(realtime.Hang, func() { cmd.Process.Kill() }).Stop()
	asks := bufio.NewReader(says)
	if line, err := asks.ReadString('\n'); err != nil || !strings.Contains(line, "held by web") {
		t.Fatalf("%q, %v", line, err)
	}
	if line, err := asks.ReadString(':'); err != nil {
		t.Fatalf("%q, %v", line, err)
	}
	cmd.Process.Signal(syscall.SIGINT)
	cmd.Wait()
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGINT {
		t.Errorf("while it asks: %v, want that the interrupt ends it", cmd.ProcessState)
	}

	endless := filepath.Join(t.TempDir(), "audit")
	if err := syscall.Mkfifo(endless, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd, _ = console{}.program(t, "audit", endless)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(realtime.Hang, func() { cmd.Process.Kill() }).Stop()
	file, err := os.OpenFile(endless, os.O_WRONLY, 0) // waits until it is being read
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd.Process.Signal(syscall.SIGINT)
	cmd.Wait()
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGINT {
		t.Errorf("while it reads: %v, want that the interrupt ends it", cmd.ProcessState)
	}
}
