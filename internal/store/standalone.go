package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

const (
	// standaloneName is the subdirectory that holds a standalone node's log, laid out like a member's data directory.
	standaloneName = storelayout.Standalone
	// standaloneClient replaces the client address in the identity, so that a standalone node can change its address.
	standaloneClient = "standalone"
)

var errNeedsPersistAll = errors.New("it was written with PERSIST=all, which cannot be undone")

// OpenStandalone locks the data directory of a standalone node that persists all its state, and opens its log.
//
// A directory that is new, or holds only a token file, is migrated first, and bootstrap is called to write the log's first
// entry. The token floor and the grace period become the identity's Terms, and the token sequence its Cluster. Migration is
// atomic and one-way: afterwards OpenTokenFile rejects the directory.
func OpenStandalone(path string, o Options, bootstrap func(*Identity, *State) error) (*Dir, *State, error) {
	lock, err := lockDir(path)
	if err != nil {
		return nil, nil, err
	}
	d := &Dir{Path: filepath.Join(path, standaloneName), outer: path, lock: lock}
	removeUnfinishedSnapshots(d.Path)
	if err := migrateIfNeeded(path, o, bootstrap); err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	if err := markLock(lock.file, standaloneMark); err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	d.known = noteDir(d.Path)
	d.identityFile.track(d.known, identityName)
	d.singleFile.track(noteDir(path), singleName)
	st, err := d.recoverStandalone(o)
	if err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return d, st, nil
}

func migrateIfNeeded(path string, o Options, bootstrap func(*Identity, *State) error) error {
	tokens := &TokenFile{dir: path}
	if err := tokens.readAnyVersion(); err != nil {
		return err
	}
	if tokens.now.Version == logVersion {
		return nil
	}
	if err := tokens.migrate(o, bootstrap); err != nil {
		return fmt.Errorf("DATA_DIR %s: cannot migrate to PERSIST=all (no data was lost): %w", path, err)
	}
	return nil
}

// migrate builds a complete log next to the token file, then commits by replacing the token file. Until then the token file
// is authoritative and may issue more tokens, so the log of an interrupted attempt is discarded.
func (t *TokenFile) migrate(o Options, bootstrap func(*Identity, *State) error) error {
	// A new directory gets its token file first, so that a log without one always means damage.
	t.countStart(1)
	if err := writeJSON(t.dir, singleName, t.now.withChecksum()); err != nil {
		return err
	}
	d := &Dir{Path: filepath.Join(t.dir, standaloneName), ID: Identity{
		Version: 1, Incarnation: peers.NewIncarnation(), Client: standaloneClient, Formed: true, Size: 1,
		Cluster: t.now.Sequence, Terms: peers.Terms{FirstToken: t.first, Grace: t.grace},
	}}
	st, err := d.Create(o)
	if err != nil {
		return err
	}
	if err := errors.Join(bootstrap(&d.ID, st), st.Close(), d.Save(), syncDir(t.dir)); err != nil {
		return err
	}
	t.now.Version = logVersion
	return writeJSON(t.dir, singleName, t.now.withChecksum())
}

func (d *Dir) recoverStandalone(o Options) (*State, error) {
	if err := d.checkStandalone(); err != nil {
		return nil, err
	}
	d.ID.Starts++
	if err := d.Save(); err != nil {
		return nil, err
	}
	return d.Recover(o)
}

// checkStandalone reads the identity and verifies that its log exists.
func (d *Dir) checkStandalone() error {
	err := d.identify(standaloneClient)
	if errors.Is(err, errIdentityLost) {
		return d.cannotStart(fmt.Errorf("%s/%s: %w", standaloneName, identityName, os.ErrNotExist))
	}
	// No setting explains another node's files in this subdirectory.
	if errors.Is(err, errSingleDir) || errors.Is(err, errElsewhere) {
		return d.cannotStart(errStateForeign)
	}
	if err != nil {
		return err
	}
	if !d.ID.Formed {
		return d.cannotStart(fmt.Errorf("%s/%s: %w or is empty", standaloneName, identityName, os.ErrNotExist))
	}
	return d.checkLogFiles()
}

// CheckStandalone is Check for a directory that OpenStandalone will open.
func CheckStandalone(path string) error {
	if err := checkNotBackup(path); err != nil {
		return err
	}
	if d := recoveredAt(path); d != nil {
		return d.checkAdoptable()
	}
	err := Check(path, "")
	if !errors.Is(err, errNeedsPersistAll) {
		return err
	}
	d := &Dir{Path: filepath.Join(path, standaloneName), outer: path}
	if err := d.checkStandalone(); err != nil {
		return err
	}
	return checkUnlocked(path)
}
