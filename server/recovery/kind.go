package recovery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// kind says what a path holds. A backup in a directory has the kind of its original, and a
// directory that a node shares with a gate has the node's.
type kind int

const (
	kindMember     kind = iota + 1
	kindStandalone      // with PERSIST=all
	kindTokens          // a standalone node with PERSIST=tokens
	kindGate
	kindArchive // one of the above in a file, or on standard input
	kindBackups // a directory of backups
)

const sourceAdvice = "name a backup, or the data directory of a node or a gate"

// errEmptyDir tells deploy/recovery.sh, by its text, that a volume can be deleted without a copy.
var errEmptyDir = fmt.Errorf("%w: it is empty", store.ErrNoState)

// classify decides what the source of a backup or a recovery is. It does not look for damage.
func classify(path string) (kind, error) {
	if path == standardInput {
		return kindArchive, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return 0, fmt.Errorf("%w; %s", err, sourceAdvice)
	}
	if !info.IsDir() {
		return kindArchive, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return 0, err
	}
	if found, ok := classifyDataDir(path); ok {
		return found, nil
	}

	// A gate's secret or a subdirectory "server" can also lie among backups, so those come first.
	switch {
	case holdsBackups(path):
		return kindBackups, nil
	case storelayout.HoldsState(filepath.Join(path, storelayout.Standalone)):
		return kindStandalone, nil
	case hasGate(path):
		return kindGate, nil
	case len(entries) == 0:
		return 0, fmt.Errorf("%s: %w; %s", path, errEmptyDir, sourceAdvice)
	}
	for _, dir := range []string{path, gatedir.At(path).Server} {
		if err := checkLog(dir); errors.Is(err, storelayout.ErrIdentityLost) {
			return 0, err
		}
	}
	return 0, fmt.Errorf("%s: %w: it has no %s; %s", path, store.ErrNoState, storelayout.Identity, sourceAdvice)
}

// classifyDataDir recognizes a directory that has the identifying files of a node or a gate.
func classifyDataDir(dir string) (found kind, ok bool) {
	gate := gatedir.At(dir)
	hasNode := storelayout.HoldsState(dir)
	switch {
	case !hasNode && isIdentifiedGate(gate):
		return kindGate, true
	case !hasNode:
		return 0, false
	case hasTokenFile(dir):
		return kindTokens, true
	case gate.HasServer() && errors.Is(checkLog(dir), store.ErrNoState):
		return kindGate, true
	case storelayout.HoldsStandaloneLog(dir):
		return kindStandalone, true
	}
	return kindMember, true
}

// isIdentifiedGate reports whether a gate has left more than its secret, which can also lie among backups.
func isIdentifiedGate(gate gatedir.Dir) bool {
	_, err := os.Stat(filepath.Join(gate.Path, gatedir.StateFile))
	return err == nil || (gate.Exists() && gate.HasServer())
}

// holdsBackups ignores the subdirectories in which a gate and a standalone node keep their logs.
func holdsBackups(dir string) bool {
	backups, _ := listBackups(dir)
	return slices.ContainsFunc(backups, func(backup listedBackup) bool {
		name := filepath.Base(backup.path)
		return name != gatedir.ServerDir && name != storelayout.Standalone
	})
}

func hasTokenFile(dir string) bool {
	_, _, err := store.ReadTokenFile(dir)
	return err == nil
}

// checkLog returns the reason why dir has no log to copy, if any. Its node may be running.
func checkLog(dir string) error {
	source, err := store.OpenSource(dir)
	if errors.Is(err, store.ErrDirInUse) {
		return nil
	}
	if err != nil {
		return err
	}
	return source.Close()
}

// logDir returns the directory of the node that keeps the queue of dir.
func (k kind) logDir(dir string) string {
	if k == kindGate {
		return gatedir.At(dir).Server
	}
	return dir
}

// restoreFlags returns the arguments that follow `ticketingd recover BACKUP`.
func (k kind) restoreFlags() string {
	switch k {
	case kindStandalone, kindTokens:
		return "NEW_DIR " + standaloneFlags
	case kindGate:
		return "NEW_DIR --first-token auto --grace 0"
	default:
		return "--to PEER --grace SECONDS"
	}
}
