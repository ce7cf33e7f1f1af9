package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// orderLog stands in for the pipe to a guard. It ends the command's input after three orders.
type orderLog struct {
	bytes.Buffer
	input io.Closer
}

func (l *orderLog) Write(order []byte) (int, error) {
	if bytes.Count(l.Bytes(), []byte("\n")) == 2 {
		l.input.Close()
	}
	return l.Buffer.Write(order)
}

func (l *orderLog) Close() error { return nil }

// The first order precedes the command, the second follows its start, and the third comes at least a second later.
func TestGuardIsToldNoMoreThanTheLeaseLeaves(t *testing.T) {
	t.Parallel()
	const lease, delay, work = 200 * time.Second, 200 * time.Millisecond, time.Second
	env := server(t, fmt.Sprintf("on acquire: delay %v; granted", delay))
	b, err := client.Open(env["TICKETING_ADDR"], client.Token(secret))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	ticket, err := b.Acquire(t.Context(), "k", client.Wait(time.Minute), client.Lease(lease), client.Work(work))
	if err != nil {
		t.Fatal(err)
	}
	cat, err := exec.LookPath("cat")
	if err != nil {
		t.Fatal(err)
	}
	in, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	orders := &orderLog{input: input}
	w := &World{In: in, Out: io.Discard, Errs: io.Discard}
	signals := make(chan os.Signal, 1) // as signal.Notify requires
	defer signal.Stop(signals)
	if _, err := w.runHolding(ticket, &guard{mark: newMark(), pipe: orders}, signals, work, cat, []string{"cat"}); err != nil {
		t.Fatal(err)
	}

	_, kill := deadlines(work, lease)
	for n, most := range []time.Duration{lease - delay - kill, lease - delay - kill, lease - delay - kill - time.Second} {
		var group, millis int64
		_, err := fmt.Fscanln(orders, &group, &millis)
		if err != nil || millis > most.Milliseconds() {
			t.Errorf("the guard was given %d ms (%v), want at most %v", millis, err, most)
		}
		if started := group != 0; started != (n > 0) {
			t.Errorf("order %d names group %d", n+1, group)
		}
	}
}

// The pipe stays open and silent, as if ticketing lock had been stopped before it could name the group.
func TestGuardEndsACommandWhoseGroupItWasNotTold(t *testing.T) {
	if !isLinux() {
		t.Skip("only Linux shows the environment of others")
	}
	t.Parallel()
	mark := newMark()
	cmd := exec.Command("sleep", "600")
	cmd.Env = []string{markName + "=" + mark}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	eventually(t, "the command has its mark", realtime.Hang, func() bool { return len(marked(mark)) == 1 })

	in, pipe := io.Pipe()
	defer pipe.Close()
	go guardGroup(in, mark) // ends with the pipe
	(&guard{pipe: pipe}).watch(0, 0)
	eventually(t, "the command has ended", realtime.Hang, func() bool { return !runs(cmd.Process.Pid) })
}

func TestGuardCountsByEitherClock(t *testing.T) {
	// Package time has no call that moves only the monotonic reading.
	shiftMonotonic := func(moment time.Time, d time.Duration) time.Time {
		shifted := moment
		fields := (*struct {
			wall      uint64
			monotonic int64
		})(unsafe.Pointer(&shifted))
		fields.monotonic += int64(d)
		if shifted.Sub(moment) != d || !shifted.Round(0).Equal(moment.Round(0)) {
			t.Fatal("time.Time has another layout")
		}
		return shifted
	}
	for name, then := range map[string]time.Time{
		"a suspend":          shiftMonotonic(time.Now().Add(-time.Hour), time.Hour),
		"a reset wall clock": shiftMonotonic(time.Now(), -time.Hour),
	} {
		if passed := longest(then); passed < time.Hour {
			t.Errorf("%v have passed after %s of an hour", passed, name)
		}
	}
}

// The command stops ticketing lock, which continues after the lease. The reply to a repeated release cannot tell whether the first
// one freed the key, so only the clock shows the loss.
func TestLockThatWasStoppedBeyondItsLeaseReportsTheLoss(t *testing.T) {
	if testing.Short() {
		t.Skip("a real lease must pass")
	}
	t.Parallel()
	const lease = 5 * time.Second
	for name, c := range map[string]struct{ script, then string }{
		"the command has succeeded": {"on release: cut\non release: not-held", "true"},
		"the guard kills it":        {"", "exec sleep 600"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stopped := filepath.Join(t.TempDir(), "stopped")
			command := `sleep 1; kill -STOP $PPID; touch "$0"; ` + c.then
			cmd, out := server(t, c.script).program(t, "lock", "k", "--lease", lease.String(), "--work", "1", "--", "sh", "-c", command, stopped)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer cmd.Process.Kill()
			eventually(t, "the stop", realtime.Hang, func() bool {
				info, err := os.Stat(stopped)
				return err == nil && time.Since(info.ModTime()) > lease
			})
			cmd.Process.Signal(syscall.SIGCONT)
			cmd.Wait()
			if code := cmd.ProcessState.ExitCode(); code != exitLost {
				t.Errorf("exit code %d, %s; want %d", code, out, exitLost)
			}
		})
	}
}

// The first releases are cut, so the last one needs a new connection.
func TestLastReleaseLogsInAndNamesItsOwnGrant(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"true", "false", "kill -TERM $PPID; exec sleep 600"} {
		var mu sync.Mutex
		var seen []string
		const script = "hello\non join: granted token=41\non release x2: cut"
		env := serverThatTells(t, script, func(e faulty.Event) {
			mu.Lock()
			defer mu.Unlock()
			if e.Event == "release" || e.Event == "login" {
				seen = append(seen, fmt.Sprint(e.Event, " ", e.Token, " ", e.Key, e.Text))
			}
		})
		cmd, out := env.program(t, "lock", "seat-12", "seat-1", "--", "sh", "-c", command)
		cmd.Run()
		mu.Lock()
		slices.Sort(seen)
		if got := slices.Compact(seen); !slices.Equal(got, []string{"login 0 right", "release 41 seat-1"}) {
			t.Errorf("after %q, the server saw %q; %s", command, got, out)
		}
		mu.Unlock()
	}
}
