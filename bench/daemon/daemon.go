// Package daemon runs servers as processes of their own on free loopback ports, and reads from outside what they use:
// metrics, heap, descriptors, memory. It decides when a process counts as ready, idle and stopped, and ends none that it has
// not started; it refuses to know what the server does. A Process may be used by several goroutines.
package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/frames"
)

// Packages of the programs, for Build.
const (
	Product = "github.com/ticketing-go/ticketing/cmd/ticketingd"
	CLI     = "github.com/ticketing-go/ticketing/cmd/ticketing"
	Ceiling = "github.com/ticketing-go/ticketing/bench/cmd/ceiling"
)

const (
	startTimeout = 20 * time.Second
	stopTimeout  = 10 * time.Second // a daemon stops within 5 s (PROTOCOL.md section 7), if the machine lets it
	logBytes     = 32 << 10         // what is kept of the end of standard error
)

// Errors of a process.
var (
	ErrNotReady = errors.New("daemon: not ready in time")
	ErrExited   = errors.New("daemon: ended by itself")
	ErrKilled   = errors.New("daemon: did not stop in time and was killed")
)

// Options of a start.
type Options struct {
	Bin       string
	Prefix    []string // the command that Bin is started with, as `ip netns exec NAME`; nil: none
	Args      []string
	Env       []string  // settings, NAME=value; besides them PATH, HOME and TMPDIR are passed on
	Token     string    // client token; empty: none
	HTTP      bool      // StartProduct sets HTTP_BIND
	OpenFiles int       // limit of file descriptors, hard and soft; 0: as it is
	Log       io.Writer // where standard output and error go; nil: their end is kept for Process.Log
}

// Process is a server that was started.
type Process struct {
	Addr  string // client listener, 127.0.0.1:port; empty after Start
	Admin string // admin listener; empty: none
	HTTP  string // listener of the HTTP API; empty without Options.HTTP
	Token string
	PID   int

	cmd    *exec.Cmd
	log    *tail
	told   atomic.Bool   // to end
	exited chan struct{} // closed when the process has ended
}

// Build compiles a package of this module into the folder dir and returns the path of the program, which is named after the
// package and the build tags.
func Build(ctx context.Context, pkg, dir string, tags ...string) (string, error) {
	bin := dir + "/" + strings.Join(append([]string{path.Base(pkg)}, tags...), "-")
	if prebuilt := os.Getenv("TICKETING_PREBUILT"); prebuilt != "" {
		// go build keeps a program that is up to date, which saves the linking, and replaces any other.
		_ = os.Link(prebuilt+"/"+path.Base(bin), bin)
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-tags", strings.Join(tags, ","), "-o", bin, pkg).CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build %s: %w\n%s", pkg, err, out)
	}
	return bin, nil
}

// StartProduct starts ticketingd and returns when it has greeted a connection and answered on its admin page.
func StartProduct(o Options) (*Process, error) {
	ports, err := FreePorts(1)
	if err != nil {
		return nil, err
	}
	addr, admin := Loopback(ports[0].Client), Loopback(ports[0].Admin)
	if o.Token != "" {
		o.Env = append([]string{"CLIENT_TOKENS=" + o.Token}, o.Env...)
	}
	o.Env = append([]string{"BIND=" + addr, "ADMIN_BIND=" + admin}, o.Env...)
	api := ""
	if o.HTTP {
		api = Loopback(ports[0].HTTP())
		o.Env = append([]string{"HTTP_BIND=" + api}, o.Env...)
	}
	p, err := startReady(o, addr, admin)
	if err == nil {
		p.HTTP = api
	}
	return p, err
}

// StartCeiling starts the reference server and returns when it has greeted a connection.
func StartCeiling(o Options) (*Process, error) {
	ports, err := FreePorts(1)
	if err != nil {
		return nil, err
	}
	addr := Loopback(ports[0].Client)
	o.Env = append([]string{"CLIENT_TOKENS=" + o.Token}, o.Env...)
	o.Args = append([]string{"-bind", addr}, o.Args...)
	return startReady(o, addr, "")
}

// Loops is how many event loops a product runs, by its admin pages.
func Loops(admin string) (int, error) {
	resp, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + admin + "/status")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var status struct {
		Busy struct {
			Loops []float64 `json:"event_loops"`
		} `json:"busy_share_since_start"`
	}
	err = json.NewDecoder(resp.Body).Decode(&status)
	return len(status.Busy.Loops), err
}

