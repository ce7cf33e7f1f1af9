package clientsuite

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// driver is a running driver or recipe. A recipe's output and exit code are translated into the driver protocol.
type driver struct {
	t      *testing.T
	recipe bool
	cmd    *exec.Cmd
	exited atomic.Bool
	input  io.WriteCloser
	lines  chan string     // closed after the exit
	log    strings.Builder // its standard error; to be read after the exit
}

func startDriver(t *testing.T, cmd *exec.Cmd, recipe bool) *driver {
	d := &driver{t: t, recipe: recipe, cmd: cmd, lines: make(chan string)}
	cmd.Stderr = io.MultiWriter(t.Output(), &d.log)
	cmd.SysProcAttr = daemon.DieWithUs()
	output, err := cmd.StdoutPipe()
	must(t, err)
	d.input, err = cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	go d.read(output) // ends with the process
	t.Cleanup(d.kill)
	return d
}

func (d *driver) read(output io.Reader) {
	defer close(d.lines)
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, 1<<20) // for the letters of a large map
	for lines.Scan() {
		token, held := strings.CutPrefix(lines.Text(), "held with token ")
		switch {
		case !d.recipe:
			d.lines <- lines.Text()
		case held:
			d.lines <- "held " + token
		}
	}
	err := d.cmd.Wait()
	d.exited.Store(true)
	switch {
	case err != nil:
		d.lines <- "done error " + err.Error()
	case d.recipe:
		d.lines <- "done ok"
	default:
		d.lines <- "exit 0"
	}
}

// kill ends the process group, which includes a shell's children.
func (d *driver) kill() {
	if !d.exited.Load() {
		syscall.Kill(-d.cmd.Process.Pid, syscall.SIGKILL)
	}
	for range d.lines {
	}
}

func (d *driver) send(command string) {
	d.t.Helper()
	if !d.recipe {
		_, err := fmt.Fprintln(d.input, command)
		must(d.t, err)
	}
}

func (d *driver) next(want string) string {
	d.t.Helper()
	select {
	case line := <-d.lines:
		return line
	case <-time.After(patience):
		d.t.Fatalf("the driver did not print %s within %v", want, patience)
		return ""
	}
}

// expect reads a line that starts with the given word, and returns the other words.
func (d *driver) expect(word string) []string {
	d.t.Helper()
	line := d.next(word)
	words := strings.Fields(line)
	if len(words) < 2 || words[0] != word {
		d.t.Fatalf("the driver printed %q, want %s", line, word)
	}
	return words[1:]
}

// done expects one of the outcomes. A recipe tells only success from failure.
func (d *driver) done(outcomes ...string) {
	d.t.Helper()
	got := d.expect("done")
	failedAsExpected := d.recipe && got[0] == "error" && !slices.Contains(outcomes, "ok")
	if !slices.Contains(outcomes, got[0]) && !failedAsExpected {
		d.t.Fatalf("the outcome is %q, want one of %q", strings.Join(got, " "), outcomes)
	}
}

// finish expects the block to start, lets it return, and expects one of the outcomes.
func (d *driver) finish(outcomes ...string) {
	d.t.Helper()
	d.expect("held")
	d.send("return")
	d.done(outcomes...)
}

// completes lets a hold's block return, and reports false if the hold times out instead.
func (d *driver) completes() bool {
	d.t.Helper()
	line := d.next("the block or a timeout")
	if strings.HasPrefix(line, "done timeout") {
		return false
	}
	if !strings.HasPrefix(line, "held") {
		d.t.Fatalf("the driver printed %q, want the block or a timeout", line)
	}
	d.send("return")
	d.done("ok")
	return true
}

// do sends a command, and expects an outcome and some of its fields, as in "ok token=7".
func (d *driver) do(command, want string) {
	d.t.Helper()
	d.send(command)
	got, wanted := d.expect("done"), strings.Fields(want)
	missing := func(field string) bool { return !slices.Contains(got, field) }
	if got[0] != wanted[0] || slices.ContainsFunc(wanted, missing) {
		d.t.Fatalf("%s: got %q, want %q", command, strings.Join(got, " "), want)
	}
}
