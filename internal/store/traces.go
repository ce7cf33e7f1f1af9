package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// A directory without single.json and identity.json is either new, or has lost them, for example to a
// job that deletes old files. This file tells the two apart by whatever else is left. A first start
// leaves none of these traces before it has written one of the two files.

// What the lock file holds once its directory has state. Releases before 1.19.0 neither read nor change it.
const (
	standaloneMark = "standalone\n"
	memberMark     = "member\n"
)

var errIdentityLost = errors.New("a member has used it, but " + identityName + " is missing")

// logEntries are those that only a node with an identity creates.
var logEntries = []string{walName, ackedName, snapshotsName, commitMarkName, removedName, recoveredName}

// markLock makes the lock file a trace of the directory's state, which must already be on disk.
func markLock(lock *os.File, mark string) error {
	found := make([]byte, len(mark)+1)
	n, _ := lock.ReadAt(found, 0) // after an error, the mark is written again
	if string(found[:n]) == mark {
		return nil
	}
	_, err := lock.WriteAt([]byte(mark), 0)
	if err == nil {
		err = errors.Join(lock.Truncate(int64(len(mark))), lock.Sync())
	}
	if err != nil {
		return cannotWrite(filepath.Dir(lock.Name()), err)
	}
	return nil
}

func hasMark(dir, mark string) bool {
	content, _ := os.ReadFile(filepath.Join(dir, lockName)) // the start reports a lock file that it cannot open
	return string(content) == mark
}

func hasLogEntry(dir string) bool {
	return slices.ContainsFunc(logEntries, func(name string) bool { return exists(dir, name) })
}

// hasMemberTraces reports whether dir has had the identity of a member.
func hasMemberTraces(dir string) bool {
	return hasLogEntry(dir) || hasMark(dir, memberMark) || knowsPeers(dir)
}

// knowsPeers is false for the empty peers.json that a first start writes before the identity.
func knowsPeers(dir string) bool {
	var known map[string]peers.Start
	err := readJSON(dir, peersName, &known)
	return err == nil && len(known) > 0
}

// hasStandaloneTraces reports whether dir has had a single.json. The subdirectory alone does not
// count, because it may be a mount point.
func hasStandaloneTraces(dir string) bool {
	inner := filepath.Join(dir, standaloneName)
	return exists(inner, identityName) || hasLogEntry(inner) || hasMark(dir, standaloneMark)
}
