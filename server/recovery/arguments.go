package recovery

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/peerenv"
	"github.com/ticketing-go/ticketing/internal/peers"
)

const help = `Usage: ticketingd recover BACKUP --to PEER[,PEER] [--grace SECONDS]
       ticketingd recover BACKUP NEW_DIR [--first-token auto --grace SECONDS]
       ticketingd recover BACKUP

Restores the semaphores, paused, and their waiters, without any holder. Stop every former member first.

BACKUP is a backup, or the data directory of a stopped member, standalone node or gate, and is only read. A tar file, or - for one
on standard input, is unpacked in TMPDIR. If you name a directory of backups, --to takes the newest one in it.

With --to, the command bootstraps a cluster with that state. Every member must run. It changes nothing unless all are empty,
and is safe to repeat. It needs PEER_TOKEN_FILE or PEER_TOKEN, and for TLS also PEER_TLS_CERT, PEER_TLS_KEY and PEER_TLS_CA.

With NEW_DIR, which must be empty, it writes the data directory of a standalone node or a gate.
With neither, it prints what BACKUP holds, or lists a directory of backups.

It restores nothing from a BACKUP that may lack a part of its node's last acknowledged state, unless you give --accept-loss.

  --to PEER,...     the peer address of one or more members (default port 6225)
  --wait SECONDS    how long --to waits for the members (default 60)
  --first-token N   first fencing token; auto, the default with --to, is the time in microseconds
  --grace SECONDS   how long to grant nothing, so that the former leases expire; with --to, the longest possible lease by default
  --accept-loss     restore what is left of a damaged, incomplete or outdated BACKUP
  --strict          fail for such a BACKUP even if it is only printed

See docs/RECOVERY.md.
`

// maxGrace exceeds every lease that a listener admits.
const maxGrace = 24 * time.Hour

// ErrUsage says that the command line is invalid.
var ErrUsage = errors.New("see ticketingd recover --help")

func usagef(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), ErrUsage)
}

// command is a parsed command line.
type command struct {
	help           bool
	strict         bool // a loss of state is an error, and not a warning
	oldDir, newDir string
	oldName        string // what messages call oldDir
	kind           kind   // of oldDir; parse does not set it
	standalone     *peers.Terms
	autoToken      bool // recoverDir takes the first token of standalone from the clock
	to             *destination
}

// newFlagSet returns a parser that prints nothing, and accepts flags between other arguments.
func newFlagSet() *pflag.FlagSet {
	flags := pflag.NewFlagSet("ticketingd", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	return flags
}

func parse(args []string) (command, error) {
	to := destination{wait: peers.NameDelay}
	terms := peers.Bootstrap{AutoToken: true}
	flags := newFlagSet()
	strict := flags.Bool("strict", false, "")
	acceptLoss := flags.Bool("accept-loss", false, "")
	flags.Func("to", "", to.addPeers)
	flags.Func("wait", "", to.setWait)
	flags.Func("first-token", "", func(value string) error { return setFirstToken(&terms, value) })
	flags.Func("grace", "", func(value string) error { return setGrace(&terms, value) })
	err := flags.Parse(args)
	if errors.Is(err, pflag.ErrHelp) {
		return command{help: true}, nil
	}
	if err != nil {
		return command{}, usagef("%v", err)
	}
	if flags.NArg() == 0 || flags.NArg() > 2 || slices.Contains(flags.Args(), "") {
		return command{}, usagef("name BACKUP, and optionally NEW_DIR or --to")
	}

	cmd := command{oldDir: flags.Arg(0), oldName: displayName(flags.Arg(0)), newDir: flags.Arg(1)}
	restores := cmd.newDir != "" || flags.Changed("to")
	cmd.strict = *strict || (restores && !*acceptLoss)
	hasToken, hasGrace := flags.Changed("first-token"), flags.Changed("grace")
	switch {
	case *strict && *acceptLoss:
		return command{}, usagef("with --accept-loss, omit --strict")
	case flags.Changed("to") && cmd.newDir != "":
		return command{}, usagef("with --to, name one BACKUP and no NEW_DIR")
	case flags.Changed("to"):
		to.bootstrap = terms
		cmd.to = &to
	case flags.Changed("wait"):
		return command{}, usagef("--wait needs --to")
	case hasToken && hasGrace && cmd.newDir != "":
		cmd.standalone = &peers.Terms{FirstToken: terms.FirstToken, Grace: time.Duration(*terms.Grace) * time.Second}
		cmd.autoToken = terms.AutoToken
	case hasToken || hasGrace:
		return command{}, usagef("without --to, --first-token and --grace need each other, and NEW_DIR")
	}
	return cmd, nil
}

func (d *destination) addPeers(list string) error {
	addresses := input.List(list)
	if len(addresses) == 0 || strings.HasPrefix(list, "-") {
		return errors.New("name the peer address of a member")
	}
	for _, address := range addresses {
		d.peers = append(d.peers, peerenv.Address(address))
	}
	return nil
}

func (d *destination) setWait(value string) error {
	wait, ok := input.Duration(value, time.Second)
	if !ok {
		return errors.New("must be a number of seconds")
	}
	d.wait = wait
	return nil
}

func setFirstToken(terms *peers.Bootstrap, value string) error {
	if autotoken.Is(value) {
		terms.FirstToken, terms.AutoToken = 0, true
		return nil
	}
	first, ok := input.Count(value)
	if !ok || first == 0 || first > uint64(locktable.LastToken) {
		return fmt.Errorf("must be auto, or in 1..%d", uint64(locktable.LastToken))
	}
	terms.FirstToken, terms.AutoToken = first, false
	return nil
}

func setGrace(terms *peers.Bootstrap, value string) error {
	grace, ok := input.Duration(value, time.Second)
	if !ok || grace > maxGrace || grace%time.Second != 0 {
		return fmt.Errorf("must be 0 to %d seconds", maxGrace/time.Second)
	}
	terms.Grace = new(uint64(grace / time.Second))
	return nil
}
