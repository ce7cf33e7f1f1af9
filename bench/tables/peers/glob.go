package main

import (
	"io/fs"
	"os"
	"path/filepath"
)

// globIn returns the paths below dir that match pattern. Unlike filepath.Glob, it takes dir literally.
func globIn(dir, pattern string) ([]string, error) {
	paths, err := fs.Glob(os.DirFS(filepath.Clean(dir)), pattern)
	for i, path := range paths {
		paths[i] = filepath.Join(dir, path)
	}
	return paths, err
}
