package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// gateTokenMargin is how many tokens a recovered gate skips by default. Its tokens reach no shop, and only order its audit log.
const gateTokenMargin = 1_000_000

const clusterNote = "This gate keeps its queue in a cluster, which has its own backup and recovery.\n"

const formerQueueNote = "A recovery also keeps its former queue, with paused doors. The gate uses that only if it starts without --ticketing.\n"

const unusedQueueWarning = "warning: the gate of %s has stopped using this queue, and keeps its current one in a cluster.\n"

const secretWarning = "warning: %s lacks the secret that signs this gate's tickets (" + gatedir.SecretSources + "). " +
	"%s With another secret, every buyer loses their place.\n"

const gateNextSteps = `
The gate's directory is in %[1]s. Start the gate with it as --data-dir, and with its former flags and secret.
`

const resumeSteps = `Its doors are paused. Once the shop has room, list them, and resume each:
    ticketing semaphore list --data-dir %[1]s
    ticketing semaphore resume NAME --data-dir %[1]s
` + openingNote

const openingNote = "Resuming keeps a future opening, so resume those of later sales too, or they will never open.\n"

// gateOf returns the gate whose own server has the data directory at path.
func gateOf(path string) (gate gatedir.Dir, found bool) {
	path, err := filepath.Abs(path)
	gate = gatedir.At(filepath.Dir(path))
	return gate, err == nil && gate.Server == path && gate.Exists()
}

// warnOfServerOnly warns if dir is a part of a gate's directory. verb says what to do with the whole.
func warnOfServerOnly(dir, verb string, errs io.Writer) {
	if gate, ok := gateOf(dir); ok {
		fmt.Fprintf(errs, "warning: this is only the server of a gate, and no gate starts from it. For the gate, %s %s instead.\n", verb, gate.Path)
	}
}

// warnOfUnusedQueue warns if dir belongs to the former server of a gate that has moved to a cluster.
func warnOfUnusedQueue(dir string, errs io.Writer) {
	if gate, ok := gateOf(dir); ok && gate.UsesCluster() {
		fmt.Fprintf(errs, unusedQueueWarning, gate.Path)
	}
}

// recoverOnlyGate is Run for the whole directory of a gate.
func recoverOnlyGate(ctx context.Context, cmd command, out, errs io.Writer) error {
	if cmd.newDir != "" {
		if err := store.CheckTarget(cmd.oldDir, cmd.newDir); err != nil {
			return err
		}
	}
	return recoverGate(ctx, cmd, writeGate, out, errs)
}

// gateWriter writes a gate to NEW_DIR. writeServer is nil for a gate without a server of its own.
type gateWriter func(cmd command, writeServer func(dir string) error, errs io.Writer) error

// recoverGate prints what the gate of OLD_DIR holds, and calls write if there is a NEW_DIR.
func recoverGate(ctx context.Context, cmd command, write gateWriter, out, errs io.Writer) error {
	old := gatedir.At(cmd.oldDir)
	source, err := store.OpenSource(old.Server)
	var writeServer func(dir string) error
	switch {
	case err == nil:
		defer func() { _ = source.Close() }()
		report := out
		if old.UsesCluster() { // the log is still recovered, for a gate that moves back
			report = io.Discard
		}
		found, err := inspect(ctx, source, cmd, report, errs)
		if err != nil {
			return err
		}
		terms := found.gateTerms(cmd.standalone)
		if err := found.about.CheckFirstToken(terms.FirstToken, "--first-token"); err != nil {
			return err
		}
		writeServer = func(dir string) error { return found.write(source, dir, terms) }
	case !old.UsesCluster() || storelayout.HoldsState(old.Server):
		return err
	}
	if old.UsesCluster() {
		fmt.Fprint(out, clusterNote)
	}
	if old.UsesCluster() && writeServer != nil {
		fmt.Fprint(out, formerQueueNote)
	}
	if old.LacksSecret() {
		fmt.Fprintf(errs, secretWarning, cmd.oldName, "Put it back before the gate starts.")
	}
	if cmd.newDir == "" {
		return nil
	}
	if err := write(cmd, writeServer, errs); err != nil {
		return err
	}
	fmt.Fprintf(out, gateNextSteps, cmd.newDir)
	if !old.UsesCluster() {
		fmt.Fprintf(out, resumeSteps, input.ShellWord(cmd.newDir))
	}
	return nil
}

