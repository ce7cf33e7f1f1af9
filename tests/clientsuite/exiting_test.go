//go:build exits

package clientsuite

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	// quietTime makes the Ruby client drop an idle connection, so that the release needs a new one.
	quietTime = 2500 * time.Millisecond
	// recoveryTime outlasts the part of a release that an exception waits for.
	recoveryTime = time.Second
)

// exiting is a running program of TestExits.
//
// The program prints "inside KEY" and "left KEY" as the first and last step under each key, and "working" once it has them all. The input
// "leave" ends its work, and it prints "failed" when a failing hold has returned. The end of its input ends the program.
type exiting struct {
	*stage
	exit
	program exitingProgram
	cmd     *exec.Cmd
	input   io.WriteCloser
	output  string // a file, so that whatever the program has printed can be read at once
	exited  chan struct{}
	tlsHang atomic.Bool
}

func startExiting(s *stage, p exitingProgram, e exit) *exiting {
	defer s.started()
	x := &exiting{stage: s, exit: e, program: p, output: filepath.Join(s.t.TempDir(), "output"), exited: make(chan struct{})}
	output, err := os.Create(x.output)
	must(s.t, err)
	defer output.Close()
	x.cmd = shell("exec "+p.run, s.build)
	x.cmd.Env = append(x.cmd.Env, x.environment()...)
	x.cmd.Stdout, x.cmd.Stderr = output, s.t.Output()
	x.cmd.SysProcAttr = daemon.DieWithUs()
	x.input, err = x.cmd.StdinPipe()
	must(s.t, err)
	must(s.t, x.cmd.Start())
	go func() { // ends with the process
		x.cmd.Wait()
		close(x.exited)
	}()
	s.t.Cleanup(func() {
		x.cmd.Process.Kill()
		<-x.exited
	})
	x.awaitOutput("working")
	return x
}

func (x *exiting) environment() []string {
	holder, clientCount := "other", "1"
	if x.onMain {
		holder = "main"
	}
	if x.several {
		clientCount = "3"
	}
	depth := clientCount
	if x.several && x.server == frozen {
		depth = strconv.Itoa(deepNesting)
	}
	settings := []string{
		"WORK=" + string(x.work), "HOLDER=" + holder, "CLIENTS=" + clientCount, fmt.Sprint("SLOW_SECONDS=", slowTime.Seconds()),
		"DEPTH=" + depth, "LOCK_ADDRESS=" + x.node.Addr, "TICKETING_CLIENT_TOKEN=" + x.token,
	}
	if !x.tls {
		return append(settings, "TICKETING_URL="+x.url)
	}
	front := x.startTLS()
	caFile := filepath.Join(x.t.TempDir(), "ca.pem")
	must(x.t, os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}), 0o600))
	return append(settings, "TICKETING_URL="+front.URL, "CA_FILE="+caFile)
}

// startTLS starts a server that terminates TLS in front of the proxy.
func (x *exiting) startTLS() *httptest.Server {
	target, err := url.Parse(x.url)
	must(x.t, err)
	front := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(target))
	front.TLS = &tls.Config{}
	front.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if x.tlsHang.Load() {
			<-x.exited
			return nil, errors.New("frozen")
		}
		return nil, nil
	}
	front.StartTLS()
	x.t.Cleanup(front.Close)
	return front
}

// play ends the program, checks its keys, and returns by how much the client delayed the exit.
func (x *exiting) play() time.Duration {
	x.prepare()
	began := time.Now()
	if x.sigterm {
		must(x.t, x.cmd.Process.Signal(syscall.SIGTERM))
	} else {
		must(x.t, x.input.Close())
	}
	if x.server == recovering {
		linger(x.t.Context(), recoveryTime)
		x.restoreServer()
	}
	x.awaitExit()
	delay := time.Since(began)
	if x.work == lengthy {
		delay -= slowTime
	}
	x.restoreServer()
	x.checkKeys()
	x.node.Kill()
	return delay
}

func (x *exiting) prepare() {
	if x.work == idle {
		linger(x.t.Context(), quietTime)
	}
	switch {
	case x.server == healthy:
		return
	case x.server == frozen || x.program.lockPort:
		x.tlsHang.Store(true)
		x.onUpgrade(silence)
		must(x.t, syscall.Kill(x.node.PID, syscall.SIGSTOP))
	default:
		unavailable := page(http.StatusServiceUnavailable, "<html>Service Unavailable</html>")
		x.always(anyKind, unavailable)
		x.onUpgrade(unavailable)
	}
	switch x.work {
	case busy:
		linger(x.t.Context(), quietTime) // for calls to fail
	case ending:
		x.leave("left")
	case failing:
		x.leave("failed")
	case idle, lengthy, closed:
	}
}

func (x *exiting) leave(outcome string) {
	_, err := io.WriteString(x.input, "leave\n")
	must(x.t, err)
	x.awaitOutput(outcome)
}

func (x *exiting) restoreServer() {
	x.heal()
	must(x.t, syscall.Kill(x.node.PID, syscall.SIGCONT))
}

func (x *exiting) awaitExit() {
	x.await("the exit", func() bool {
		if x.work == lengthy && x.server == healthy {
			x.checkKeysInUse()
		}
		select {
		case <-x.exited:
			return true
		default:
			return false
		}
	})
	status := x.cmd.ProcessState.Sys().(syscall.WaitStatus)
	terminated := status.Signal() == syscall.SIGTERM || status.ExitStatus() == 128+int(syscall.SIGTERM)
	if status.ExitStatus() != 0 && !terminated {
		x.t.Errorf("the program ended with %v", x.cmd.ProcessState)
	}
}

// checkKeysInUse reads the output after the state, so a key that was in use then was also in use when it was free.
func (x *exiting) checkKeysInUse() {
	for key := range x.keysInUse() {
		if x.state(key) == reservation.KeyFree && x.keysInUse()[key] {
			x.t.Fatalf("%s was released under its code", key)
		}
	}
}

func (x *exiting) checkKeys() {
	if x.work == closed {
		for key := range x.keysInUse() {
			x.expectFree(key)
		}
		return
	}
	x.checkKeysInUse()
	answers := x.server == healthy || x.server == recovering
	// Otherwise a thread runs until the process is gone, and may just have taken its key again, or be about to release it.
	stops := x.work != busy || x.program.unwinds
	for key, inUse := range x.keysInUse() {
		switch {
		case inUse && (x.work == lengthy || x.program.unwinds):
			x.t.Errorf("the code under %s was cut off", key)
		case !inUse && answers && stops:
			x.expectFree(key)
		}
	}
}

func (x *exiting) expectFree(key string) {
	if state := x.state(key); state != reservation.KeyFree {
		x.t.Errorf("%s is %s after the exit", key, state)
	}
}

// keysInUse maps each key that the program has had to whether its code was still under it.
func (x *exiting) keysInUse() map[string]bool {
	keys := map[string]bool{}
	for line := range strings.Lines(x.printed()) {
		if step, key, _ := strings.Cut(strings.TrimSpace(line), " "); step == "inside" || step == "left" {
			keys[key] = step == "inside"
		}
	}
	return keys
}

func (x *exiting) printed() string {
	text, err := os.ReadFile(x.output)
	must(x.t, err)
	return string(text)
}

func (x *exiting) awaitOutput(word string) {
	x.await("the output "+word, func() bool { return strings.Contains("\n"+x.printed(), "\n"+word) })
}
