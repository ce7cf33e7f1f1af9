package conformance

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

func (c *child) crash(t *testing.T) {
	t.Helper()
	c.signal(t, syscall.SIGKILL)
	<-c.done
}

func TestHoldersSurviveACrashWithPersistAll(t *testing.T) {
	t.Parallel()
	env := []string{"DATA_DIR=" + t.TempDir() + "/node[1]", "PERSIST=all"}
	var held uint64
	for round := range uint64(3) {
		d := spawn(t, env...)
		d.dial(t, "3") // the hello of protocol 3 must be that of a standalone node
		c := d.dial(t, "v1")
		if round > 0 {
			c.send(c.wire.AppendAcquire(nil, 2, 0, 250, []byte("seat")))
			c.want(refused("v1", 'T', 2, "seat"))
			c.release(1, held, "seat")
		}
		held = c.grant(1, 0, 250, "seat")
		if held != round+1 {
			t.Errorf("round %d: token %d", round, held)
		}
		d.crash(t)
	}
}

func TestMigrationKeepsTokenFloorAndGracePeriod(t *testing.T) {
	t.Parallel()
	dir := "DATA_DIR=" + t.TempDir()
	d := spawn(t, dir)
	last := d.dial(t, "v1").grant(1, 0, 250, "seat")
	for range 2 {
		d.crash(t)
		d = spawn(t, dir, "PERSIST=all")
		c := d.dial(t, "v1")
		c.send(c.wire.AppendAcquire(nil, 2, 0, 250, []byte("seat")))
		c.want(refused("v1", 'B', 2, "seat"))
	}
	for i, floor := range []uint64{1, 1 << 40} {
		d.crash(t)
		d = spawn(t, dir, "PERSIST=all", "GRACE=0", fmt.Sprint("FIRST_TOKEN=", floor))
		if got := d.dial(t, "v1").grant(3, 0, 250, fmt.Sprint("seat", i)); got <= last || got < floor {
			t.Errorf("token %d after %d, with FIRST_TOKEN=%d", got, last, floor)
		}
	}
}

func TestOneWarningWithoutADataDirectory(t *testing.T) {
	t.Parallel()
	for want, env := range [][]string{{"DATA_DIR=" + t.TempDir()}, nil} {
		d := spawn(t, env...)
		eventually(t, answerLimit, "the start-up log", func() bool { return d.logged("msg=listening") })
		if got := strings.Count(d.log.String(), "a restart forgets"); got != want {
			t.Errorf("%v: %d warnings, want %d", env, got, want)
		}
	}
}

func TestAutoFirstTokenNeverLowersTheCounter(t *testing.T) {
	t.Parallel()
	for _, persist := range []string{"PERSIST=tokens", "PERSIST=all"} {
		dir := "DATA_DIR=" + t.TempDir()
		starts := 0
		tokenAfterStart := func(first string) uint64 {
			starts++
			d := spawn(t, dir, persist, "GRACE=0", "FIRST_TOKEN="+first)
			defer d.crash(t)
			return d.dial(t, "v1").grant(1, 0, 250, fmt.Sprint("seat", starts))
		}
		tokenAfterStart("1")
		before := uint64(time.Now().UnixMicro())
		raised := tokenAfterStart("auto")
		if raised < before || raised > uint64(time.Now().UnixMicro()) {
			t.Errorf("%s: token %d at the time %d", persist, raised, before)
		}
		before = uint64(time.Now().UnixMicro())
		if next := tokenAfterStart("auto"); next <= raised || next < before || next > uint64(time.Now().UnixMicro()) {
			t.Errorf("%s: token %d after %d", persist, next, raised)
		}
		aboveClock := tokenAfterStart("9000000000000000000")
		if next := tokenAfterStart("auto"); next <= aboveClock {
			t.Errorf("%s: token %d after %d", persist, next, aboveClock)
		}
	}
}
