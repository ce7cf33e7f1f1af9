package cli

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// terminal is a pseudo-terminal from its user's side.
type terminal struct {
	*testing.T
	user *os.File
	pid  int    // of who was started there
	seen string // and not expected yet
}

// onTerminal starts cmd as a shell starts what is typed into it.
func onTerminal(t *testing.T, cmd *exec.Cmd) *terminal {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Skip("no terminal to be had: ", err)
	}
	user := os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { user.Close() })
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	side, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer side.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = side, side, side
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if err := user.SetDeadline(time.Now().Add(realtime.Hang)); err != nil {
		t.Fatal(err)
	}
	return &terminal{T: t, user: user, pid: cmd.Process.Pid}
}

func (t *terminal) types(text string) {
	t.Helper()
	if _, err := t.user.WriteString(text); err != nil {
		t.Fatal(err)
	}
}

// expect reads on until text was written, and returns what came before it.
func (t *terminal) expect(text string) (before string) {
	t.Helper()
	for buf := make([]byte, 1024); !strings.Contains(t.seen, text); {
		n, err := t.user.Read(buf)
		if t.seen += string(buf[:n]); err != nil {
			t.Fatalf("%v after %q, want %q", err, t.seen, text)
		}
	}
	before, t.seen, _ = strings.Cut(t.seen, text)
	return before
}

// At a terminal the user sees the queue, and the command has the terminal: it reads, Ctrl-Z does not keep it from its work while
// its lease runs on, and Ctrl-C ends it.
func TestTerminal(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := faulty.Serve(l, secret, func(faulty.Event) {})
	t.Cleanup(s.Close)
	do := func(lines ...string) {
		for _, line := range lines {
			if err := s.Do(line); err != nil {
				t.Fatal(err)
			}
		}
	}
	do("hello", "on join always: queued ahead=3; hold")
	cmd, _ := console{"TICKETING_ADDR": s.Addr(), "TICKETING_CLIENT_TOKEN": secret}.program(t, "lock", "k", "--", "sh", "-c", `
		while read name value; do test "$name" != SigIgn: || echo "ignored: $value."; done < /proc/$$/status
		read a; echo "first $a."; read b; echo "second $b."; read c`)
	user := onTerminal(t, cmd)
	defer cmd.Wait()
	defer cmd.Process.Kill()
	user.expect("waiting: 3 ahead of you")
	do("forget")
	for s.Do("answer granted") != nil { // the place is told before the request is on hold
		<-time.After(time.Millisecond)
	}
	user.expect("ignored: ")
	if mask, err := strconv.ParseUint(user.expect("."), 16, 64); err != nil || mask>>(syscall.SIGTTOU-1)&1 != 0 {
		t.Errorf("the command ignores signals %#x (%v), want SIGTTOU not among them", mask, err)
	}
	user.types("one\n")
	user.expect("first one.")
	user.types("\x1a")
	user.types("two\n")
	user.expect("second two.")
	user.types("\x03")
	cmd.Wait()
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGINT {
		t.Errorf("after Ctrl-C: %v, want that the interrupt ends it", cmd.ProcessState)
	}
}

// Who waits for a server that is not there is told so before the wait is over.
func TestTerminalWithoutAServer(t *testing.T) {
	cmd, _ := server(t, "on connect always: cut").program(t, "lock", "k", "--wait", "60", "--", "true")
	user := onTerminal(t, cmd)
	defer cmd.Wait()
	defer cmd.Process.Kill()
	user.expect("no server can be reached yet")
	user.types("\x03")
	user.expect("canceled")
}

// inShell has a shell on a terminal run script, in which "$0" "$@" takes a key and runs command.
func inShell(t *testing.T, script string, command ...string) *terminal {
	t.Helper()
	return inShellWith(t, server(t, ""), script, command...)
}

func inShellWith(t *testing.T, c console, script string, command ...string) *terminal {
	t.Helper()
	cmd, _ := c.program(t, append([]string{"lock", "k", "--"}, command...)...)
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", script}, cmd.Args...)
	user := onTerminal(t, cmd)
	t.Cleanup(func() {
		user.user.Close() // which ends who still reads from it
		cmd.Process.Kill()
		cmd.Wait()
	})
	return user
}

