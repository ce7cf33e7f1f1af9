package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// nodeEntries are those that a node opens in its data directory.
var nodeEntries = []string{
	lockName, identityName, peersName, singleName, recoveredName, refusedName, ackedName, walName, snapshotsName, standaloneName,
}

// deniedPath returns the first of the node's files in dir to which this process lacks access, or "".
func deniedPath(dir string) string {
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
	return denied
}

func isDenied(path string) bool {
	mode := uint32(unix.R_OK | unix.W_OK)
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		mode |= unix.X_OK
	}
	return errors.Is(unix.Access(path, mode), unix.EACCES)
}
