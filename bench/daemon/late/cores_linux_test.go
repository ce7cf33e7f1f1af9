package late

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// sleeps says whether the process is the program sleep, and sleeps.
func sleeps(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && strings.Contains(string(stat), "(sleep) S ")
}

// A process that sleeps does not wait for a core.
func TestWhoSleepsWaitsForNoCore(t *testing.T) {
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = daemon.DieWithUs()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { cmd.Process.Kill(); cmd.Wait() }()
	pid := cmd.Process.Pid
	for end := time.Now().Add(realtime.Hang); !sleeps(pid); <-time.After(time.Millisecond) { // on its way there it needs a core
		if time.Now().After(end) {
			t.Fatal("sleep does not sleep")
		}
	}
	var c Cores
	for range 15 {
		c.look([]int{pid}, "", func(lasted, _ time.Duration) { t.Errorf("it waited for a core for %v", lasted) })
		<-time.After(20 * time.Millisecond)
	}
}

// A thread that gets no core is told of, though all others go on: here it shares one with a thread that always goes first.
func TestAThreadWithoutACore(t *testing.T) {
	var c Cores
	longest := time.Duration(0)
	look := func() {
		c.look([]int{os.Getpid()}, "", func(lasted, _ time.Duration) { longest = max(longest, lasted) })
	}
	var ready, done sync.WaitGroup
	begin, end := make(chan struct{}), make(chan struct{})
	defer close(end)
	spin := func(policy uint32, lasts time.Duration) {
		ready.Add(1)
		done.Add(1)
		go func() { // ends with the test, and takes its thread along
			runtime.LockOSThread()
			var one unix.CPUSet
			one.Set(0)
			if err := unix.SchedSetaffinity(0, &one); err != nil {
				t.Error(err)
			}
			if err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: policy}, 0); err != nil {
				t.Error(err)
			}
			ready.Done()
			<-begin
			for over := time.Now().Add(lasts); time.Now().Before(over); {
			}
			done.Done()
			<-end
		}()
	}
	spin(unix.SCHED_NORMAL, 300*time.Millisecond)
	spin(unix.SCHED_IDLE, 100*time.Millisecond)
	ready.Wait()
	look()
	close(begin)
	done.Wait()
	look()
	if longest <= starvedAfter {
		t.Errorf("the longest wait was %v, want one that is told of", longest)
	}
}

func TestStolen(t *testing.T) {
	got := stolen("cpu  10 0 5 90 1 0 2 12 0 0\ncpu0 5 0 3 45 1 0 1 5 0 0\ncpu1 5 0 2 45 0 0 1 7 0 0\nintr 42 0\nctxt 9\n")
	want := map[string]time.Duration{"cpu0": 50 * time.Millisecond, "cpu1": 70 * time.Millisecond}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Who began to wait since the last look is told of, and never with more than the time since then.
func TestWhoIsNew(t *testing.T) {
	c := Cores{waited: map[string]time.Duration{"cpu0": 50 * time.Millisecond}, last: time.Now().Add(-time.Second)}
	var told []time.Duration
	const cpu0, cpu1 = "cpu0 5 0 3 45 1 0 1 5 0 0\n", "cpu1 5 0 2 45 0 0 1 7 0 0\n"
	for _, stat := range []string{cpu0, cpu0 + cpu1, ""} {
		c.look(nil, stat, func(lasted, _ time.Duration) { told = append(told, lasted) })
		c.last = time.Now().Add(-time.Second)
	}
	c.last = time.Now().Add(time.Hour) // no time since then
	c.look(nil, cpu0, func(lasted, _ time.Duration) { told = append(told, lasted) })
	if len(told) != 1 || told[0] != 70*time.Millisecond {
		t.Errorf("told of %v, want 70 ms, of the second core at its first look", told)
	}
}
