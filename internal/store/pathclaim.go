package store

import (
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
)

// ownOffset is the byte of a directory that stands for the directory itself.
const ownOffset = 0

// ancestor is an open directory above a data directory.
type ancestor struct {
	dir *os.File
	// offset is the byte of dir that stands for the path from there to the data directory.
	offset int64
}

// ancestors hold the claim on the path of a data directory. It lasts even if that directory, or one
// above it, is removed or replaced.
type ancestors []ancestor

// openAncestors opens the directories above path, both as it is written and without symbolic links.
// It leaves out those that are missing or unreadable.
func openAncestors(path string) ancestors {
	written, err := filepath.Abs(path)
	if err != nil {
		return nil
	}
	var all ancestors
	for _, spelling := range slices.Compact([]string{written, resolveExisting(written)}) {
		all = all.openAbove(spelling)
	}
	return all
}

// openAbove adds the directories above path, up to the nearest mount point. Nobody can remove that, and
// above it, the same path may lead to another node's directory in another mount namespace.
func (a ancestors) openAbove(path string) ancestors {
	below := ""
	for ; path != filepath.Dir(path) && isRemovable(path); path = filepath.Dir(path) {
		below = filepath.Join(filepath.Base(path), below)
		dir, err := os.Open(filepath.Dir(path))
		if err != nil {
			continue
		}
		found := ancestor{dir, offsetOf(below)}
		if slices.ContainsFunc(a, found.equals) { // its claim would count as another's
			_ = dir.Close()
			continue
		}
		a = append(a, found)
	}
	return a
}

func (a ancestor) equals(other ancestor) bool {
	own, ownErr := a.dir.Stat()
	theirs, theirErr := other.dir.Stat()
	return a.offset == other.offset && ownErr == nil && theirErr == nil && os.SameFile(own, theirs)
}

// resolveExisting replaces the symbolic links in the part of an absolute path that exists.
func resolveExisting(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err == nil {
		return resolved
	}
	if path == filepath.Dir(path) {
		return path
	}
	return filepath.Join(resolveExisting(filepath.Dir(path)), filepath.Base(path))
}

// offsetOf returns the byte that stands for a relative path. Every release must choose the same.
func offsetOf(path string) int64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(path)) // it never fails
	return ownOffset + 1 + int64(hash.Sum64()>>2)
}

func (a ancestors) claim() {
	for _, above := range a {
		claim(above.dir, above.offset)
	}
}

func (a ancestors) haveOtherClaim() bool {
	return slices.ContainsFunc(a, func(above ancestor) bool { return hasOtherClaim(above.dir, above.offset) })
}

func (a ancestors) close() {
	for _, above := range a {
		_ = above.dir.Close() // it was only read
	}
}
