// Package recovery implements `ticketingd recover`, which turns one data directory of a lost cluster, node or gate into the
// starting state of a new one, and `ticketingd backup`, which makes a verified copy of such a directory.
// See docs/RECOVERY.md.
package recovery

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

// Run runs `ticketingd recover` with the arguments that follow its name. It prints its report to out, and warnings to errs. An error in
// the arguments is ErrUsage.
func Run(args []string, out, errs io.Writer) error {
	return RunContext(context.Background(), args, out, errs)
}

// RunContext is Run, and stops when ctx ends. It leaves no unpacked backup behind.
func RunContext(ctx context.Context, args []string, out, errs io.Writer) error {
	cmd, err := parse(args)
	if err != nil {
		return err
	}
	if cmd.help {
		_, err := io.WriteString(out, help)
		return err
	}
	if cmd.to != nil {
		return recoverTo(ctx, cmd, out, errs)
	}
	cmd.kind, err = classify(cmd.oldDir)
	if err != nil {
		return err
	}
	err = withDirectory(ctx, cmd, func(cmd command) error { return recoverDir(ctx, cmd, out, errs) })
	if err != nil || cmd.kind != kindArchive {
		return err
	}
	if heir, err := ownerOfPath(cmd.newDir); err == nil && heir.user == 0 && os.Geteuid() == 0 {
		fmt.Fprintf(errs, ownerWarning, cmd.newDir, "they belong to root")
	}
	return nil
}

func recoverDir(ctx context.Context, cmd command, out, errs io.Writer) error {
	if cmd.autoToken {
		first, err := autotoken.At(time.Now())
		if err != nil {
			return err
		}
		cmd.standalone.FirstToken = first
	}
	switch cmd.kind {
	case kindBackups:
		return printBackups(cmd, out, errs)
	case kindGate:
		return recoverOnlyGate(ctx, cmd, out, errs)
	case kindTokens:
		return recoverTokenDir(ctx, cmd, out, errs)
	default:
		return recoverNode(ctx, cmd, out, errs)
	}
}

// recoverNode is Run for a member, or a standalone node with PERSIST=all.
func recoverNode(ctx context.Context, cmd command, out, errs io.Writer) error {
	source, err := store.OpenSource(cmd.oldDir)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	if cmd.newDir != "" {
		if err := source.CheckTarget(cmd.newDir); err != nil {
			return err
		}
	}
	found, err := inspect(ctx, source, cmd, out, errs)
	if err != nil {
		return err
	}
	if cmd.newDir == "" {
		return recoverSharingGate(ctx, cmd, out, errs)
	}
	if err := checkSharingGate(ctx, cmd); err != nil {
		return err
	}
	gate, isGateServer := gateOf(cmd.newDir)
	if isGateServer {
		cmd.standalone = found.gateTerms(cmd.standalone)
	}
	if err := writeNode(cmd, errs, func() error { return found.write(source, cmd.newDir, cmd.standalone) }); err != nil {
		return err
	}
	if isGateServer {
		finishGateServer(gate, out, errs)
		return nil
	}
	warnOfServerOnly(cmd.oldDir, "recover", errs)
	printNextSteps(out, cmd)
	if found.state.Paused > 0 {
		fmt.Fprint(out, "Then resume each semaphore. "+openingNote)
	}
	return recoverSharingGate(ctx, cmd, out, errs)
}

// inspect reads the source, and prints what it holds.
func inspect(ctx context.Context, source *store.Source, cmd command, out, errs io.Writer) (*result, error) {
	found, err := read(source)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", cmd.oldDir, oneLine(err))
	}
	found.print(out)
	warnOfUnusedQueue(cmd.oldDir, errs)
	for _, fault := range found.history.Damage {
		fmt.Fprintf(errs, "warning: %s is damaged or incomplete, so its node may have had a later state: %s\n", cmd.oldName, oneLine(fault))
	}
	if source.Removed() {
		fmt.Fprintf(errs, removedWarning, cmd.oldName)
	}
	if cmd.strict && !found.history.Complete {
		return nil, fmt.Errorf("%s: %w", cmd.oldName, errIncomplete)
	}
	if cmd.strict && source.Removed() {
		return nil, fmt.Errorf("%s: %w", cmd.oldName, errRemoved)
	}
	if cmd.autoToken {
		if err := autotoken.CheckState(cmd.standalone.FirstToken, found.about.HighestToken, found.about.LastEntry); err != nil {
			return nil, err
		}
	}
	return found, context.Cause(ctx)
}

