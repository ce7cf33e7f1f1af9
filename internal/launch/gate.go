// Package launch starts `ticketing gate` as a process, for tests, drills and benchmarks.
package launch

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const (
	startTimeout = time.Minute
	lookInterval = 10 * time.Millisecond
)

// Gate starts a gate of this release or an earlier one, and returns when it accepts connections. o.Bin is the program `ticketing`,
// and o.Args are the gate's flags. Without --listen, the room is on a free loopback port. o.Log must be nil.
//
// The process's Addr is that of the room, and its Admin that of the metrics. The caller ends it.
func Gate(ctx context.Context, o daemon.Options) (*daemon.Process, error) {
	o.Args = slices.Concat([]string{"gate", "--listen", daemon.Loopback(0)}, o.Args) // of a repeated flag, the last counts
	gate, err := daemon.Start(o)
	if err != nil {
		return nil, err
	}
	if err := awaitRoom(ctx, gate); err != nil {
		gate.Kill()
		return nil, fmt.Errorf("cannot start a gate: %w: %s", err, gate.Log())
	}
	gate.Addr = printedHost(gate, "room")
	gate.Admin = printedHost(gate, "metrics")
	return gate, nil
}

func awaitRoom(ctx context.Context, gate *daemon.Process) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, daemon.ErrNotReady)
	defer cancel()
	for Printed(gate, "room") == "" {
		select {
		case <-gate.Exited():
			return errors.Join(daemon.ErrNotReady, gate.EndedByItself())
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(lookInterval):
		}
	}
	return nil
}

// Printed returns what a gate has printed at its start after a label such as "room" or "dashboard", or "".
func Printed(gate *daemon.Process, label string) string {
	line := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(label) + `  +(\S+)\n`).FindStringSubmatch(gate.Log())
	if line == nil {
		return ""
	}
	return line[1]
}

func printedHost(gate *daemon.Process, label string) string {
	address, err := url.Parse(Printed(gate, label))
	if err != nil {
		return ""
	}
	return address.Host
}
