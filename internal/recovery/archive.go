package recovery

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// An archive is a data directory in a gzipped tar file.

// standardInput stands in place of an archive's path.
const standardInput = "-"

var (
	errNoArchive  = errors.New("it is neither a directory nor a gzipped tar file")
	errCutArchive = errors.New("the file is incomplete")
	errBadEntry   = errors.New("it is not a plain file inside the data directory")
)

func isArchive(path string) bool {
	info, err := os.Stat(path)
	return path == standardInput || (err == nil && !info.IsDir())
}

// recoverArchive is Run for an archive.
func recoverArchive(cmd command, out, errs io.Writer) error {
	file := os.Stdin
	if cmd.oldDir == standardInput {
		cmd.oldName = "standard input"
	} else {
		var err error
		file, err = os.Open(cmd.oldDir)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
	}
	dir, err := unpack(context.Background(), file)
	if err != nil {
		return fmt.Errorf("%s: %w", cmd.oldName, err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	cmd.oldDir = dir
	if err := recoverDir(cmd, out, errs); err != nil {
		return renamedError{err, dir, cmd.oldName}
	}
	if heir, err := ownerOfPath(cmd.newDir); err == nil && heir.user == 0 && os.Geteuid() == 0 {
		fmt.Fprintf(errs, ownerWarning, cmd.newDir, "they belong to root")
	}
	return nil
}

// renamedError shows a name that the operator knows in place of a temporary directory.
type renamedError struct {
	err       error
	dir, name string
}

func (e renamedError) Error() string { return strings.ReplaceAll(oneLine(e.err), e.dir, e.name) }
func (e renamedError) Unwrap() error { return e.err }

// unpack extracts a whole archive into a private temporary directory, which the caller deletes.
func unpack(ctx context.Context, archive io.Reader) (string, error) {
	content, err := gzip.NewReader(archive)
	if err != nil {
		return "", fmt.Errorf("%w (%w)", errNoArchive, err)
	}
	dir, err := os.MkdirTemp("", "ticketing-unpacked-")
	if err != nil {
		return "", fmt.Errorf("%w: set TMPDIR to a directory with room for the node's data", err)
	}
	err = extract(ctx, content, dir)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errCutArchive
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, nil
}

// extract creates no links, so no entry can lead out of dir.
func extract(ctx context.Context, content io.Reader, dir string) error {
	entries := tar.NewReader(content)
	for {
		entry, err := entries.Next()
		switch {
		case errors.Is(err, io.EOF):
			_, err := io.Copy(io.Discard, content) // gzip verifies its checksum at the very end
			return err
		case err != nil:
			return err
		case entry.Typeflag == tar.TypeDir:
			continue
		case entry.Typeflag != tar.TypeReg && entry.Typeflag != tar.TypeGNUSparse, !filepath.IsLocal(entry.Name):
			return fmt.Errorf("entry %q: %w", entry.Name, errBadEntry)
		}
		path := filepath.Join(dir, entry.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := createSparse(ctx, path, entries); err != nil {
			return err
		}
	}
}
