package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// nodeEntries are those that a node opens in its data directory.
var nodeEntries = []string{
	lockName, identityName, peersName, singleName, recoveredName, refusedName, ackedName, walName, snapshotsName, standaloneName,
}

// checkAccess returns an error that says how to give this process access to the node's files in dir, or nil if it has that.
//
// It must precede any advice to recover or to move the directory away. The error of a failed start cannot tell: an inaccessible file
// looks like a missing one, and the libraries do not wrap their errors.
func checkAccess(dir string) error {
	denied := ""
	visit := func(name string, _ fs.DirEntry, _ error) error {
		path := filepath.Join(dir, name)
		if !isDenied(path) {
			return nil
		}
		denied = path
		return fs.SkipAll
	}
	if isDenied(dir) {
		denied = dir
	}
	for _, name := range nodeEntries {
		if denied == "" {
			_ = fs.WalkDir(os.DirFS(dir), name, visit) // visit returns no error
		}
	}
	if denied == "" {
		return nil
	}
	return fmt.Errorf("DATA_DIR %s: %s: %w: the node runs as user %d, who must own the directory and all its files (chown -R), "+
		"be able to read and write them (chmod -R u+rwX), and to enter the directories above it", dir, denied, fs.ErrPermission, os.Getuid())
}

func isDenied(path string) bool {
	mode := uint32(unix.R_OK | unix.W_OK)
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		mode |= unix.X_OK
	}
	return errors.Is(unix.Access(path, mode), unix.EACCES)
}

// cannotOpen describes the failure to open a file of the data directory.
func cannotOpen(dir string, cause error) error {
	if err := checkAccess(dir); err != nil {
		return err
	}
	return fmt.Errorf("DATA_DIR: %w", cause)
}
