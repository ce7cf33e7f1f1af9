package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

// asProgram has the test binary be the command line.
const asProgram = "TICKETING_TEST_AS_PROGRAM"

// exitPromptly stops the race detector from sleeping for a second when a process exits. A race still changes the exit code.
const exitPromptly = "GORACE=atexit_sleep_ms=0"

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "7") // the parallel tests mostly wait
	world := &World{Environ: os.LookupEnv, In: os.Stdin, Out: os.Stdout, Errs: os.Stderr}
	if len(os.Args) > 1 && os.Args[1] == guardCommand {
		// A guard has no environment for exitPromptly. This skips the detector's sleep and its exit code, which nothing reads.
		syscall.Exit(Run(context.Background(), world, os.Args[1:]))
	}
	if os.Getenv(asProgram) != "" {
		os.Exit(Run(context.Background(), world, os.Args[1:]))
	}
	testenv.Clear()
	code := m.Run()
	if programs != "" {
		os.RemoveAll(programs)
	}
	os.Exit(code)
}

// programs is the folder of what product has built.
var programs string

// product builds the daemon, once for all tests.
var product = sync.OnceValues(func() (path string, err error) {
	if programs, err = os.MkdirTemp("", "ticketing-cli-*"); err != nil {
		return "", err
	}
	return daemon.Build(context.Background(), daemon.Product, programs)
})

// server follows a script.
func server(t *testing.T, script string) console {
	t.Helper()
	return serverThatTells(t, script, func(faulty.Event) {})
}

// serverThatTells is a server that reports what happens.
func serverThatTells(t *testing.T, script string, report func(faulty.Event)) console {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := faulty.Serve(l, secret, report)
	t.Cleanup(s.Close)
	for line := range strings.Lines(script) {
		if err := s.Do(line); err != nil {
			t.Fatal(err)
		}
	}
	return console{"TICKETING_ADDR": s.Addr(), "TICKETING_CLIENT_TOKEN": secret}
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		script, args string
		code         int
		says         string
	}{
		{"", "lock k -- true", 0, ""},
		{"", "lock k -- false", 1, ""},
		{"", "lock k -- sh -c exit${IFS}7", 7, ""},
		{"", "lock k -- sh -c kill${IFS}-9${IFS}$$", 128 + 9, ""},
		{"", "lock k -- no-such-command", exitNoCommand, "no-such-command"},
		{"", "lock k -- ./no-such-command", exitNoCommand, "no-such-command"},
		{"", "lock k -- ./lock_test.go", exitCannotRun, "permission"},
		{"", "lock k true", exitUsage, "KEY -- COMMAND"},
		{"", "lock k --", exitUsage, "KEY -- COMMAND"},
		{"", "lock k --wait soon -- true", exitUsage, "soon"},
		{"", "lock k --waitt 5 -- true", exitUsage, "unknown flag --waitt: did you mean --wait?"},
		{"", "lock k -wait 5 -- true", exitUsage, "unknown flag -wait: did you mean --wait?"},
		{"", "acquire k --nonsense", exitUsage, "unknown flag --nonsense: see ticketing acquire --help"},
		{"", "lock k --wait 256 -- true", exitUsage, "0..255 s"},
		{"on acquire: busy", "lock k -- true", exitBusy, "busy"},
		{"on acquire: timeout", "lock k -- true", exitTimedOut, "timed out"},
		{"on acquire: cut", "lock k -- true", exitIndeterminate, "indeterminate"},
		{"on connect always: cut", "lock k --wait 1 -- true", exitNotConnected, "not connected"},
		{"on connect always: challenge; error auth_failed; cut", "lock k --wait 60 -- true", exitNotConnected, "authentication failed"},
		{"on release: not-held", "lock k -- true", exitLost, "not held any more"},
		{"on acquire: granted token=41", "acquire k", 0, "41\n"},
		{"on acquire: granted token=41", "acquire k --lease 60", 0, "41\n"}, // the work takes what the lease leaves
		{"on acquire: granted token=41", "acquire k --lease 5", 0, "41\n"},
		{"on acquire: busy", "acquire k", exitBusy, "busy"},
		{"", "acquire k --lease 10 --work 60", exitUsage, "--work 1m0s does not fit into --lease 10s"},
		{"", "acquire k --lease 10 --work 10", exitUsage, "does not fit into --lease 10s"},
		{"", "lock k --lease 10 --work 10.5 -- true", exitUsage, "--work 10.5s does not fit into --lease 10s"},
		{"", "lock k --work 250 -- true", exitUsage, "it must be below"},
		{"", "lock k --work 10m -- true", exitUsage, "without --work"},
		{"", "lock k --lease 0 -- true", exitUsage, "1..250 s"},
		{"", "acquire k --lease 0", exitUsage, "1..250 s"},
		{"", "acquire k --client-token-file lock_test.go", exitUsage, "must contain one token"},
		{"", "release k 41", 0, ""},
		{"on release: not-held", "release k 41", exitLost, "not held any more"},
		{"on connect always: cut", "release k 41", exitNotConnected, "nothing was released"},
		{"on connect always: challenge; error auth_failed; cut", "release k 41", exitNotConnected, "nothing was released"},
		{"", "release k x", exitUsage, "token"},
		{"", "release k", exitUsage, "KEY and TOKEN"},
		{"", "release k --force", exitUsage, "--why"},
		{"", "release --force --help", 0, "Force-releases a lock"},
		{"", "keys --nonsense", exitUsage, "-nonsense: see ticketing keys --help"},
		{"", "top --help", 0, "ticketing top [flags]"},
	} {
		code, out, errs := server(t, c.script).run(strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(out+errs, c.says) || strings.Contains(out+errs, secret) {
			t.Errorf("%q, ticketing %s: exit code %d, %q%q; want %d and %q", c.script, c.args, code, out, errs, c.code, c.says)
		}
		if strings.Count(errs, "\n") > 1 {
			t.Errorf("ticketing %s: more than one line: %q", c.args, errs)
		}
	}
}

