package audit

import (
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// Copy writes the lines of the audit in dir to w that are not older than since and name a key or semaphore that begins with prefix; gaps and
// restarts always. What a node writes at the moment may be missing at the end.
func Copy(w io.Writer, dir, prefix string, since time.Time) error {
	from := since.UTC().Format("2006-01-02T15:04:05.000000Z")
	for _, path := range Files(dir) {
		if err := copyFile(w, path, prefix, from, since); err != nil && !os.IsNotExist(err) { // it may just have been deleted
			return err
		}
	}
	return nil
}

func copyFile(w io.Writer, path, prefix, from string, since time.Time) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || info.ModTime().Before(since) {
		return err // nothing was written since
	}
	for in := newScanner(file); ; {
		e, err := in.next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		begins := func(key string) bool { return strings.HasPrefix(key, prefix) }
		if e.Event == Begin || e.Time != "" && (e.Time < from || !slices.ContainsFunc(e.names(), begins)) {
			continue
		}
		if _, err := io.WriteString(w, in.line.Text+"\n"); err != nil {
			return err
		}
	}
}
