package launch

import (
	"context"
	"net/url"
	"regexp"
	"slices"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// Gate starts a gate of this release or an earlier one, and returns when it accepts connections. o.Bin is the program `ticketing`,
// and o.Args are the gate's flags. Without --listen, the room is on a free loopback port, and without --data-dir, the gate keeps nothing.
//
// The process's Addr is that of the room, and its Admin that of the metrics.
func Gate(ctx context.Context, o daemon.Options) (*daemon.Process, error) {
	// Of a repeated flag, the last counts. Earlier releases would take "off" for the name of a directory.
	o.Args = slices.Concat([]string{"gate", "--listen", daemon.Loopback(0), "--data-dir="}, o.Args)
	gate, err := start(ctx, o, func(gate *daemon.Process) bool { return Printed(gate, "room") != "" })
	if err != nil {
		return nil, err
	}
	gate.Addr = printedHost(gate, "room")
	gate.Admin = printedHost(gate, "metrics")
	return gate, nil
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