// Who has given no client token where one is needed is told so, and where it can be given.
func TestNoClientToken(t *testing.T) {
	c := server(t, "on connect always: challenge; error auth_failed; cut")
	delete(c, "TICKETING_CLIENT_TOKEN")
	if code, _, errs := c.run("acquire", "k"); code != exitNotConnected || !strings.Contains(errs, "no client token was given") {
		t.Errorf("exit code %d, %q; want %d and that no client token was given", code, errs, exitNotConnected)
	}
	empty := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(empty, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, errs := c.run("acquire", "k", "--client-token-file", empty); !strings.Contains(errs, empty+" is empty") {
		t.Errorf("%q, want that the file is empty", errs)
	}
}

func TestJSON(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ script, args, want string }{
		{"on acquire: granted token=41", "lock k --json -- true", `{"key":"k","outcome":"done","token":41,"exit_code":0,"command_exit_code":0}`},
		{"on release: not-held", "lock k --json -- true", `{"key":"k","outcome":"lost","token":1,"exit_code":123,"error":`},
		{"on release: cut\non release: not-held", "lock k --json -- false", `{"key":"k","outcome":"done","token":1,"exit_code":1,"error":"the command finished in time`},
		{"on release always: silence", "lock k --json -- true", `{"key":"k","outcome":"done","token":1,"exit_code":0,"error":"the command finished in time`},
		{"", "lock k --json -- no-such-command", `{"key":"k","outcome":"not_run","exit_code":127,"error":`},
		{"", "lock k --json --servers x:0 -- true", `{"key":"k","outcome":"not_run","exit_code":2,"error":`},
		{"", "acquire k --json --servers x:0", `{"key":"k","outcome":"invalid_input","exit_code":2,"error":`},
		{"on release: cut\non release: not-held", "release k 41 --json", `{"key":"k","outcome":"unconfirmed","token":41,"exit_code":121,"error":`},
		{"", "release k x --json", `{"key":"k","outcome":"invalid_input","exit_code":2,"error":`},
		{"on acquire: busy", "lock k --json -- true", `{"key":"k","outcome":"busy","exit_code":120,"error":`},
		{"on acquire: granted token=41", "acquire k --json", `{"key":"k","outcome":"held","token":41,"remaining_seconds":`},
		{"", "release k 41 --json", `{"key":"k","outcome":"released","token":41,"exit_code":0}`},
		{"", "release k --json", `{"exit_code":2,"error":`},
		{"", "lock k --json --wait soon -- true", `{"exit_code":2,"error":`},
		{"", "keys --json --admin 127.0.0.1:1", `{"exit_code":1,"error":`},
	} {
		_, out, errs := server(t, c.script).run(strings.Fields(c.args)...)
		if !strings.HasPrefix(out+errs, c.want) || !json.Valid([]byte(out+errs)) {
			t.Errorf("ticketing %s: %q%q, want %s", c.args, out, errs, c.want)
		}
	}
}

