package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

var errReplaced = errors.New("it is not the one that this node has written, so the data directory may have been replaced")

// knownDir is a directory as the node has opened it. The node keeps a file open below it, so no
// other directory can get its inode.
type knownDir struct {
	path string
	info fs.FileInfo // nil: unknown, as in a directory where no node runs
}

func noteDir(path string) knownDir {
	info, _ := os.Stat(path) // the start reports a missing directory
	return knownDir{path, info}
}

// verify fails if the path no longer leads to the directory.
func (d knownDir) verify() error {
	if d.info == nil {
		return nil
	}
	return verifySameFile(d.path, d.info)
}

func verifySameFile(path string, known fs.FileInfo) error {
	found, err := os.Stat(path)
	if err == nil && !os.SameFile(found, known) {
		return fmt.Errorf("%s: %w", path, errReplaced)
	}
	return err
}

// restore replaces a file atomically and durably, and returns it open. It writes through a handle
// of the directory, and so never into another one that takes its path meanwhile.
func (d knownDir) restore(name string, content []byte) (*os.File, error) {
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	dir, err := root.Open(".")
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	found, err := dir.Stat()
	if err != nil {
		return nil, err
	}
	if !os.SameFile(found, d.info) {
		return nil, fmt.Errorf("%s: %w", d.path, errReplaced)
	}

	unfinished := name + ".new-repair"
	file, err := root.OpenFile(unfinished, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = file.Write(content)
	err = errors.Join(err, file.Sync())
	if err == nil {
		err = root.Rename(unfinished, name)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close(), root.Remove(unfinished))
	}
	if err := dir.Sync(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// knownJSON is a JSON file of type T, with a copy in memory of what the node has last read or
// written. It is safe for concurrent use.
type knownJSON[T any] struct {
	dir  knownDir
	name string

	mu      sync.Mutex // held during I/O, so that the file and its copy change together
	content []byte     // nil: the node does not use this file
}

// track takes the file's present content for the right one. It must precede concurrent use.
func (f *knownJSON[T]) track(dir knownDir, name string) {
	f.dir, f.name = dir, name
	f.content, _ = os.ReadFile(f.path()) // the start reports a file that it cannot read
}

func (f *knownJSON[T]) path() string { return filepath.Join(f.dir.path, f.name) }

// write is writeJSON, which also works before track. It refuses a directory that was replaced.
func (f *knownJSON[T]) write(dir, name string, value T) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	content, err := encodeJSON(value)
	if err := errors.Join(err, f.dir.verify()); err != nil {
		return err
	}
	err = withDescriptors(func() error { return replaceFile(dir, name, content) })
	if err != nil { // the failure may have followed the rename
		found, _ := os.ReadFile(filepath.Join(dir, name))
		if !bytes.Equal(found, content) {
			return err
		}
	}
	f.content = content
	return err
}

// verify implements startFile.
func (f *knownJSON[T]) verify() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.content == nil {
		return nil
	}
	found, err := os.ReadFile(f.path())
	if err != nil || bytes.Equal(found, f.content) {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(found))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(new(T))
	if err != nil || !json.Valid(found) {
		return fmt.Errorf("%s: %w", f.path(), errMalformed)
	}
	return fmt.Errorf("%s: %w", f.path(), errReplaced)
}

// restore implements startFile.
func (f *knownJSON[T]) restore() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	file, err := f.dir.restore(f.name, f.content)
	if err != nil {
		return err
	}
	return file.Close()
}
