package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// removedName is the file of a member that has learned of its removal. Its log does not record that.
const removedName = "removed"

var errBackup = errors.New("it is a backup, and a node that started from it could issue the same tokens again")

// AckedFiles returns the paths at which the data directory dir may record its last acknowledged entry. To be verifiable, a copy of a
// running node must read these files before any other.
func AckedFiles(dir string) []string {
	return []string{filepath.Join(dir, ackedName), filepath.Join(dir, standaloneName, ackedName)}
}

// NamesToCopy lists the entries that a copy of dir needs, which is a data directory or lies in one. The snapshots come last: if the
// node deletes a part of its log meanwhile, the copy gets the snapshot that replaced it.
func NamesToCopy(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var names, last []string
	for _, entry := range entries {
		name := entry.Name()
		isUnfinished := filepath.Base(dir) == snapshotsName && strings.HasSuffix(name, unfinishedSuffix)
		switch {
		case name == snapshotsName:
			last = append(last, name)
		case name != lostAndFoundName && !isUnfinished:
			names = append(names, name)
		}
	}
	return append(names, last...), err
}

// IsNodeEntry reports whether an entry of a data directory with this name is part of the node's state.
func IsNodeEntry(name string) bool {
	return slices.Contains(nodeEntries, name) || name == commitMarkName || name == removedName
}

// MarkBackup keeps every node from starting in dir, which OpenSource can still read. It returns the path of the file that it has
// written, and leaves syncing it to the caller.
func MarkBackup(dir string) (path string, err error) {
	path = filepath.Join(dir, refusedName)
	return path, os.WriteFile(path, []byte(storelayout.BackupMark), 0o600)
}

// checkNotBackup precedes every start, whatever its settings, and every write to the directory.
func checkNotBackup(dir string) error {
	isBackup, err := storelayout.IsBackup(dir)
	if err != nil {
		return &DirError{dir, err}
	}
	if isBackup {
		return &DirError{dir, errBackup}
	}
	return nil
}

// NoteRemoved records that the member was removed from its cluster, for [Source.Removed]. Any goroutine may call it.
func (d *Dir) NoteRemoved() error { return writeJSON(d.Path, removedName, true) }

// ForgetRemoved undoes NoteRemoved, if that was called. Any goroutine may call it.
func (d *Dir) ForgetRemoved() error {
	if !exists(d.Path, removedName) {
		return nil
	}
	return os.Remove(filepath.Join(d.Path, removedName))
}

// Removed reports whether the directory's member had learned of its removal. Its state ends there, while the cluster went on.
func (s *Source) Removed() bool { return exists(s.path, removedName) }