// withTimelyGrant runs a command line whose lease has little time to spare. A grant that comes later is given back, so it waits for a
// run in which the grant was in time.
func withTimelyGrant(t *testing.T, script, args string) (code int, said string) {
	t.Helper()
	eventually(t, "a timely grant", realtime.Hang, func() bool {
		var out, errs string
		code, out, errs = server(t, script).run(strings.Fields(args)...)
		said = out + errs
		return code != exitTimedOut
	})
	return code, said
}

func TestATightLeaseIsNamed(t *testing.T) {
	code, said := withTimelyGrant(t, "", "lock k --lease 10 --work 9.6 -- true")
	if code != exitGood || !strings.Contains(said, "terminated 500ms before its lease ends") || strings.Count(said, "\n") != 1 {
		t.Errorf("exit code %d, %q; want 0 and one line of warning", code, said)
	}
}

func TestJSONOfACommandThatOutlastsItsLease(t *testing.T) {
	const want = `{"key":"k","outcome":"lost","token":1,"exit_code":123,"error":`
	_, said := withTimelyGrant(t, "", "lock k --json --lease 2 --wait 0 --work 1 -- sleep 600")
	if !strings.HasPrefix(said, want) || !json.Valid([]byte(said)) {
		t.Errorf("%q, want %s", said, want)
	}
}

// program runs the command line as a process of its own.
func (c console) program(t *testing.T, args ...string) (*exec.Cmd, *bytes.Buffer) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, args...)
	cmd.Env = []string{asProgram + "=1", exitPromptly, "PATH=" + os.Getenv("PATH")}
	for name, value := range c {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	return cmd, &out
}

func TestCommandKnowsTheKeyAndNoSecret(t *testing.T) {
	c := server(t, "on acquire: granted token=41")
	c["PEER_TOKEN"], c["TICKETING_PEER_TOKEN"], c["TICKETING_CLIENT_TOKENS"] = secret, secret, secret
	cmd, out := c.program(t, "lock", "seat-12", "--", "env")
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, want := range []string{"TICKETING_KEY=seat-12\n", "TICKETING_FENCING_TOKEN=41\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("environment %s, want %s", out, want)
		}
	}
	if strings.Contains(out.String(), secret) {
		t.Errorf("the command knows a secret: %s", out)
	}
}

// eventually fails if done does not become true within limit.
func eventually(t *testing.T, what string, limit time.Duration, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(limit); !done(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v", what, limit)
		}
	}
}

// runs says whether a process runs; one that has ended and that nobody has collected does not.
func runs(pid int) bool {
	if !isLinux() {
		state, err := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output()
		return err == nil && !bytes.Contains(state, []byte("Z"))
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(stat), ") ")
	return err == nil && !strings.HasPrefix(rest, "Z")
}

func isLinux() bool { _, err := os.Stat("/proc/self/stat"); return err == nil }

// ownGroup starts a program in a process group of its own, where that can be found again.
func ownGroup() string {
	if isLinux() {
		return "setsid "
	}
	return ""
}

// stubborn writes its process ids, of a shell and of two children of it, one of them in a process group of its own, and ignores
// everything but SIGKILL.
func stubborn(t *testing.T) (command []string, pids func() []int) {
	file := filepath.Join(t.TempDir(), "pids")
	script := `trap "" TERM INT HUP; sleep 600 & a=$!; ` + ownGroup() + `sleep 600 & echo $$ $a $! > "$0.new" && mv "$0.new" "$0"; wait; sleep 600`
	return []string{"sh", "-c", script, file}, func() (out []int) {
		b, _ := os.ReadFile(file)
		for _, field := range strings.Fields(string(b)) {
			pid, _ := strconv.Atoi(field)
			out = append(out, pid)
		}
		return out
	}
}

