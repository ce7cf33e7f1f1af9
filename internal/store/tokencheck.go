package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// ErrSuperseded says that a running node has lost its lock file, and that single.json is now that of
// another start. The node must stop, because both could grant the same key.
var ErrSuperseded = errors.New("another node has started in this directory, or its files were copied there: stop every node " +
	`that uses it, and follow "A file is damaged" in docs/RUNBOOK.md`)

// Repair verifies single.json and the lock file, and returns the damage that it finds. It writes them
// again, unless the directory may have been replaced or single.json may record tokens that this node
// does not know: then err wraps ErrBeyondRepair, and also ErrSuperseded if the node must stop. If it
// lacks a file descriptor to verify them, it returns no damage, and the previous call's err.
func (t *TokenFile) Repair() (damage, err error) {
	file, damage := t.verify()
	if outOfDescriptors(damage) {
		return nil, t.repairErr
	}
	t.repairErr = t.repair(file, damage)
	return damage, t.repairErr
}

func (t *TokenFile) repair(file startFile, damage error) error {
	if damage == nil {
		return markLock(t.lock.file, standaloneMark) // a full disk may have left a new lock file empty
	}
	doubt := t.verifyLock()
	lockIsLost := errors.Is(doubt, fs.ErrNotExist) || errors.Is(doubt, errReplaced)
	// While the node has its lock file, no other can start, and a different single.json is only damage.
	if lockIsLost && errors.Is(t.checkOverwrite(), errReplaced) {
		return fmt.Errorf("DATA_DIR %s: %w: %w", t.dir, ErrBeyondRepair, ErrSuperseded)
	}
	if lockIsLost {
		doubt = t.verifyDir()
	}
	if doubt == nil {
		doubt = t.checkOverwrite()
	}
	if unreadable(doubt) {
		return doubt
	}
	if doubt != nil || exists(t.dir, refusedName) {
		return fmt.Errorf("%w: %w", ErrBeyondRepair, errors.Join(damage, doubt))
	}
	if lockIsLost {
		if err := t.restoreLock(); err != nil {
			return err
		}
	}
	return file.restore()
}

// restoreLock takes a new lock file in place of a lost one, without which a second node could start.
// It takes the lock as a start does, so that only one of the two gets it.
func (t *TokenFile) restoreLock() error {
	lock, err := os.OpenFile(filepath.Join(t.dir, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	doubt := lockFile(lock)
	if errors.Is(doubt, syscall.EWOULDBLOCK) {
		doubt = ErrDirInUse
	}
	if doubt == nil {
		// Another node may have started and ended since the last look.
		doubt = errors.Join(t.verifyDir(), t.checkOverwrite())
	}
	if unreadable(doubt) {
		return errors.Join(doubt, lock.Close())
	}
	if doubt != nil {
		return errors.Join(fmt.Errorf("%w: %w", ErrBeyondRepair, doubt), lock.Close())
	}
	_ = t.lock.file.Close() // no start in this directory can open that file
	t.lock.file = lock
	return errors.Join(markLock(lock, standaloneMark), syncDir(t.dir))
}

// verify returns single.json as it should be, and any damage to it or to the lock file.
func (t *TokenFile) verify() (startFile, error) {
	dir := noteDir(t.dir) // before the lock file shows that it is the node's own
	content, err := encodeJSON(t.now)
	file := &knownJSON[singleFile]{dir: dir, name: singleName, content: content}
	switch doubt := t.verifyLock(); {
	case errors.Is(doubt, errReplaced):
		return file, doubt
	case errors.Is(doubt, fs.ErrNotExist):
		err = errors.Join(err, doubt)
	}
	return file, errors.Join(err, file.verify())
}

func (t *TokenFile) verifyLock() error {
	lock, err := t.lock.file.Stat()
	if err != nil {
		return err
	}
	return verifySameFile(filepath.Join(t.dir, lockName), lock)
}

// verifyDir fails unless a directory that has lost its lock file is still the node's own, as one that
// was only emptied is. A single.json would spoil the state of a member or a recovery.
func (t *TokenFile) verifyDir() error {
	if exists(t.dir, identityName) {
		return fmt.Errorf("%s: %w", filepath.Join(t.dir, identityName), errReplaced)
	}
	return t.known.verify()
}

// checkOverwrite fails if single.json records tokens of another node or a later start. A lost file or
// an older copy passes: a refusal would end the node, and its next start would repeat tokens.
func (t *TokenFile) checkOverwrite() error {
	var found singleFile
	err := readJSON(t.dir, singleName, &found)
	if outOfDescriptors(err) {
		return err
	}
	if err == nil && found.supersedes(t.now) {
		return fmt.Errorf("%s: %w", filepath.Join(t.dir, singleName), errReplaced)
	}
	return nil
}

// supersedes reports whether f is of another token sequence than own, or may know of tokens that own
// does not: it is of a later start, reserves more, or refers to a log.
func (f singleFile) supersedes(own singleFile) bool {
	foreign := f.Sequence != own.Sequence && f.Sequence != peers.ClusterID{}
	ahead := f.Reserved > own.Reserved || f.Version > own.Version
	return foreign || f.Starts > own.Starts || (ahead && !f.failsChecksum())
}
