package idle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"
)

// WaitVariable names the environment variable with the longest wait of Require. 0 turns the check off.
const WaitVariable = "TICKETING_IDLE_WAIT"

const (
	defaultWait = "5m"
	tableSample = 3 * time.Second // longer than a pause between two steps of a build
)

// ErrBusy means that the machine did not become idle in time.
var ErrBusy = errors.New("the machine is still busy")

var confirmed atomic.Bool

// Confirmed reports whether the latest call of Require found the machine idle.
func Confirmed() bool { return confirmed.Load() }

// Require waits for an idle machine before a table is measured for publication, and says so on
// stderr. It returns ErrBusy if the wait runs out. On a system without /proc/stat, it only warns.
func Require(ctx context.Context) error { return require(ctx, os.Stderr, readTicks) }

func require(ctx context.Context, progress io.Writer, read func() (cpuTicks, error)) error {
	confirmed.Store(false)
	setting := cmp.Or(os.Getenv(WaitVariable), defaultWait)
	patience, err := time.ParseDuration(setting)
	if err != nil || patience < 0 {
		return fmt.Errorf("%s is %q: want a duration such as %s, or 0", WaitVariable, setting, defaultWait)
	}
	if patience == 0 {
		return nil
	}
	fmt.Fprintf(progress, "waiting up to %v for an idle machine (at most %v cores in use over %v)\n", patience, idleCores, tableSample)
	idle, err := await(ctx, patience, tableSample, read)
	switch {
	case errors.Is(err, os.ErrNotExist):
		fmt.Fprintln(progress, "cannot tell whether the machine is idle:", err)
		return nil
	case err != nil:
		return err
	case !idle:
		return fmt.Errorf("%w after %v: stop the other work, or set %s=0 to measure anyway", ErrBusy, patience, WaitVariable)
	}
	confirmed.Store(true)
	return nil
}