// However ticketing lock ends, nothing of its command is left when somebody else may have the key. Of this lease the last second is
// kept for that.
func TestNothingOutlivesTheLease(t *testing.T) {
	if slow.Sampled() && isLinux() { // the files of other systems have no long form
		t.Skip("a real lease must pass")
	}
	t.Parallel()
	const lease = 10 * time.Second
	for _, c := range []struct {
		name  string
		fate  syscall.Signal // of ticketing lock; 0: none
		ended time.Duration  // when nothing must be left, since the fate struck or the key was acquired
		code  int
	}{
		{"the lease ends", 0, lease, exitLost},
		{"it is killed", syscall.SIGKILL, 3 * time.Second, -1},
		{"it is stopped", syscall.SIGSTOP, lease, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			command, pids := stubborn(t)
			acquired := make(chan time.Time, 1) // one acquire
			env := serverThatTells(t, "", func(e faulty.Event) {
				if e.Event == "acquire" {
					acquired <- time.Now()
				}
			})
			cmd, out := env.program(t, append([]string{"lock", "k", "--wait", "0", "--work", "8", "--lease", "10", "--"}, command...)...)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the command runs", realtime.Hang, func() bool { return len(pids()) == 3 })
			began := <-acquired
			if c.fate != 0 {
				began = time.Now()
				cmd.Process.Signal(c.fate)
			}
			for _, pid := range pids() {
				eventually(t, "the end of the command", realtime.Limit(c.ended)-time.Since(began), func() bool { return !runs(pid) })
			}
			cmd.Process.Signal(syscall.SIGCONT)
			cmd.Wait()
			if code := cmd.ProcessState.ExitCode(); c.fate == 0 && code != c.code {
				t.Errorf("exit code %d, %s; want %d", code, out, c.code)
			}
		})
	}
}

// A command ends too if ticketing lock is killed before it can tell the guard of it.
func TestGuardThatWasToldNothing(t *testing.T) {
	if !isLinux() {
		t.Skip("only Linux shows the environment of others")
	}
	const mark = "the mark of TestGuardThatWasToldNothing"
	cmd := exec.Command("sleep", "600")
	cmd.Env = []string{markName + "=" + mark}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	eventually(t, "the command has its environment", realtime.Hang, func() bool { // Start returns before exec has finished
		environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", cmd.Process.Pid))
		return bytes.Contains(environ, []byte(mark))
	})
	guardGroup(strings.NewReader(""), mark)
	// A killed process loses its environment before it becomes a zombie.
	eventually(t, "the command has ended", realtime.Hang, func() bool { return !runs(cmd.Process.Pid) })
}

// Where the server can extend leases, a command may take longer than one.
func TestLongCommand(t *testing.T) {
	for _, c := range []struct {
		script string
		code   int
	}{{"hello", 0}, {"hello\non extend always: not-held", exitLost}, {"", exitLost}} {
		t.Run(c.script, func(t *testing.T) {
			if c.code == 0 && testing.Short() {
				t.Skip("each renewal races a real lease")
			}
			t.Parallel()
			lasts := 3 * time.Second
			if c.code == exitLost {
				lasts = realtime.Limit(lasts)
			}
			code, errs := withTimelyGrant(t, c.script, fmt.Sprint("lock k --wait 0 --work 1 -- sleep ", lasts.Seconds()))
			if code != c.code {
				t.Errorf("exit code %d, %s; want %d", code, errs, c.code)
			}
		})
	}
}

// A lease that is not given leaves a command all of --work, after all of --wait: what is kept for its end comes on top.
func TestLeaseHasRoomForTheWork(t *testing.T) {
	for _, c := range []struct {
		args  string
		lease int
	}{
		{"lock k --wait 10 --work 20 -- true", 10 + 20 + 5},
		{"lock k --wait 0 --work 2 -- true", 1 + 2 + 1},
		{"lock k --wait 10 --work 240 -- true", 250},
		{"acquire k --wait 10 --work 20", 10 + 20},
		{"acquire k --wait 10 --work 1.1", 10 + 2},
		{"acquire k --lease 2 --work 1.1", 2},
		{"lock k --lease 1.2 --work 1.1 -- true", 2},
	} {
		asked := make(chan int, 1) // one acquire
		began := time.Now()
		code, _, errs := serverThatTells(t, "", func(e faulty.Event) {
			if e.Event == "acquire" {
				asked <- e.Lease
			}
		}).run(strings.Fields(c.args)...)
		// The shortest of these leases has 0.9 s to spare.
		tooSlow := testing.Short() && time.Since(began) >= 900*time.Millisecond
		if code != exitGood && !tooSlow {
			t.Fatalf("ticketing %s: exit code %d, %s", c.args, code, errs)
		}
		if lease := <-asked; lease != c.lease {
			t.Errorf("ticketing %s: a lease of %d s, want %d s", c.args, lease, c.lease)
		}
	}
}

