package gatedir

import (
	"path/filepath"
)

// Files are the operator's files that a gate reads. Each path is a result of [Dir.Relative].
type Files struct {
	Calendar string   `json:"calendar,omitempty"` // which may name further files
	Others   []string `json:"others,omitempty"`
}

// Relative returns the path of a file from d if the file is inside d, and otherwise its absolute
// path. A relative result stays true wherever d is mounted or copied.
func (d Dir) Relative(path string) string {
	path = absolute(path)
	if inside, err := filepath.Rel(absolute(d.Path), path); err == nil && filepath.IsLocal(inside) {
		return inside
	}
	parent, err := filepath.Rel(resolved(d.Path), resolved(filepath.Dir(path)))
	if err == nil && filepath.IsLocal(parent) {
		return filepath.Join(parent, filepath.Base(path))
	}
	return path
}

// absolute returns path itself if the working directory is unknown.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// resolved follows the symbolic links in a path that exists.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(absolute(path)); err == nil {
		return target
	}
	return absolute(path)
}
