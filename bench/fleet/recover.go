package fleet

import (
	"context"
	"fmt"
	"os/exec"
	"syscall"
)

// Recovery is the outcome of a `ticketingd recover`.
type Recovery struct {
	Output  string // the report and any warnings
	PeakRSS int64  // bytes, on Linux
}

// RecoverInto kills all nodes, deletes their data directories, and has Options.Bin recover source into that of n. source must not
// be one of them. flags are added to the command.
func (f *Fleet) RecoverInto(ctx context.Context, source string, n *Node, flags ...string) (Recovery, error) {
	f.Kill()
	for _, node := range f.Nodes {
		if err := node.Forget(); err != nil {
			return Recovery{}, err
		}
	}
	cmd := exec.CommandContext(ctx, f.Bin, append([]string{"recover", source, n.DataDir()}, flags...)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return Recovery{}, fmt.Errorf("fleet: recover: %w: %s", err, out)
	}
	recovery := Recovery{Output: string(out)}
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		recovery.PeakRSS = int64(usage.Maxrss) << 10 //nolint:unconvert // the field has 32 bits on some systems
	}
	return recovery, nil
}

// StartRecovered follows RecoverInto in a cluster. It starts the members that are not running, bootstraps them at n without a grace
// period, and waits until all are ready.
func (f *Fleet) StartRecovered(ctx context.Context, n *Node, firstToken uint64) error {
	if firstToken == 0 {
		return fmt.Errorf("fleet: first token %d: must be at least 1", firstToken)
	}
	for _, member := range f.Members {
		if member.Running() {
			continue
		}
		if err := member.Start(); err != nil {
			return err
		}
	}
	if err := f.init(ctx, n, firstToken); err != nil {
		return err
	}
	return f.ready(ctx)
}
