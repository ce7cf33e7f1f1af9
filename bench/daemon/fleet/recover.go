package fleet

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
	cmd.Env = []string{"TMPDIR=" + f.Dir}
	return runRecovery(cmd)
}

// StartEmpty kills all nodes, and starts the members with empty data directories, which may be mount
// points. Options.CLI must be set, or they bootstrap by themselves.
func (f *Fleet) StartEmpty() error {
	f.Kill()
	for _, n := range f.Members {
		entries, _ := os.ReadDir(n.DataDir()) // it may have been moved away
		for _, entry := range entries {
			if err := os.RemoveAll(filepath.Join(n.DataDir(), entry.Name())); err != nil {
				return err
			}
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return nil
}

// RecoverTo follows StartEmpty. It has Options.Bin send source to n, which bootstraps the members
// without a grace period. flags are added to the command.
func (f *Fleet) RecoverTo(ctx context.Context, source string, n *Node, flags ...string) (Recovery, error) {
	cmd := exec.CommandContext(ctx, f.Bin, append([]string{"recover", source, "--to", n.Peer, "--grace", "0"}, flags...)...)
	cmd.Env = append(f.peerEnv(), "TMPDIR="+f.Dir)
	return runRecovery(cmd)
}

func runRecovery(cmd *exec.Cmd) (Recovery, error) {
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
