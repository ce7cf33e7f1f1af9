package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

func exists(parts ...string) bool {
	_, err := os.Stat(filepath.Join(parts...))
	return err == nil
}

// withSuffix lists the entries of dir whose names end in suffix. Unlike filepath.Glob, it takes dir literally.
func withSuffix(dir, suffix string) (paths []string) {
	entries, _ := os.ReadDir(dir) // an unreadable directory has none
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

func readJSON(dir, name string, v any) error {
	b, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s: %w: %w", name, errMalformed, err)
	}
	return nil
}

// writeJSON replaces a file so that after a crash it is the old or the new one, and returns when the new one is on disk.
func writeJSON(dir, name string, v any) error {
	b, err := encodeJSON(v)
	if err != nil {
		return err
	}
	return withDescriptors(func() error { return replaceFile(dir, name, b) })
}

func encodeJSON(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	return append(b, '\n'), err
}

func replaceFile(dir, name string, content []byte) error {
	f, err := os.CreateTemp(dir, name+".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(content)
	err = errors.Join(err, f.Sync(), f.Close())
	if err != nil {
		return err
	}
	if err := os.Rename(f.Name(), filepath.Join(dir, name)); err != nil {
		return err
	}
	return syncDir(dir)
}

// makeDir makes a directory, and what it lies in, that are still there after a crash: what is fsynced in a directory is
// worth nothing without it.
func makeDir(path string) error {
	var above []string
	for p := filepath.Clean(path); !exists(p) && p != filepath.Dir(p); p = filepath.Dir(p) {
		above = append(above, filepath.Dir(p))
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	for _, p := range above {
		if err := syncDir(p); err != nil {
			return err
		}
	}
	return nil
}

// syncDir has what a directory lists on disk.
func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
