package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// pipedGateTimeout only catches a hang.
const pipedGateTimeout = 2 * time.Minute

// fullPipe returns a pipe that has no room for another byte.
func fullPipe(t *testing.T) (reader, writer *os.File) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(reader.Close(), writer.Close()) })
	fd := int(writer.Fd())
	err = syscall.SetNonblock(fd, true)
	for err == nil || errors.Is(err, syscall.EINTR) {
		_, err = syscall.Write(fd, []byte{'\n'})
	}
	if !errors.Is(err, syscall.EAGAIN) || syscall.SetNonblock(fd, false) != nil {
		t.Fatal(err)
	}
	return reader, writer
}

func closedPipe(t *testing.T) (reader, writer *os.File) {
	reader, writer = fullPipe(t)
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	return reader, writer
}

// pipedGate is a gate with its own server, in front of a shop that fails every request below /open/crash.
type pipedGate struct {
	*exec.Cmd
	t           *testing.T
	room, admin string
}

func newPipedGate(t *testing.T, flags string) *pipedGate {
	shop := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/open/crash") {
			panic(http.ErrAbortHandler)
		}
	}))
	t.Cleanup(shop.Close)
	ports, err := daemon.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	g := &pipedGate{t: t, room: daemon.Loopback(ports[0].Client), admin: daemon.Loopback(ports[0].Admin)}
	args := fmt.Sprintf("gate --shop %s --ticketingd %s --listen %s --admin %s --metrics 127.0.0.1:0 --rate 5/s --open /open %s",
		shop.URL, productPath(t), g.room, g.admin, flags)
	ctx, cancel := context.WithTimeout(t.Context(), pipedGateTimeout)
	t.Cleanup(cancel)
	g.Cmd = exec.CommandContext(ctx, os.Args[0], strings.Fields(args)...)
	g.Env = []string{asProgram + "=1", exitPromptly, "HOME=" + t.TempDir()}
	return g
}

func (g *pipedGate) start() {
	if err := g.Start(); err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { _ = g.Wait() }) // the test's context has killed it
}