// gateTerms returns the given terms, or the defaults. A gate needs no grace period, because a permit guards no data.
func (r *result) gateTerms(given *peers.Terms) *peers.Terms {
	return cmp.Or(given, &peers.Terms{FirstToken: r.about.HighestToken + gateTokenMargin})
}

// writeGate fills NEW_DIR in place, because it may be a mount point.
func writeGate(cmd command, writeServer func(dir string) error, errs io.Writer) error {
	if err := createDir(cmd.newDir); err != nil {
		return err
	}
	heir, err := ownerOfPath(cmd.newDir)
	if err == nil && heir.user == 0 {
		heir, err = formerOwner(cmd.oldDir)
	}
	if err != nil {
		return err
	}
	// Until the end, only root can enter the directory, so its owner cannot redirect root's writes with links.
	owner{}.take(cmd.newDir, errs)
	defer heir.take(cmd.newDir, errs)
	if err := store.CheckTarget(cmd.oldDir, cmd.newDir); err != nil {
		return err
	}
	if err := fillGate(gatedir.At(cmd.oldDir), gatedir.At(cmd.newDir), heir, writeServer, errs); err != nil {
		return fmt.Errorf("%w; all of %s must be empty for the next attempt", err, cmd.newDir)
	}
	return nil
}

// unrecovered are the entries of a gate's directory that a recovery does not copy.
var unrecovered = []string{gatedir.ServerDir, gatedir.AccessFile, gatedir.CheckSecretFile, gatedir.UnfinishedFile}

// fillGate keeps UnfinishedFile in the directory until all else is on disk, so that no gate starts with a part of it.
func fillGate(old, gate gatedir.Dir, heir owner, writeServer func(dir string) error, errs io.Writer) error {
	_ = os.Chmod(gate.Path, 0o700) // each entry is private too

	// Until now, others could add a link. Every other entry is created exclusively.
	if _, err := os.Lstat(gate.Server); err == nil {
		return fmt.Errorf("%s: %w", gate.Server, os.ErrExist)
	}
	unfinished := filepath.Join(gate.Path, gatedir.UnfinishedFile)
	if err := createMark(unfinished, heir); err != nil {
		return err
	}
	if writeServer != nil {
		if err := writeServer(gate.Server); err != nil {
			return err
		}
		heir.take(gate.Server, errs)
		giveFiles(gate.Server, errs)
	}

	hasNode := storelayout.HoldsState(gate.Path)
	isOmitted := func(name string) bool {
		if name == storelayout.Refused && !hasNode { // a node that is left out must not start from its copy
			return !storelayout.HoldsState(old.Path)
		}
		return slices.Contains(unrecovered, name) || (hasNode && store.IsNodeEntry(name))
	}
	if err := copyGateFiles(context.Background(), old.Path, gate.Path, isOmitted, heir, errs); err != nil {
		return err
	}
	if err := createMark(filepath.Join(gate.Path, gatedir.CheckSecretFile), heir); err != nil {
		return err
	}
	return errors.Join(os.Remove(unfinished), syncPath(gate.Path))
}

// finishGateServer follows the recovery of only the server of a gate, in that gate's directory.
func finishGateServer(gate gatedir.Dir, out, errs io.Writer) {
	heir, err := ownerOfPath(gate.Path)
	if err == nil {
		err = createMark(filepath.Join(gate.Path, gatedir.CheckSecretFile), heir)
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		fmt.Fprintf(errs, "warning: the gate's first start will not check its secret: %v\n", err)
	}
	fmt.Fprintln(out, "\nThe gate's server has its starting state. Start the gate with its former flags and secret, and resume its doors.")
	fmt.Fprint(out, openingNote)
}

// createMark creates an empty file that survives a crash.
func createMark(path string, heir owner) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if os.Geteuid() == 0 {
		_ = file.Chown(heir.user, heir.group) // a gate only looks whether the file exists
	}
	return errors.Join(file.Sync(), file.Close(), syncPath(filepath.Dir(path)))
}