// Start starts a program and does not wait until it is ready.
func Start(o Options) (*Process, error) {
	line := append(append(o.Prefix[:len(o.Prefix):len(o.Prefix)], o.Bin), o.Args...)
	if o.OpenFiles > 0 {
		// Only a shell can lower the limit of the child alone. It replaces itself: the process id stays.
		line = append([]string{"/bin/sh", "-c", "ulimit -n " + strconv.Itoa(o.OpenFiles) + ` && exec "$0" "$@"`}, line...)
	}
	p := &Process{Token: o.Token, cmd: exec.Command(line[0], line[1:]...), exited: make(chan struct{})}
	for _, name := range []string{"PATH", "HOME", "TMPDIR"} {
		if v, ok := os.LookupEnv(name); ok {
			p.cmd.Env = append(p.cmd.Env, name+"="+v)
		}
	}
	p.cmd.Env = append(p.cmd.Env, o.Env...)
	if o.Log == nil {
		p.log = new(tail)
		o.Log = p.log
	}
	p.cmd.Stdout, p.cmd.Stderr = o.Log, o.Log
	p.cmd.SysProcAttr = DieWithUs()
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	p.PID = p.cmd.Process.Pid
	go func() { // ends with the process
		p.cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

func startReady(o Options, addr, admin string) (*Process, error) {
	p, err := Start(o)
	if err != nil {
		return nil, err
	}
	p.Addr, p.Admin = addr, admin
	if err := p.awaitReady(); err != nil {
		p.Kill()
		return nil, fmt.Errorf("%w\n%s", err, p.Log())
	}
	return p, nil
}

// awaitReady waits until the process greets clients and its admin page, if any, answers.
func (p *Process) awaitReady() error {
	greeted := false
	for deadline := time.Now().Add(startTimeout); time.Now().Before(deadline); {
		greeted = greeted || p.greets()
		if greeted {
			if p.Admin == "" {
				return nil
			}
			if _, err := p.Metrics(); err == nil {
				return nil
			}
		}
		select {
		case <-p.exited:
			return p.EndedByItself()
		case <-time.After(20 * time.Millisecond):
		}
	}
	return ErrNotReady
}

func (p *Process) greets() bool {
	c, err := frames.Dial(p.Addr, "", time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Answer(nil, nil, time.Second)
	return err == nil
}

// Exited is closed when the process has ended, for whatever reason.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Alive says whether the process still runs.
func (p *Process) Alive() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// EndedByItself says that the process has ended though nobody told it to, and how. One that ends with an error may have been
// told when it was on its way out: that is by itself too.
func (p *Process) EndedByItself() error {
	if p.Alive() {
		return nil
	}
	how := p.cmd.ProcessState
	if p.told.Load() && (how.Success() || how.ExitCode() < 0) { // below 0: by a signal
		return nil
	}
	return fmt.Errorf("%w: %v", ErrExited, p.cmd.ProcessState)
}

// Log is the end of what the process has written to its standard streams, where Options.Log was nil.
func (p *Process) Log() string {
	if p.log == nil {
		return ""
	}
	return p.log.String()
}

// Signal sends a signal. Where the process has ended by itself, that is the error, and Alive is false on return.
func (p *Process) Signal(s os.Signal) error {
	err := p.cmd.Process.Signal(s)
	if errors.Is(err, os.ErrProcessDone) { // known before it has been waited for
		<-p.exited
		return errors.Join(err, p.EndedByItself())
	}
	if err == nil && (s == syscall.SIGKILL || s == syscall.SIGTERM) {
		p.told.Store(true)
	}
	return err
}

// Kill kills the process, if it runs, and waits for its end.
func (p *Process) Kill() {
	_ = p.Signal(syscall.SIGKILL) // it may have ended
	<-p.exited
}

// Stop asks the process to stop and waits for it. It is an error if it had ended before
// (os.ErrProcessDone), exits with another code than 0, or must be killed.
func (p *Process) Stop() error {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-p.exited:
	case <-time.After(stopTimeout):
		p.Kill()
		return fmt.Errorf("%w: %v after SIGTERM", ErrKilled, stopTimeout)
	}
	if !p.cmd.ProcessState.Success() {
		return fmt.Errorf("daemon: %v after SIGTERM", p.cmd.ProcessState)
	}
	return nil
}

// tail keeps the end of what is written to it.
type tail struct {
	mu  sync.Mutex
	buf []byte
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = append(t.buf, b...)
	if over := len(t.buf) - logBytes; over > 0 {
		t.buf = bytes.Clone(t.buf[over:])
	}
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.buf)
}