// Programs show how far they are only if they are in front.
func TestTerminalFromTheStart(t *testing.T) {
	user := inShell(t, `"$0" "$@"`, "sh", "-c", `read _ _ _ _ own _ _ front _ </proc/$$/stat; echo "group $own, front $front."`)
	user.expect("group ")
	if own, front, _ := strings.Cut(user.expect("."), ", front "); own != front {
		t.Errorf("the command is in group %s, and in front is %s", own, front)
	}
}

// A command whose input is no terminal gets the terminal when it asks there, for a password say, and then the shell has it again.
func TestTerminalForACommandThatAsks(t *testing.T) {
	user := inShell(t, `echo data | "$0" "$@"; read b; echo "then $b."`, "sh", "-c", `read data; read a </dev/tty; echo "$data and $a."`)
	user.types("one\n")
	user.expect("data and one.")
	user.types("two\n")
	user.expect("then two.")
}

// expectStop reads on until a process has written its id, and waits until the terminal has stopped that.
func (t *terminal) expectStop() {
	t.Helper()
	t.expect("pid ")
	pid := t.expect(".")
	eventually(t.T, "the command asks", realtime.Hang, func() bool {
		stat, _ := os.ReadFile("/proc/" + pid + "/stat")
		return strings.Contains(string(stat), ") T ")
	})
}

// In the background a command that asks at the terminal waits until the user has it in front.
func TestTerminalForACommandInTheBackground(t *testing.T) {
	user := inShell(t, `set -m; "$0" "$@" & read a; echo "shell $a."; fg`, "sh", "-c", `echo "pid $$."; read b; echo "command $b."`)
	user.expectStop()
	user.types("one\n")
	user.expect("shell one.")
	user.types("two\n")
	user.expect("command two.")
}

// A command that has asked in the background does not keep its key when the terminal is gone.
func TestTerminalThatIsGone(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ended")
	user := inShell(t, `set -m; trap "" HUP; "$0" "$@" & read a`, "sh", "-c", `echo "pid $$."; read b; touch "$0"`, file)
	user.expectStop()
	user.user.Close()
	eventually(t, "the command goes on", realtime.Hang, func() bool { _, err := os.Stat(file); return err == nil })
}

// A pager beside ticketing lock reads its keys while the command runs, also if that has asked for a password before.
func TestTerminalForAPager(t *testing.T) {
	for _, before := range []string{"", "read password </dev/tty; "} {
		file := filepath.Join(t.TempDir(), "read")
		user := inShell(t, `set -m; "$0" "$@" | { read file; echo "page."; read key </dev/tty; echo "key $key."; touch "$file"; }`,
			"sh", "-c", before+`echo "$0"; until [ -e "$0" ]; do sleep 0.01; done`, file)
		if before != "" {
			user.types("secret\n")
		}
		user.expect("page.")
		user.types("q\n")
		user.expect("key q.")
	}
}

// Ctrl-Z leaves a command at work that has not asked for the terminal.
func TestTerminalAfterCtrlZ(t *testing.T) {
	file := filepath.Join(t.TempDir(), "go on")
	user := inShell(t, `set -m; "$0" "$@" >/dev/null; echo "stopped."; read a; fg; echo "code $?."`,
		"sh", "-c", `echo "begins." >&2; until [ -e "$0" ]; do sleep 0.01; done; echo "ends." >&2`, file)
	user.expect("begins.")
	user.types("\x1a")
	user.expect("stopped.")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	user.expect("ends.")
	user.types("\n")
	user.expect("code 0.")
}

// Ctrl-C ends a shell script that takes a key again and again, whether the command has the terminal or not.
func TestInterruptEndsALoop(t *testing.T) {
	for _, options := range []string{"", "set -m; "} { // with -m the shell learns of it by how ticketing lock ends
		for _, command := range []string{`echo "begins."; exec sleep 600`, `read a </dev/tty; echo "begins."; read b </dev/tty`} {
			user := inShell(t, options+`while :; do "$0" "$@"; done`, "sh", "-c", command)
			user.types("one\n")
			user.expect("begins.")
			user.types("\x03")
			eventually(t, "the end of the script", realtime.Hang, func() bool { return !runs(user.pid) })
		}
	}
}

