// Package storelayout is the part of package store that tells what kind of directory a path is. It is separate because the gate
// needs it, and must not link Raft. internal/store/DESIGN.md describes the files.
package storelayout

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// The entries that determine the kind of a node's data directory.
const (
	Identity   = "identity.json"
	Single     = "single.json"
	Standalone = "raft"
	Recovered  = "recovered"
	Refused    = "refused"
)

// BackupMark is the content of the file Refused in a backup. Releases up to 1.6.0 know only the file's name, and also refuse to open
// a log beside it.
const BackupMark = `"this is a backup: restore it with ticketingd recover"` + "\n"

// HoldsState reports whether dir is the data directory of a member or a standalone node, or the result of a recovery.
func HoldsState(dir string) bool { return has(dir, Identity) || has(dir, Single) }

// HoldsStandaloneLog reports whether dir has the log of a standalone node with PERSIST=all.
func HoldsStandaloneLog(dir string) bool { return has(dir, Standalone) }

// IsRecovered reports whether dir holds the result of a recovery that no node has taken over yet.
func IsRecovered(dir string) bool { return has(dir, Recovered) && has(dir, Identity) }

// IsBackup reports whether `ticketingd backup` made dir. A directory that does not exist is no backup.
func IsBackup(dir string) (bool, error) {
	content, err := os.ReadFile(filepath.Join(dir, Refused))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return false, nil
	}
	return string(content) == BackupMark, err
}

func has(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}
