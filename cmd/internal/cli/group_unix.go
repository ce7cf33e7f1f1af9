//go:build unix

package cli

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// passedOn are the signals that a command gets too when ticketing lock gets them.
var passedOn = heeded(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH)

// apart keeps a process out of reach of the terminal's signals.
var apart = &syscall.SysProcAttr{Setsid: true}

// clearLimit bounds how long a group is waited for that was killed: processes that nobody collects stay in it.
const clearLimit = 2 * time.Second

// isTerminal says whether somebody may be looking at what is written.
func isTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	return err == nil
}

// unread says whether out is a pipe that nobody will read from any more.
func unread(out *os.File) bool {
	end := []unix.PollFd{{Fd: int32(out.Fd()), Events: unix.POLLOUT}} // without events, macOS reports nothing
	n, err := unix.Poll(end, 0)
	return err == nil && n > 0 && end[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}

// group is the process group of a command, and with it what has left the group but carries its mark in the environment.
type group struct {
	id      int // 0: there is none
	mark    string
	tty     *os.File            // where the command may ask for the foreground; nil: nowhere
	stops   chan syscall.Signal // that have stopped the command; without room, because somebody receives until it has ended
	stopped syscall.Signal      // the last of them; 0: the command was continued since

	lent        bool // the command was given the terminal
	interrupted bool // SIGINT has ended the command
	passed      bool // and this program has sent it
}

// startGroup starts cmd in a process group of its own. It is in front from the start, as programs want it that show how far they are, if it
// reads from and writes to the terminal, and this program is in front. Where its output goes elsewhere a pager may need the terminal.
func startGroup(cmd *exec.Cmd, mark string) (*group, error) {
	g := &group{mark: mark, stops: make(chan syscall.Signal)}
	if in, ok := cmd.Stdin.(*os.File); ok && isTerminal(in) {
		g.tty = in
	} else if tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0); err == nil {
		g.tty = tty
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	inFront := g.tty != nil && cmd.Stdin == g.tty && isTerminal(cmd.Stdout) && g.front() == unix.Getpgrp()
	if inFront {
		cmd.SysProcAttr.Foreground, cmd.SysProcAttr.Ctty = true, int(g.tty.Fd())
	}
	if err := cmd.Start(); err != nil {
		if inFront {
			g.bring(unix.Getpgrp())
		}
		return nil, err
	}
	g.id, g.lent = cmd.Process.Pid, inFront
	return g, nil
}

// wait returns the exit code of the command when that has ended, and tells of its stops before.
func (g *group) wait(cmd *exec.Cmd) (code int, err error) {
	defer cmd.Wait() // for what the command has written to pipes; the process is gone then
	for {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(g.id, &status, syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return 0, err
		case status.Exited():
			return status.ExitStatus(), nil
		case status.Signaled():
			g.interrupted = status.Signal() == syscall.SIGINT
			return exitSignal + int(status.Signal()), nil
		case status.Stopped():
			g.stops <- status.StopSignal()
		}
	}
}

// resume continues a stopped command: its lease runs on, and others wait. One that has asked for the terminal gets it from this
// program's group; while another group has it, as a shell does until fg, the command stays stopped.
func (g *group) resume() {
	if g.stopped == 0 || g.tty == nil {
		return
	}
	if g.stopped == syscall.SIGTTIN || g.stopped == syscall.SIGTTOU {
		switch g.front() {
		case 0, g.id: // a terminal that is gone stops nobody any more
		case unix.Getpgrp():
			if g.bring(g.id) != nil {
				return
			}
			g.lent = true
		default:
			if g.lockInFront() { // which gives the terminal to this program's group if that asks
				syscall.Kill(0, syscall.SIGTTOU)
			}
			return
		}
	}
	g.signal(syscall.SIGCONT)
}

// front is the group in the foreground; 0: nobody can know.
func (g *group) front() int {
	id, err := unix.IoctlGetInt(int(g.tty.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return 0
	}
	return id
}

// lockInFront says whether a ticketing lock around this one is in the foreground.
func (g *group) lockInFront() bool {
	front := strconv.Itoa(g.front())
	return slices.ContainsFunc(strings.Fields(os.Getenv(markName)), func(mark string) bool { return strings.HasSuffix(mark, "/"+front) })
}

// yield is for SIGTTIN: a neighbour in this program's own group asks at the terminal, a pager say. It gets it from the command; while
// another group has it, both wait for fg.
func (g *group) yield() {
	own, front := unix.Getpgrp(), g.front()
	g.lent = false
	if front == 0 || front == own || front == g.id && g.bring(own) == nil {
		syscall.Kill(0, syscall.SIGCONT)
		return
	}
	syscall.Kill(unix.Getpid(), syscall.SIGSTOP)
}

// signal sends s to the process group alone: timeout and shells pass it on to the groups that they have made.
func (g *group) signal(s syscall.Signal) {
	g.stopped, g.passed = 0, g.passed || s == syscall.SIGINT
	send(-g.id, s)
}

// send has s arrive at once where it is stopped, too.
func send(to int, s syscall.Signal) error {
	err := syscall.Kill(to, s)
	syscall.Kill(to, syscall.SIGCONT)
	return err
}

// end sends s to all that is left of the command, and says whether there was anybody.
func (g *group) end(s syscall.Signal) bool {
	found := g.id != 0 && !errors.Is(send(-g.id, s), syscall.ESRCH)
	for _, pid := range marked(g.mark) {
		if at, err := syscall.Getpgid(pid); err == nil && at != g.id {
			found = true
			send(pid, s)
		}
	}
	return found
}

// kill leaves nobody: it looks again, for who was born meanwhile.
func (g *group) kill() {
	for began := time.Now(); g.end(syscall.SIGKILL) && time.Since(began) < clearLimit; {
		time.Sleep(5 * time.Millisecond)
	}
}

// clear ends what a command has left running, and takes the terminal back from it and its jobs, unless the shell has done so. An interrupt
// from the terminal has reached the command alone, if that was in front; now this program's group gets it too, with the shell script that
// it may belong to.
func (g *group) clear() {
	typed := g.lent && g.interrupted && !g.passed && g.front() == g.id
	began := time.Now()
	for s := syscall.SIGTERM; g.end(s) && time.Since(began) < clearLimit; {
		time.Sleep(5 * time.Millisecond)
		collect(g.id)
		if s = 0; time.Since(began) > clearLimit/2 {
			s = syscall.SIGKILL
		}
	}
	if !g.lent {
		return
	}
	front := g.front()
	collect(front)
	if front == g.id || front != 0 && front != unix.Getpgrp() && vanishes(front) {
		g.bring(unix.Getpgrp())
	}
	if typed {
		syscall.Kill(0, syscall.SIGINT)
	}
}

// vanishLimit is how long a killed job may take to exit. Meanwhile its mark is unreadable, but its process group still exists.
const vanishLimit = 300 * time.Millisecond

// vanishes reports whether a process group is gone within vanishLimit.
func vanishes(id int) bool {
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		collect(id)
		if gone := errors.Is(syscall.Kill(-id, 0), syscall.ESRCH); gone || time.Since(began) > vanishLimit {
			return gone
		}
	}
}