// A command that cannot be executed leaves the terminal to who has started ticketing lock.
func TestTerminalComesBack(t *testing.T) {
	file := filepath.Join(t.TempDir(), "no-program")
	if err := os.WriteFile(file, []byte("\x7fELF and nothing else"), 0o700); err != nil {
		t.Fatal(err)
	}
	user := inShell(t, `"$0" "$@"; echo "ended with $?."; read a; echo "read $a."`, file)
	user.expect("ended with " + strconv.Itoa(exitCannotRun) + ".")
	user.types("one\n")
	user.expect("read ")
	if got := user.expect("."); got != "one" {
		t.Errorf("the shell reads %q, want what was typed", got)
	}
}

// A command that asks at the terminal gets it through two ticketing locks, too.
func TestTerminalWithinAnotherLock(t *testing.T) {
	user := inShell(t, `"$0" lock outer -- env TICKETING_CLIENT_TOKEN="$4" "$0" lock inner -- sh -c 'read a </dev/tty; echo "read $a."' | cat`, secret)
	user.types("one\n")
	user.expect("read one.")
}

// In the background of a shell that runs under a lock, a lock goes on while its command waits for the terminal.
func TestTerminalWithinAnotherLockInTheBackground(t *testing.T) {
	if testing.Short() {
		t.Skip("each renewal races a real lease")
	}
	user := inShellWith(t, server(t, "hello"), `"$0" lock outer -- sh -c 'set -m
		env TICKETING_CLIENT_TOKEN="$1" "$0" lock inner --wait 0 --work 1 -- sh -c "echo pid \$\$.; read b; echo command \$b." &
		read a; echo "shell $a."; fg' "$0" "$4"`, secret)
	user.expectStop()
	<-time.After(4 * time.Second) // more than the first lease
	user.types("one\n")
	user.expect("shell one.")
	user.types("two\n")
	user.expect("command two.")
}

// When the script around a lock is gone, the shell has the terminal, and keeps it.
func TestTerminalThatTheShellHasTakenBack(t *testing.T) {
	file := filepath.Join(t.TempDir(), "go on")
	user := inShell(t, `set -m; sh -c 'echo "script $$."; "$0" "$@"; true' "$0" "$@"; echo "back."; read a; echo "shell $a."; read b; echo "shell $b."`,
		"sh", "-c", `echo "lock $PPID."; until [ -e "$0" ]; do sleep 0.01; done`, file)
	pid := func(of string) int {
		user.expect(of)
		id, err := strconv.Atoi(user.expect("."))
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	script, lock := pid("script "), pid("lock ")
	syscall.Kill(script, syscall.SIGKILL)
	user.expect("back.")
	user.types("one\n")
	user.expect("shell one.")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of the lock", realtime.Hang, func() bool { return !runs(lock) })
	user.types("two\n")
	user.expect("shell two.")
}

// The terminal comes back from a job of a command that was killed with it.
func TestTerminalComesBackFromAJob(t *testing.T) {
	slow.TestOrRace(t) // it races a real lease
	user := inShell(t, `"$0" lock k --wait 0 --work 1 --lease 3 -- sh -c 'trap "" TERM; set -m; sleep 600; sleep 600'; echo "code $?."; read a; echo "read $a."`)
	user.expect("code " + strconv.Itoa(exitLost) + ".")
	user.types("one\n")
	user.expect("read one.")
}

// Who interrupts ticketing lock alone, as timeout does, does not end the script that it belongs to.
func TestInterruptForTheLockAlone(t *testing.T) {
	user := inShell(t, `timeout --foreground -s INT 1 "$0" "$@"; echo "goes on."; exec sleep 0.2`, "sleep", "60")
	user.expect("goes on.")
}

// The first process of a container has the exit code that it would have elsewhere, though signals do not end it.
func TestInterruptOfTheFirstProcess(t *testing.T) {
	cmd, out := server(t, "").program(t, "lock", "k", "--", "sh", "-c", "exit 130")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	if err := cmd.Start(); errors.Is(err, syscall.EPERM) {
		t.Skip("no process namespace to be had: ", err)
	} else if err != nil {
		t.Fatal(err)
	}
	cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != 130 {
		t.Errorf("%v, %s, want exit code 130", cmd.ProcessState, out)
	}
}
