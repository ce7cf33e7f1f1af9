package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

const backupHelp = `Usage: ticketingd backup DIR DEST
       ticketingd backup --from HOST:PORT[,...] [--keep N] [--server-name NAME] DEST
       ticketingd backup [DIR] -

Copies DIR to the new directory DEST. DIR is the data directory of a member, a standalone node or a gate, which may be running.
It is only read. With PERSIST=tokens it has no queue, and the copy only records how far the tokens had come.

DEST appears once the copy is on disk, and holds every entry that the node had acknowledged when the backup began. Only root and
the owner of DIR can read it. Nothing is overwritten, and a failure leaves no DEST.

With --from, the copy comes over the network, and is one file. DEST is a new file, or a directory in which the file is named after
the time and the cluster. This needs ADMIN_TOKEN_FILE or TICKETING_ADMIN_TOKEN, and room in TMPDIR to verify the copy. For TLS,
set TICKETING_TLS to a CA file or to system-roots. Without TLS, a public address needs TICKETING_TLS=off.

  --from HOST:PORT,...   admin listeners; the first ready node that yields a verified copy is used
  --keep N               after a success, delete all but the newest N backups of the same cluster in DEST
  --server-name NAME     the name that the node's certificate has, if not HOST

With -, one file goes to standard output, also from a member without a quorum. This form is only for nodes: back up a gate to a
directory. DIR is DATA_DIR by default. If you name a directory of backups, the newest one in it is written.
Verify the result with ` + "`ticketingd recover --strict`" + `.

No node starts from DEST: restore it with ` + "`ticketingd recover`" + `. See docs/RECOVERY.md.
`

const clusterReport = "This gate keeps its queue in a cluster, so also back up one of the members.\n"

const restoreAdvice = `The backup is in %s. Never start a node with the backup. To restore it, see docs/RECOVERY.md, and run:
    ticketingd recover %s %s
`

// partialPrefix starts the name of a copy that is not yet verified.
const partialPrefix = ".ticketing-partial-"

// maxCopies bounds the attempts to copy a directory that changes meanwhile.
const maxCopies = 3

// ErrBackupUsage says that the command line of a backup is invalid.
var ErrBackupUsage = errors.New("see ticketingd backup --help")

var (
	errDestExists = errors.New("it already exists: name a new directory")
	errDestInside = errors.New("DEST must be outside DIR")
	errSourceFile = errors.New("it is a file: name a data directory, or copy a backup file with cp")
	errReplaced   = errors.New("it changed its owner during the backup")
	errUnverified = errors.New("the copy failed verification")
)

// Backup runs `ticketingd backup` with the arguments that follow its name. It prints its report to out, and warnings to errs.
// After an error, which includes the end of ctx, no part of the copy is left.
func Backup(ctx context.Context, args []string, out, errs io.Writer) error {
	if slices.Contains(args, "--help") || slices.Contains(args, "-h") {
		_, err := io.WriteString(out, backupHelp)
		return err
	}
	isFlag := func(arg string) bool { return strings.HasPrefix(arg, "-") }
	switch {
	case len(args) == 1 && args[0] == standardInput:
		return backUpToStream(ctx, variable("DATA_DIR"), out, errs)
	case len(args) == 2 && args[1] == standardInput && !isFlag(args[0]):
		return backUpToStream(ctx, args[0], out, errs)
	case slices.ContainsFunc(args, isFlag):
		return backUpRemote(ctx, args, out, errs)
	}
	if len(args) != 2 || slices.Contains(args, "") {
		return fmt.Errorf("name DIR and DEST: %w", ErrBackupUsage)
	}
	return backUpToDir(ctx, args[0], args[1], out, errs)
}

// backUpToDir is Backup for a new directory.
func backUpToDir(ctx context.Context, source, target string, out, errs io.Writer) error {
	dir, err := filepath.EvalSymlinks(source)
	if err != nil {
		return fmt.Errorf("%w; %s", err, sourceAdvice)
	}
	sourceKind, err := classify(dir)
	switch {
	case err != nil:
		return fmt.Errorf("no backup was made: %w", err)
	case sourceKind == kindArchive:
		return fmt.Errorf("%s: %w", displayName(source), errSourceFile)
	case sourceKind == kindBackups:
		return fmt.Errorf("%s: %w", displayName(source), errManyBackups)
	}
	dest, err := resolveDest(dir, target)
	if err != nil {
		return fmt.Errorf("%s: %w", target, err)
	}
	b := backup{dir: dir, dest: dest, kind: sourceKind, errs: errs}
	if err := b.run(ctx); err != nil {
		return fmt.Errorf("no backup was made: %w", err)
	}
	fmt.Fprintln(out, b.report)
	if hasGate(dest) {
		b.reportGate(out)
	}
	warnOfServerOnly(dir, "back up", errs)
	fmt.Fprintf(out, restoreAdvice, target, input.ShellWord(target), sourceKind.restoreFlags())
	return nil
}

// resolveDest returns dest without symbolic links. It creates no parent, because a missing one may be a disk that is not mounted.
func resolveDest(dir, dest string) (string, error) {
	parent, name := filepath.Split(strings.TrimRight(dest, "/"))
	parent, err := filepath.EvalSymlinks(parent + ".")
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("%w: create the parent directory first", err)
	}
	if err != nil {
		return "", err
	}
	dest = filepath.Join(parent, name)
	_, err = os.Lstat(dest)
	switch {
	case err == nil:
		return "", errDestExists
	case !errors.Is(err, fs.ErrNotExist):
		return "", err
	case isWithin(parent, dir):
		return "", errDestInside
	}
	return dest, nil
}