// What a command leaves running ends before the key is free.
func TestNothingIsLeftBehind(t *testing.T) {
	for _, start := range []string{"", ownGroup()} {
		file := filepath.Join(t.TempDir(), "pid")
		code, _, errs := server(t, "").run("lock", "k", "--", "sh", "-c", start+`sh -c 'echo $$ > "$0"; exec sleep 60' "$0" >/dev/null 2>&1 &
			until [ -s "$0" ]; do sleep 0.01; done`, file)
		b, _ := os.ReadFile(file)
		pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
		if err != nil || code != 0 {
			t.Fatalf("exit code %d, %s: %v", code, errs, err)
		}
		if runs(pid) {
			t.Errorf("%ssleep: it runs on", start)
		}
	}
}

// Who presses Ctrl-C when the command has ended does not leave the key held, and ends the script that goes on otherwise.
func TestSignalDuringTheRelease(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan *os.Process, 1) // the one command
	var once sync.Once
	s := faulty.Serve(l, secret, func(e faulty.Event) {
		if e.Event == "release" {
			once.Do(func() { (<-started).Signal(syscall.SIGINT) }) // before the delay of the reply begins
		}
	})
	t.Cleanup(s.Close)
	if err := s.Do("on release: delay 850ms; released"); err != nil { // halfway to the first retry
		t.Fatal(err)
	}
	cmd, out := console{"TICKETING_ADDR": s.Addr(), "TICKETING_CLIENT_TOKEN": secret}.program(t, "lock", "k", "--json", "--", "true")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	started <- cmd.Process
	cmd.Wait()
	if !strings.Contains(out.String(), `"outcome":"done","token":1,"exit_code":130,"command_exit_code":0}`) {
		t.Errorf("%s, want that the release is waited for", out)
	}
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGINT {
		t.Errorf("%v, want that the interrupt ends it", cmd.ProcessState)
	}
}

// Who is told to end while it waits says by which signal, as others do.
func TestSignalDuringTheWait(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	asked := make(chan struct{}, 1)
	s := faulty.Serve(l, secret, func(e faulty.Event) {
		if e.Event == "acquire" {
			asked <- struct{}{}
		}
	})
	t.Cleanup(s.Close)
	if err := s.Do("on acquire: hold"); err != nil {
		t.Fatal(err)
	}
	cmd, out := console{"TICKETING_ADDR": s.Addr(), "TICKETING_CLIENT_TOKEN": secret}.program(t, "acquire", "k", "--wait", "200")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	<-asked
	cmd.Process.Signal(syscall.SIGTERM)
	cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != exitSignal+int(syscall.SIGTERM) && code != exitIndeterminate {
		t.Errorf("%v, %s, want exit code 143", cmd.ProcessState, out)
	}
}

func TestSignalsArePassedOn(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ready")
	cmd, out := server(t, "").program(t, "lock", "k", "--", "sh", "-c", `trap "exit 9" TERM; touch "$0"; while :; do sleep 0.01; done`, file)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the command runs", realtime.Hang, func() bool { _, err := os.Stat(file); return err == nil })
	cmd.Process.Signal(syscall.SIGTERM)
	cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != 9 {
		t.Errorf("exit code %d, %s; want the command's 9", code, out)
	}
}

// What nohup has it ignore neither ends ticketing lock nor reaches the command.
func TestNohup(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ready")
	cmd, out := server(t, "").program(t, "lock", "k", "--", "sh", "-c", `touch "$0"; until [ -s "$0" ]; do sleep 0.01; done`, file)
	cmd.Args = append([]string{"sh", "-c", `trap "" HUP; exec "$0" "$@"`}, cmd.Args...)
	var err error
	if cmd.Path, err = exec.LookPath("sh"); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the command runs", realtime.Hang, func() bool { _, err := os.Stat(file); return err == nil })
	cmd.Process.Signal(syscall.SIGHUP)
	if err := os.WriteFile(file, []byte("end"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v, %s; want that SIGHUP changes nothing", err, out)
	}
}
