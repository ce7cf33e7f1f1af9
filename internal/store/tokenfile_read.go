package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// ReadTokenFile returns what [TokenFile.Kept] would for the directory of a standalone node with PERSIST=tokens, without locking or
// changing it. It returns ErrNoState if the directory has no token file, or keeps its state in a log.
func ReadTokenFile(dir string) (token uint64, lease time.Duration, err error) {
	if !exists(dir, singleName) {
		return 0, 0, ErrNoState
	}
	t := &TokenFile{dir: dir}
	if err := t.readAnyVersion(); err != nil {
		return 0, 0, err
	}
	if t.now.Version == logVersion {
		return 0, 0, ErrNoState
	}
	token, lease = t.Kept()
	return token, lease, nil
}

// RecoverTokenFile makes the empty directory at path that of a standalone node with PERSIST=tokens, which starts a new token sequence
// with these terms. from is the directory that it replaces, or a copy. The error is ErrDirInUse if a node runs there.
func RecoverTokenFile(from, path string, terms peers.Terms) error {
	source := &Source{root: from, path: filepath.Join(from, standaloneName)}
	if err := source.excludeNodes(); err != nil {
		return fmt.Errorf("%s: %w", from, err)
	}
	defer func() { _ = source.Close() }()
	reserved, _, err := ReadTokenFile(from)
	if err != nil {
		return err
	}
	if terms.FirstToken <= reserved {
		return fmt.Errorf("the node may have issued token %d, and later ones: set --first-token to auto, or above that and above the highest "+
			"token that the database has seen", reserved)
	}
	lock, err := source.lockTarget(path)
	if err != nil {
		return err
	}
	file := singleFile{Version: tokensVersion, Starts: 1, Reserved: terms.FirstToken - 1, Longest: terms.Grace, Sequence: peers.NewClusterID()}
	err = writeJSON(path, singleName, file.withChecksum())
	if err == nil {
		err = markLock(lock.file, standaloneMark)
	}
	return errors.Join(err, lock.Close())
}