const removedWarning = "warning: %s belongs to a member that was removed from its cluster, so it lacks all that happened since. " +
	"Use a current member, if there is one.\n"

var (
	errIncomplete = errors.New("it may lack acknowledged entries: use another backup or member, or restore an earlier state with --accept-loss")
	errRemoved    = errors.New("its state ends at the member's removal: use a current member, or restore that state with --accept-loss")
)

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// result is what a directory has yielded.
type result struct {
	table   *locktable.Recovery
	history store.Salvaged
	state   locktable.RecoveredState
	about   store.Recovered
	terms   peers.Terms // of the bootstrap
}

var errNewerFormat = errors.New("it was written by a newer version: recover with that version")

// checkFormat checks the first byte of a record or snapshot.
func checkFormat(b []byte) error {
	if len(b) > 0 && b[0] > locktable.LatestFormat() {
		return fmt.Errorf("%w (log format %d)", errNewerFormat, b[0])
	}
	return nil
}

func read(source *store.Source) (*result, error) {
	table := locktable.NewRecovery()
	restore := func(r io.Reader) error {
		in := bufio.NewReader(r)
		format, _ := in.Peek(1) // Restore meets any error again
		if err := checkFormat(format); err != nil {
			return err
		}
		return table.Restore(in)
	}
	replay := func(record []byte) error {
		if err := checkFormat(record); err != nil {
			return err
		}
		return table.Replay(record)
	}
	history, err := source.Read(restore, replay)
	if err != nil {
		return nil, err
	}

	state := table.Finish()
	floor := max(source.ID.Terms.FirstToken, 1) - 1 // the log may end before the start entry that applies it
	about := store.Recovered{From: source.ID.Cluster, HighestToken: max(uint64(state.HighestToken), floor), Format: state.Format}
	about.LastEntry = state.LastRecord
	if about.LastEntry.IsZero() {
		about.LastEntry = history.SnapshotTime
	}
	return &result{table: table, history: history, state: state, about: about, terms: source.ID.Terms}, nil
}

func (r *result) write(source *store.Source, dir string, standalone *peers.Terms) error {
	about := r.about
	about.Standalone = standalone
	if standalone != nil {
		if err := about.CheckFirstToken(standalone.FirstToken, "--first-token"); err != nil {
			return err
		}
	}
	return source.WriteRecovered(dir, about, r.table.WriteSnapshot, func(written io.Reader) error {
		_, err := locktable.ReadSnapshot(written)
		return err
	})
}

func printRow(out io.Writer, name, format string, args ...any) {
	fmt.Fprintf(out, "%-15s%s\n", name+":", fmt.Sprintf(format, args...))
}

func (r *result) print(out io.Writer) {
	printRow(out, "cluster", "%s", r.about.From)
	printRow(out, "term", "%d", r.history.Term)
	printRow(out, "index", "%d", r.history.Index)
	printRow(out, "last entry", "%s", r.lastEntry())
	printRow(out, "highest token", "%d", r.about.HighestToken)
	printRow(out, "semaphores", "%d kept, %d of them paused", r.state.Semaphores, r.state.Paused)
	printRow(out, "waiters", "%d kept, %d of them back from an offer or a recent admission", r.state.Waiters, r.state.Returned)
	printRow(out, "holders", "%d dropped", r.state.Dropped)
}

func (r *result) lastEntry() string {
	switch {
	case !r.state.LastRecord.IsZero():
		return r.state.LastRecord.UTC().Format(time.RFC3339)
	case !r.history.SnapshotTime.IsZero():
		return r.history.SnapshotTime.UTC().Format(time.RFC3339) + " or earlier"
	}
	return "unknown"
}

func printNextSteps(out io.Writer, cmd command) {
	fmt.Fprintf(out, "\nThe starting state is in %s. ", cmd.newDir)
	if cmd.standalone != nil {
		fmt.Fprintln(out, "Start the standalone node with it and PERSIST=all.")
		return
	}
	fmt.Fprintln(out, "Start one member with it and the others empty, then run:")
	fmt.Fprintln(out, "    ticketing init --peer PEER_ADDRESS_OF_THAT_MEMBER --first-token auto --grace SECONDS")
	fmt.Fprintln(out, "A standalone node with PERSIST=all takes FIRST_TOKEN=auto and GRACE instead.")
}
