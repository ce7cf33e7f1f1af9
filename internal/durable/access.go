package durable

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Modes of access(2) for a directory.
const (
	// Write allows creating entries.
	Write = 0o3
	// ReadWrite also allows listing and syncing them.
	ReadWrite = 0o7
)

// Nearest returns path if this process can see it, and otherwise its nearest such parent.
func Nearest(path string) string {
	path = filepath.Clean(path)
	for path != filepath.Dir(path) {
		if _, err := os.Lstat(path); err == nil {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}

// CheckAccess returns an [fs.PathError] unless [Nearest] of path is a directory to which this process
// has access in the given mode. It changes nothing.
func CheckAccess(path string, mode uint32) error {
	nearest := Nearest(path)
	// The trailing slash makes a file fail with ENOTDIR.
	if err := syscall.Access(nearest+"/", mode); err != nil {
		return &fs.PathError{Op: "write", Path: nearest, Err: err}
	}
	return nil
}
