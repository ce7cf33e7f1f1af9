package gatedir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/ticketing-go/ticketing/internal/durable"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// The errors of [Dir.CheckStart].
var (
	ErrBackup     = errors.New("it is a backup")
	ErrServerOnly = errors.New("it holds the state of a server, and none of a gate")
	ErrNested     = errors.New("its subdirectory " + ServerDir + " holds a whole gate instead of a server")
	ErrUnfinished = errors.New("its recovery did not finish")
)

// recoverAdvice fits every directory that a gate refuses, because a recovery needs an empty one.
const recoverAdvice = "Move it away, and run `ticketingd recover BACKUP DATA_DIR` with the gate's whole backup (docs/RECOVERY.md)"

// CheckStart returns an error if a gate that started in d would lose the queue, or serve an outdated one. ownServer is false for a
// gate that uses a cluster. The error says what to do.
func (d Dir) CheckStart(ownServer bool) error {
	isBackup, _ := storelayout.IsBackup(d.Server) // the server reports a file that it cannot read
	switch {
	case input.Exists(d.file(UnfinishedFile)):
		return fmt.Errorf("%s: %w. %s", d.Path, ErrUnfinished, recoverAdvice)
	case !ownServer:
		return nil
	case isBackup:
		return fmt.Errorf("%s: %w, so its queue is outdated and its door may be open. %s", d.Path, ErrBackup, recoverAdvice)
	case storelayout.HoldsState(d.Path) && !storelayout.HoldsState(d.Server):
		return fmt.Errorf("%s: %w, so the gate would open its door with an empty queue. If a node uses it, keep it, "+
			"and name another directory for the gate. Otherwise: %s", d.Path, ErrServerOnly, recoverAdvice)
	case At(d.Server).Exists() && !storelayout.HoldsState(d.Server):
		return fmt.Errorf("%s: %w, so the gate would open its door with an empty queue. %s", d.Path, ErrNested, recoverAdvice)
	}
	return nil
}

// Exists reports whether a gate has left its own files in d.
func (d Dir) Exists() bool {
	return input.Exists(d.file(StateFile)) || input.Exists(d.file(SecretFile))
}

// UsesCluster reports whether the gate was last started with --ticketing.
func (d Dir) UsesCluster() bool {
	state, err := d.ReadState()
	hasStarted := state.Flags.Semaphore != "" || state.SecretFingerprint != "" // a start need not apply flags to a semaphore
	return err == nil && hasStarted && !state.Flags.OwnServer
}

// FinishSecretCheck makes the next start an ordinary one, which accepts any secret.
func (d Dir) FinishSecretCheck() error {
	if !input.Exists(d.file(CheckSecretFile)) { // on a read-only file system, Remove would fail even so
		return nil
	}
	if err := os.Remove(d.file(CheckSecretFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.SyncDir(d.Path)
}
