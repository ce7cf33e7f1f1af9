// Package cleanup produces everything that a job which deletes files can leave of a data directory.
package cleanup

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Image is a directory in memory.
type Image struct {
	dirs  []string
	files []file
}

type file struct {
	path, kind string
	content    []byte // without the zeros at its end
	size       int64
}

// Read returns the image of a directory that nothing writes to. Each file is a kind of its own, except
// that sealed segments between the first and the current one share a kind, and so do the files of older snapshots,
// and audit files.
func Read(t testing.TB, dir string) *Image {
	t.Helper()
	image := new(Image)
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			image.dirs = append(image.dirs, name)
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		used := bytes.Clone(bytes.TrimRight(content, "\x00"))
		image.files = append(image.files, file{path: name, kind: kindOf(dir, name), content: used, size: int64(len(content))})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func kindOf(dir, name string) string {
	parent := path.Dir(name)
	switch {
	case path.Ext(name) == ".wal":
		segments, _ := fs.Glob(os.DirFS(dir), path.Join(parent, "*.wal")) // the pattern is valid
		switch slices.Index(segments, name) {
		case len(segments) - 1:
			return "current-segment"
		case 0:
			return "first-segment"
		}
		return "middle-segments"
	case path.Ext(name) == ".jsonl":
		return "audit-files"
	case path.Base(path.Dir(parent)) == "snapshots":
		snapshots, _ := fs.Glob(os.DirFS(dir), path.Join(path.Dir(parent), "*"))
		if parent != slices.MaxFunc(snapshots, bySnapshotTime) {
			return "older-snapshots"
		}
	}
	return path.Base(name)
}

// bySnapshotTime compares names of the form TERM-INDEX-MILLISECONDS.
func bySnapshotTime(a, b string) int {
	return strings.Compare(a[strings.LastIndex(a, "-"):], b[strings.LastIndex(b, "-"):])
}

// Merge makes one kind of several, which are then deleted together.
func (im *Image) Merge(merged string, kinds ...string) {
	for i, f := range im.files {
		if slices.Contains(kinds, f.kind) {
			im.files[i].kind = merged
		}
	}
}

// Kinds returns the image's kinds of file, sorted.
func (im *Image) Kinds() []string {
	kinds := map[string]bool{}
	for _, f := range im.files {
		kinds[f.kind] = true
	}
	return slices.Sorted(maps.Keys(kinds))
}

// Deletion is what one run of a cleanup job deletes. The zero value deletes nothing.
type Deletion struct {
	Kinds []string
	// EmptyDirs is true for `find -delete`, and false for `find -type f -delete`.
	EmptyDirs bool
}

// String names the deletion for a subtest.
func (d Deletion) String() string {
	name := "without " + strings.Join(d.Kinds, ",")
	if d.EmptyDirs {
		name += " and empty directories"
	}
	return name
}

// Deletions returns each subset of the kinds, with and without the empty directories if that makes a
// difference. It leaves out the deletion of everything.
func (im *Image) Deletions() (all []Deletion) {
	subsets := [][]string{nil}
	for _, kind := range im.Kinds() {
		for _, subset := range subsets {
			subsets = append(subsets, append(slices.Clone(subset), kind))
		}
	}
	for _, kinds := range subsets {
		onlyFiles, both := Deletion{Kinds: kinds}, Deletion{Kinds: kinds, EmptyDirs: true}
		if len(im.left(onlyFiles).files) > 0 || len(im.dirs) > 1 {
			all = append(all, onlyFiles)
		}
		if left := im.left(both); len(left.files) > 0 && len(left.dirs) < len(im.dirs) {
			all = append(all, both)
		}
	}
	return all
}

func (im *Image) left(d Deletion) *Image {
	files := slices.DeleteFunc(slices.Clone(im.files), func(f file) bool { return slices.Contains(d.Kinds, f.kind) })
	dirs := slices.DeleteFunc(slices.Clone(im.dirs), func(dir string) bool {
		isBelow := func(f file) bool { return strings.HasPrefix(f.path, dir+"/") }
		return d.EmptyDirs && dir != "." && !slices.ContainsFunc(files, isBelow)
	})
	return &Image{dirs: dirs, files: files}
}

// Write replaces dir with what the deletion leaves of the image.
func (im *Image) Write(t testing.TB, dir string, d Deletion) {
	t.Helper()
	left := im.left(d)
	err := os.RemoveAll(dir)
	for _, name := range left.dirs {
		err = errors.Join(err, os.MkdirAll(filepath.Join(dir, name), 0o700))
	}
	for _, f := range left.files {
		name := filepath.Join(dir, f.path)
		err = errors.Join(err, os.WriteFile(name, f.content, 0o600), os.Truncate(name, f.size))
	}
	if err != nil {
		t.Fatal(err)
	}
}
