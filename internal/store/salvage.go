package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// Source is the data directory of a stopped node, or a copy of one, opened to recover its state. It is never written to, so it
// may be on a read-only or full file system.
type Source struct {
	// ID is the identity of the node that wrote the directory.
	ID Identity

	root  string // as the operator named it
	path  string // of the log and the snapshots
	locks []*os.File
}

// Salvaged describes the history that Source.Read has found.
type Salvaged struct {
	// Term and Index are those of its last entry.
	Term, Index uint64
	// SnapshotTime is when the snapshot that it starts with was begun, or zero.
	SnapshotTime time.Time
	// Damage lists the faults of the directory. If there are any, the node may have had a later state.
	Damage []error
	// Complete says that the history reaches the directory's mark of the last acknowledged entry. In a copy of a running node,
	// it covers what was acknowledged when that mark was copied.
	Complete bool
}

// ErrNoState says that a directory holds nothing that could be recovered.
var ErrNoState = errors.New("it holds no state to recover")

// OpenSource opens the directory of a member, or of a standalone node with PERSIST=all. The error is ErrDirInUse if a node runs
// there, and until Close none can start.
func OpenSource(path string) (*Source, error) {
	if _, err := os.ReadDir(path); err != nil {
		return nil, err
	}
	s := &Source{root: path, path: path}
	if exists(path, singleName) || !exists(path, identityName) {
		s.path = filepath.Join(path, standaloneName)
	}
	if err := s.identify(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if s.ID.Client == standaloneClient && exists(path, "..", singleName) && s.path == path {
		s.root = filepath.Join(path, "..") // the operator has named the subdirectory, and the lock is beside it
	}
	if err := s.excludeNodes(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

func (s *Source) identify() error {
	err := readJSON(s.path, identityName, &s.ID)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && hasSegments(s.root):
		return lostIdentityError(identityName)
	case missing && hasSegments(s.path) && !usesTokenFile(s.root):
		return lostIdentityError(filepath.Join(standaloneName, identityName))
	case missing && exists(s.root, singleName):
		return fmt.Errorf("%w: %s", ErrNoState, whyNoLog(s.root))
	case missing:
		return fmt.Errorf("%w: it has no %s", ErrNoState, identityName)
	case s.ID.Version > recoveredVersion:
		return fmt.Errorf("%s was written by a newer version: recover with that version", identityName)
	case errors.Is(err, errMalformed) && hasSegments(s.path):
		return fmt.Errorf("%w; %w", err, storelayout.ErrIdentityLost)
	case err != nil:
		return err
	case s.ID.Recovered != nil:
		return fmt.Errorf("%w: it is itself the result of a recovery, so start a node with it", ErrNoState)
	case s.ID.Version != 1:
		return fmt.Errorf("%s: %w", identityName, errMalformed)
	case !s.ID.Formed:
		return fmt.Errorf("%w: its node never joined a cluster", ErrNoState)
	}
	return nil
}

// lostIdentityError names the missing identity of a log. It matches ErrNoState, but does not say so,
// because an operator would then discard the log.
type lostIdentityError string

func (e lostIdentityError) Error() string {
	return fmt.Sprintf("it has no %s, but %v", string(e), storelayout.ErrIdentityLost)
}

func (lostIdentityError) Unwrap() []error { return []error{ErrNoState, storelayout.ErrIdentityLost} }

func hasSegments(dir string) bool { return len(listSegments(filepath.Join(dir, walName))) > 0 }

// usesTokenFile reports whether single.json holds the state, so that any log is that of an interrupted migration.
func usesTokenFile(dir string) bool {
	var file singleFile
	err := readJSON(dir, singleName, &file)
	return err == nil && file.Version == tokensVersion
}

// whyNoLog explains a directory that has single.json, but no identity.
func whyNoLog(dir string) string {
	tokens := &TokenFile{dir: dir}
	if refusal, refused := errors.AsType[*DirError](tokens.readAnyVersion()); refused {
		return refusal.Err.Error()
	}
	if tokens.now.Version == logVersion {
		return fmt.Sprintf("it has no %s/%s (docs/RECOVERY.md)", standaloneName, identityName)
	}
	return "only PERSIST=all stores the queue"
}

var errSourceInUse = fmt.Errorf("%w: stop that node, or name a copy", ErrDirInUse)

// excludeNodes locks the lock file and the log. A running node whose lock file has been deleted or
// replaced still has its claim on the directory, or bbolt's lock on its log.
func (s *Source) excludeNodes() error {
	if checkUnclaimed(s.root) != nil {
		return errSourceInUse
	}
	err := s.share(filepath.Join(s.root, lockName))
	if err != nil {
		return err
	}
	hasLockFile := len(s.locks) > 0
	err = s.share(filepath.Join(s.path, walName, walMetaName))
	if errors.Is(err, ErrDirInUse) {
		return errors.Join(err, s.Close())
	}
	if hasLockFile {
		return nil // a recovery does not read wal-meta.db, which may therefore be unreadable
	}
	return err
}

// share takes a shared lock on a file, if it exists. That needs no write access.
func (s *Source) share(path string) error {
	lock, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	err = unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return errors.Join(errSourceInUse, lock.Close())
	}
	s.locks = append(s.locks, lock) // any other error comes from a file system without locks, on which no node can run
	return nil
}

// Read finds the longest unbroken history. It calls restore with the newest intact snapshot, if there is one, and then apply with
// each later record, committed or not. An error of either ends the reading, and is returned.
func (s *Source) Read(restore func(io.Reader) error, apply func(record []byte) error) (Salvaged, error) {
	var found Salvaged
	if err := found.readSnapshot(filepath.Join(s.path, snapshotsName), restore); err != nil {
		return found, err
	}
	if err := found.readLog(s.path, apply); err != nil {
		return found, err
	}
	if found.Index == 0 {
		return found, errors.Join(fmt.Errorf("%w: it has neither an intact snapshot nor the start of a log", ErrNoState), errors.Join(found.Damage...))
	}
	return found, nil
}

// Close lets a node start in the directory again.
func (s *Source) Close() error {
	var err error
	for _, lock := range s.locks {
		err = errors.Join(err, lock.Close())
	}
	return err
}

// contains reports whether path, which need not exist, is the source directory or lies in it.
func (s *Source) contains(path string) bool {
	root, err := os.Stat(s.root)
	if err != nil {
		return false
	}
	at := filepath.Clean(path)
	for !exists(at) && at != filepath.Dir(at) {
		at = filepath.Dir(at)
	}
	// The kernel resolves "..", so that symbolic links cannot hide an ancestor.
	var below fs.FileInfo
	for {
		here, err := os.Stat(at)
		if err != nil || os.SameFile(here, below) {
			return false
		}
		if os.SameFile(here, root) {
			return true
		}
		below, at = here, at+"/.."
	}
}
