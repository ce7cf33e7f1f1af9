// Package durable makes the names of files survive a power cut, in directories that an operator
// has chosen. Unlike a node's data directory, those may be ones that cannot be synced at all.
// It also tells whether a directory could be written.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// SyncDir returns once the entries of dir are on disk. It does nothing if this user cannot read dir,
// or if its file system does not sync directories.
func SyncDir(dir string) error {
	file, err := os.Open(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	err = file.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, file.Close())
}

// MakeDir is [os.MkdirAll], and calls [SyncDir] for the parent of each directory that it creates.
func MakeDir(path string, mode fs.FileMode) error {
	var parents []string
	for dir := filepath.Clean(path); isMissing(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		parents = append(parents, filepath.Dir(dir))
	}
	if err := os.MkdirAll(path, mode); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := SyncDir(parent); err != nil {
			return err
		}
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
