package audit

import (
	"os"
	"path/filepath"
	"slices"
	"time"
)

// candidate is a file from which a start may continue the log.
type candidate struct {
	path     string
	begins   uint64 // the position in its first line
	modified time.Time
}

// latestFile returns the file in dir that has the last events of a domain, or "".
func latestFile(dir, domain string) string {
	var latest candidate
	var renamed []candidate
	for _, path := range append(Files(dir), rotatedFiles(dir)...) {
		first, err := firstEvent(path)
		info, statErr := os.Stat(path)
		if err != nil || statErr != nil || first.Domain != domain {
			continue
		}
		file := candidate{path: path, begins: first.Next, modified: info.ModTime()}
		if _, hasOwnName := timeInName(path); hasOwnName {
			latest = file
		} else {
			renamed = append(renamed, file)
		}
	}
	// A name that an operator has chosen says nothing about the order.
	for _, file := range renamed {
		if latest.path == "" || file.follows(latest) {
			latest = file
		}
	}
	return latest.path
}

// rotatedFiles returns the files in dir whose names have been given a suffix, as in audit-*.jsonl.1.
func rotatedFiles(dir string) []string {
	var files []string
	entries, _ := os.ReadDir(dir) // an unreadable directory has no files
	for _, entry := range entries {
		hasSuffix, _ := filepath.Match("audit-*.jsonl?*", entry.Name())
		if hasSuffix && entry.Type().IsRegular() {
			files = append(files, filepath.Join(dir, entry.Name()))
		}
	}
	return files
}

// follows requires both signs to agree, because a copy has a new time, and positions fall if a node
// is started from an old disk.
func (c candidate) follows(other candidate) bool {
	if c.begins == other.begins {
		return c.modified.After(other.modified)
	}
	return c.begins > other.begins && !c.modified.Before(other.modified)
}

// filesByAge is Files, but places a renamed file by its last write, which precedes the next file.
func filesByAge(dir string) []string {
	files := Files(dir)
	times := map[string]time.Time{}
	for _, path := range files {
		if begun, hasOwnName := timeInName(path); hasOwnName {
			times[path] = begun
		} else if info, err := os.Stat(path); err == nil {
			times[path] = info.ModTime()
		}
	}
	slices.SortStableFunc(files, func(a, b string) int { return times[a].Compare(times[b]) })
	return files
}

// timeInName returns when a file was begun, if it has the name that the log gave it.
func timeInName(path string) (begun time.Time, hasOwnName bool) {
	begun, err := time.Parse(nameLayout, filepath.Base(path))
	return begun, err == nil
}
