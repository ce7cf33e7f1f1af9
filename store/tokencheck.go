package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/ticketing-go/ticketing/peers"
)

// Repair compares single.json with memory, and returns the damage that it finds. It writes the file
// again, unless the directory may have been replaced or the file may record tokens that this node
// does not know: then err wraps ErrBeyondRepair.
func (t *TokenFile) Repair() (damage, err error) {
	file, damage := t.verify()
	if damage == nil || outOfDescriptors(damage) {
		return nil, nil
	}
	doubt := t.verifyLock()
	if errors.Is(doubt, fs.ErrNotExist) { // a directory that was only emptied is still the node's own
		doubt = t.known.verify()
	}
	if doubt == nil {
		doubt = t.checkOverwrite()
	}
	if unreadable(doubt) {
		return damage, doubt
	}
	if doubt != nil || exists(t.dir, refusedName) {
		return damage, fmt.Errorf("%w: %w", ErrBeyondRepair, errors.Join(damage, doubt))
	}
	return damage, file.restore()
}

// verify returns single.json as it should be, and any damage. A missing lock file is none, because a
// start does not need it.
func (t *TokenFile) verify() (startFile, error) {
	dir := noteDir(t.dir) // before the lock file shows that it is the node's own
	content, err := encodeJSON(t.now)
	file := &knownJSON[singleFile]{dir: dir, name: singleName, content: content}
	if doubt := t.verifyLock(); errors.Is(doubt, errReplaced) {
		return file, doubt
	}
	return file, errors.Join(err, file.verify())
}

func (t *TokenFile) verifyLock() error {
	lock, err := t.lock.Stat()
	if err != nil {
		return err
	}
	return verifySameFile(filepath.Join(t.dir, lockName), lock)
}

// checkOverwrite fails if single.json records tokens of another node or a later start. A lost file or
// an older copy passes: a refusal would end the node, and its next start would repeat tokens.
func (t *TokenFile) checkOverwrite() error {
	var found singleFile
	err := readJSON(t.dir, singleName, &found)
	if outOfDescriptors(err) {
		return err
	}
	foreign := found.Sequence != t.now.Sequence && found.Sequence != peers.ClusterID{}
	ahead := found.Starts > t.now.Starts || (found.Reserved > t.now.Reserved && !found.failsChecksum())
	if err == nil && (foreign || ahead) {
		return fmt.Errorf("%s: %w", filepath.Join(t.dir, singleName), errReplaced)
	}
	return nil
}
