package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// ErrBeyondRepair is wrapped by damage that a running node cannot repair: its votes are lost, or
// its directory may have been replaced.
var ErrBeyondRepair = errors.New("beyond repair")

var (
	errForbidsStart = errors.New("this file forbids a start")
	errNotOpenFile  = errors.New("it is not the file that this node has open")
)

// startFile is a small file that a start needs, and whose content the node has in memory.
type startFile interface {
	// verify compares the file with memory. The error wraps errReplaced if the file differs, but a
	// node could have written it.
	verify() error
	// restore writes the file from memory.
	restore() error
}

// RepairFiles verifies the files that a start needs besides the log and the snapshot, and writes
// lost ones again. It writes nothing if the damage is beyond repair. It must not overlap with
// itself. A check that overlaps with it may report a file again, until the next call.
func (g *Integrity) RepairFiles() error {
	lost, err := g.verifyStartFiles()
	if len(lost) == 0 {
		return err
	}
	for _, file := range lost {
		if err := file.restore(); err != nil {
			return err
		}
	}
	g.filesLost.Store(false)
	return nil
}

// verifyStartFiles reports new damage, and returns the files that may be restored. It fails if a read
// error leaves that open.
func (g *Integrity) verifyStartFiles() (lost []startFile, err error) {
	verify := func(file startFile) error {
		err := file.verify()
		if err != nil {
			lost = append(lost, file)
		}
		return err
	}
	identity := errors.Join(verify(&g.dir.identityFile), verify(&g.dir.singleFile))
	acked := verify(ackedFile{g.log, g.dir.known})
	damage := errors.Join(identity, acked, verify(&g.dir.peersFile))
	doubt := errors.Join(g.verifyDir(), g.segments.verifyValues())
	if doubt == nil && identity != nil {
		doubt = g.verifyTail()
	}
	damage = errors.Join(damage, doubt)
	if outOfDescriptors(damage) {
		return nil, nil
	}

	replaced := errors.Is(damage, errReplaced)
	// peers.json has no checksum, so a difference in it alone is no evidence of a copy.
	copied := errors.Is(acked, errReplaced) || (replaced && identity != nil)
	g.distrusted.Store(doubt != nil || copied)
	if replaced || (doubt != nil && !unreadable(doubt)) {
		known := g.beyondRepair.Swap(true)
		if !known {
			g.report(fmt.Errorf("%w: %w", ErrBeyondRepair, damage))
		}
		return nil, nil
	}
	known := g.filesLost.Swap(damage != nil)
	g.beyondRepair.Store(false)
	if damage != nil && !known {
		g.report(damage)
	}
	if doubt != nil {
		return nil, doubt
	}
	return lost, nil
}

// verifyTail fails if the last segment exists but lacks entries. An older copy that overwrites the
// files in place keeps their inodes, and perhaps the votes.
func (g *Integrity) verifyTail() error {
	err := g.verifySegments(unsealed)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// unreadable reports whether err is a failure to read a file that may well be intact.
func unreadable(err error) bool {
	errno, found := errors.AsType[syscall.Errno](err)
	return found && errno != syscall.ENOENT && errno != syscall.ENOTDIR
}

// checkNotCopy fails if a directory with a log has another identity or other votes than the node has
// written. Missing and malformed files pass. It does not wait for an append.
func (d *Dir) checkNotCopy() error {
	files := d.integrity.Load()
	if files == nil {
		return nil
	}
	err := errors.Join(d.identityFile.verify(), files.segments.verifyValues())
	if errors.Is(err, errReplaced) || errors.Is(err, errChanged) {
		return err
	}
	return nil
}

// verifyDir fails if the directory has been replaced, or has a file of a backup or another node.
func (g *Integrity) verifyDir() error {
	foreign := []string{filepath.Join(g.dir.Path, refusedName), filepath.Join(g.dir.Path, singleName)}
	outer := g.dir.singleFile.dir // only a standalone node has one
	if outer.info != nil {
		foreign = append(foreign, filepath.Join(outer.path, refusedName), filepath.Join(outer.path, identityName))
	}
	for _, path := range foreign {
		if exists(path) {
			return fmt.Errorf("%s: %w", path, errForbidsStart)
		}
	}
	return errors.Join(outer.verify(), g.dir.known.verify())
}

// ackedFile is the log's ackedMark as a start would open it.
type ackedFile struct {
	log *diskWatch
	dir knownDir
}

// verify implements startFile.
func (f ackedFile) verify() error {
	unlock := f.log.lockWrites()
	defer unlock()
	path := filepath.Join(f.dir.path, ackedName)
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	index, intact := decodeAcked(content)
	if !intact {
		return fmt.Errorf("%s: %w", path, errMalformed)
	}
	open, openErr := f.log.acked.file.Stat()
	found, foundErr := os.Stat(path)
	if err := errors.Join(openErr, foundErr); err != nil {
		return err
	}
	if !os.SameFile(found, open) { // even an exact copy falls behind with the next append
		return fmt.Errorf("%s: %w", path, errNotOpenFile)
	}
	if index != f.log.acked.index {
		return fmt.Errorf("%s: %w", path, errReplaced)
	}
	return nil
}

// restore implements startFile.
func (f ackedFile) restore() error {
	unlock := f.log.lockWrites()
	defer unlock()
	mark := f.log.acked
	file, err := f.dir.restore(ackedName, encodeAcked(mark.index))
	if err != nil {
		return err
	}
	_ = mark.file.Close() // nothing reads that file again
	mark.file = file
	return nil
}