// isWithin reports whether the directory at path is dir, or lies below it.
func isWithin(path, dir string) bool {
	for !isSameFile(path, dir) {
		parent := path + "/.."
		if _, err := os.Stat(parent); err != nil || isSameFile(parent, path) {
			return false
		}
		path = parent
	}
	return true
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// backup is one run of the command.
type backup struct {
	dir, dest string
	kind      kind // of dir, and so of its copy
	errs      io.Writer
	report    string // what the verified copy is good for
}

// reportGate says what else a recovery of the gate needs.
func (b *backup) reportGate(out io.Writer) {
	copied := gatedir.At(b.dest)
	if copied.LacksSecret() {
		fmt.Fprintf(b.errs, secretWarning, "the backup", "Keep a copy of it too.")
	}
	warnOfUncopied(gatedir.At(b.dir), copied, b.errs)
	fmt.Fprint(out, flagsReminder)
}

// run repeats a copy that fails verification, but only if the node's progress can explain that.
func (b *backup) run(ctx context.Context) error {
	var previous map[string]mark
	var failure error
	for range maxCopies {
		marks, err := readMarks(b.dir)
		if err == nil && len(marks) == 0 {
			_, err = b.verifyWithoutLog(b.dir)
		}
		if err != nil {
			return err
		}
		if failure != nil && maps.Equal(marks, previous) {
			break
		}
		failure = b.attempt(ctx, marks)
		if !errors.Is(failure, errUnverified) {
			break
		}
		previous = marks
	}
	return failure
}

// mark is the file "acked" as it was before the copy began.
type mark struct {
	content string
	owner   int
}

func readMark(path string) (mark, error) {
	file, err := os.Open(path)
	if err != nil {
		return mark{}, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return mark{}, err
	}
	owner, _ := ownerOf(info)
	content, err := io.ReadAll(file)
	return mark{string(content), owner}, err
}

// readMarks returns the file "acked" by its path. It records the last acknowledged entry, so a log that is copied
// afterwards must reach it. Only a directory that needs no log may have none.
func readMarks(dir string) (map[string]mark, error) {
	marks := map[string]mark{}
	for _, path := range slices.Concat(store.AckedFiles(dir), store.AckedFiles(gatedir.At(dir).Server)) {
		found, err := readMark(path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			continue
		}
		if err != nil {
			return nil, err
		}
		marks[path] = found
	}
	return marks, nil
}

// verifyWithoutLog returns the report for a node with PERSIST=tokens or a gate that uses a cluster, and says what is wrong with any
// other directory.
func (b *backup) verifyWithoutLog(dir string) (string, error) {
	token, lease, err := store.ReadTokenFile(dir)
	if err == nil {
		return fmt.Sprintf(tokensReport, token, lease), nil
	}
	if !errors.Is(err, store.ErrNoState) {
		return "", err
	}
	gate := gatedir.At(dir)
	if gate.UsesCluster() {
		return clusterReport, nil
	}
	if state, _ := gate.ReadState(); state.Flags.OwnServer && !gate.HasServer() {
		return "", fmt.Errorf("%s is missing: if the gate names another directory for its queue when it starts, back up that one", gate.Server)
	}
	if err := checkLog(b.kind.logDir(dir)); err != nil {
		return "", err
	}
	return "", fmt.Errorf(`%s is damaged: its file "acked" is missing`, dir)
}

// attempt builds the copy under a hidden name, so that what a killed process leaves is not taken for a backup.
func (b *backup) attempt(ctx context.Context, marks map[string]mark) (err error) {
	parent := filepath.Dir(b.dest)
	made, err := os.MkdirTemp(parent, partialPrefix)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(made))
		}
	}()

	if err := copyTree(ctx, b.dir, made, marks, b.errs); err != nil {
		return err
	}
	verify := b.verifyLogs
	if len(marks) == 0 {
		verify = b.verifyWithoutLog
	}
	b.report, err = verify(made)
	if err != nil {
		return fmt.Errorf("%w: %s", errUnverified, strings.ReplaceAll(oneLine(err), made, b.dir))
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// os.Rename replaces neither a file nor a directory with a directory.
	if err := os.Rename(made, b.dest); err != nil {
		return err
	}
	made = b.dest
	return syncPath(parent)
}

// verifyLogs verifies the log of a gate's server and that of a node, which may share a directory.
func (b *backup) verifyLogs(dir string) (string, error) {
	gate := gatedir.At(dir)
	if b.kind == kindGate || storelayout.HoldsState(gate.Server) {
		report, err := b.verifyGateLog(gate)
		if err != nil || b.kind == kindGate || b.kind == kindTokens {
			return report, err
		}
	}
	warnOfUnusedQueue(b.dir, b.errs)
	return b.verifyLog(dir)
}

// verifyGateLog does not report a queue that the gate has stopped using.
func (b *backup) verifyGateLog(gate gatedir.Dir) (string, error) {
	report, err := b.verifyLog(gate.Server)
	if err == nil && gate.UsesCluster() {
		return clusterReport, nil
	}
	return report, err
}

// verifyLog reads the copy as `ticketingd recover --strict` does, and returns the report.
func (b *backup) verifyLog(path string) (string, error) {
	source, err := store.OpenSource(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = source.Close() }()
	found, err := read(source)
	if err != nil {
		return "", err
	}
	if !found.history.Complete {
		return "", errors.Join(errors.New("it may lack acknowledged entries"), errors.Join(found.history.Damage...))
	}
	for _, fault := range found.history.Damage {
		fmt.Fprintf(b.errs, "warning: the copy is complete, but a part that it does not need is unreadable: %s\n", oneLine(fault))
	}
	if source.Removed() {
		fmt.Fprintf(b.errs, removedWarning, b.dir)
	}
	var report strings.Builder
	report.WriteString("A recovery from this backup would have this result:\n")
	found.print(&report)
	return report.String(), nil
}
