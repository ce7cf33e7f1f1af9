package store

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// WriteArchive writes the node's files in the data directory dir to w, as a tar archive that is
// marked as a backup. The node may be running, and is never made to wait. The receiver must verify
// the copy with [Source.Read].
func WriteArchive(w io.Writer, dir string) error {
	a := archive{dir: dir}
	defer a.close()
	if err := a.addState("."); err != nil {
		return err
	}
	out := tar.NewWriter(w)
	now := time.Now().Truncate(time.Second)
	for _, entry := range a.entries {
		if err := out.WriteHeader(&tar.Header{Name: entry.name, Size: entry.size, Mode: 0o600, ModTime: now}); err != nil {
			return err
		}
		// The node may cut the unused end off a log segment meanwhile.
		padded := io.MultiReader(entry.content, endlessZeros{})
		if _, err := io.CopyN(out, padded, entry.size); err != nil {
			return err
		}
	}
	return out.Close()
}

// archive opens all files before any is sent, so that a slow transfer keeps those that the node
// deletes meanwhile.
type archive struct {
	dir     string
	entries []archiveEntry
}

type archiveEntry struct {
	name    string // relative to the data directory
	size    int64
	content io.ReadCloser
}

// addState adds the data directory, or the subdirectory of a standalone node. The mark of a backup
// comes first, so that even a part of the archive starts no node.
func (a *archive) addState(dir string) error {
	a.addBytes(filepath.Join(dir, refusedName), []byte(storelayout.BackupMark))
	// A log that is opened after this read must reach the entry that it names.
	acked, err := os.ReadFile(filepath.Join(a.dir, dir, ackedName))
	if err == nil {
		a.addBytes(filepath.Join(dir, ackedName), acked)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return a.addDir(dir, func(name string) bool {
		return IsNodeEntry(name) && name != refusedName && name != ackedName && name != lockName
	})
}

func (a *archive) addDir(dir string, wanted func(name string) bool) error {
	names, err := NamesToCopy(filepath.Join(a.dir, dir))
	if err != nil {
		return err
	}
	for _, name := range names {
		if !wanted(name) {
			continue
		}
		err := a.add(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the verification decides whether it was needed
			return err
		}
	}
	return nil
}

func (a *archive) add(name string) error {
	info, err := os.Stat(filepath.Join(a.dir, name))
	switch {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		return a.addFile(name)
	case !info.IsDir():
		return nil
	case name == standaloneName:
		return a.addState(name)
	}
	return a.addDir(name, func(string) bool { return true })
}

func (a *archive) addFile(name string) error {
	file, err := os.Open(filepath.Join(a.dir, name))
	if err != nil {
		return err
	}
	info, err := file.Stat() // again, because the node replaces files
	if err != nil {
		return errors.Join(err, file.Close())
	}
	a.entries = append(a.entries, archiveEntry{name, info.Size(), file})
	return nil
}

func (a *archive) addBytes(name string, content []byte) {
	a.entries = append(a.entries, archiveEntry{name, int64(len(content)), io.NopCloser(bytes.NewReader(content))})
}

func (a *archive) close() {
	for _, entry := range a.entries {
		_ = entry.content.Close() // it was only read
	}
}

type endlessZeros struct{}

func (endlessZeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