// status returns 0 if there is no response. Each request has a token that the server rejects.
func (g *pipedGate) status(method, url string) int {
	request, err := http.NewRequestWithContext(g.t.Context(), method, "http://"+url, nil)
	if err != nil {
		g.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer not-the-admin-token")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	_ = response.Body.Close()
	return response.StatusCode
}

func (g *pipedGate) await(url string) {
	g.t.Helper()
	eventually(g.t, url+" responds", time.Minute, func() bool { return g.status(http.MethodGet, url) == http.StatusOK })
}

// failRequest makes the gate log an error.
func (g *pipedGate) failRequest() {
	g.t.Helper()
	if status := g.status(http.MethodGet, g.room+"/open/crash"); status != http.StatusBadGateway {
		g.t.Fatalf("a request that the shop fails gets %d", status)
	}
}

// crashServer makes the server log a warning, kills it, and waits for its successor.
func (g *pipedGate) crashServer() {
	g.t.Helper()
	if status := g.status(http.MethodPost, g.admin+"/semaphores/door/pause"); status != http.StatusUnauthorized {
		g.t.Fatalf("a wrong token gets %d", status)
	}
	server := gateProcess{&daemon.Process{PID: g.Process.Pid}, g.t}.serverPID()
	if err := syscall.Kill(server, syscall.SIGKILL); err != nil {
		g.t.Fatal(err)
	}
	eventually(g.t, "the gate has noticed the crash", time.Minute, func() bool { return syscall.Kill(server, 0) != nil })
	g.await(g.admin + "/readyz")
}

func (g *pipedGate) stop() {
	g.t.Helper()
	if err := errors.Join(g.Process.Signal(syscall.SIGTERM), g.Wait()); err != nil {
		g.t.Fatalf("the gate's stop: %v", err)
	}
}

func TestGateOutlivesTheReaderOfItsOutput(t *testing.T) {
	slow.TestOrRace(t)
	needLinux(t)
	for state, pipe := range map[string]func(*testing.T) (_, _ *os.File){"closed": closedPipe, "full": fullPipe} {
		for _, streams := range []string{"stdout", "stderr", "stdout and stderr", "stdout and stderr of a worker"} {
			t.Run(state+" "+streams, func(t *testing.T) {
				t.Parallel()
				hasWorker := strings.Contains(streams, "worker")
				g := newPipedGate(t, fmt.Sprint("--handover=", hasWorker))
				_, writer := pipe(t)
				if strings.Contains(streams, "stdout") {
					g.Stdout = writer
				}
				if strings.Contains(streams, "stderr") {
					g.Stderr = writer
				}
				g.start()
				g.await(g.room + "/open")
				g.failRequest()
				if err := g.Process.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				if !hasWorker {
					g.crashServer()
				}
				g.await(g.room + "/open")
				g.stop()
			})
		}
	}
}

func TestGateCatchesUpWithAReaderThatReturns(t *testing.T) {
	slow.TestOrRace(t)
	t.Parallel()
	g := newPipedGate(t, "")
	reader, writer := fullPipe(t)
	g.Stdout, g.Stderr = writer, writer
	g.start()
	g.await(g.room + "/open")
	g.failRequest()

	if err := reader.SetReadDeadline(time.Now().Add(pipedGateTimeout)); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(reader)
	for _, want := range []string{"token file  ", "room  ", "level="} {
		for !strings.Contains(lines.Text(), want) {
			if !lines.Scan() {
				t.Fatalf("no line with %q: %v", want, lines.Err())
			}
		}
	}
	g.stop()
}

// failingGate starts a gate that fails on its port, and writes to a pipe.
func failingGate(t *testing.T, writer *os.File) *pipedGate {
	g := newPipedGate(t, "")
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", g.room)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = taken.Close() })
	g.Stdout, g.Stderr = writer, writer
	g.start()
	return g
}

func TestGateThatFailsKeepsItsExitCodeAndLastLine(t *testing.T) {
	slow.Test(t)
	wantFailure := func(g *pipedGate) {
		if err := g.Wait(); g.ProcessState.ExitCode() != exitBad {
			g.t.Errorf("the gate ends with %v", err)
		}
	}
	for state, pipe := range map[string]func(*testing.T) (_, _ *os.File){"closed": closedPipe, "full": fullPipe} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			_, writer := pipe(t)
			wantFailure(failingGate(t, writer))
		})
	}
	t.Run("read", func(t *testing.T) {
		t.Parallel()
		reader, writer := fullPipe(t)
		g := failingGate(t, writer)
		_ = writer.Close() // the gate has its own descriptor
		printed, err := io.ReadAll(reader)
		wantFailure(g)
		text := strings.TrimSpace(string(printed))
		last := text[strings.LastIndex(text, "\n")+1:]
		if err != nil || !strings.HasPrefix(last, "ticketing: ") || strings.Count(text, "address already in use") != 1 {
			t.Errorf("the gate has printed %q: %v", text, err)
		}
	})
}

// This is the short form of the tests above, without a process.
func TestQueuedOutputDoesNotWaitForItsReader(t *testing.T) {
	t.Parallel()
	reader, writer := fullPipe(t)
	if err := reader.SetReadDeadline(time.Now().Add(pipedGateTimeout)); err != nil {
		t.Fatal(err)
	}
	err := (&World{Out: writer, Errs: writer}).withQueuedOutput(func(queued *World) error {
		queued.warnf("nobody reads this yet")
		queued.printAddress("room", "nor this")
		lines := bufio.NewScanner(reader)
		for _, want := range []string{"nobody reads this yet", "nor this"} {
			for !strings.Contains(lines.Text(), want) {
				if !lines.Scan() {
					return fmt.Errorf("no line with %q: %w", want, lines.Err())
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
