package recovery

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/store"
)

// An archive is a data directory in a tar file, which may be gzipped.

// standardInput stands in place of an archive's path.
const standardInput = "-"

const (
	gzipMagic = "\x1f\x8b"
	// tarMagic is at byte tarMagicOffset of each header.
	tarMagic       = "ustar"
	tarMagicOffset = 257
)

var (
	errNoArchive     = errors.New("it is neither a directory nor a tar file, plain or gzipped: unpack any other format first")
	errCutArchive    = errors.New("the file is incomplete")
	errPackedBackups = errors.New("it contains a directory of backups: unpack it, and name one of them")
	errBadEntry      = errors.New("it is not a plain file inside the data directory")
)

// displayName returns what messages call a backup.
func displayName(path string) string {
	switch {
	case path == standardInput:
		return "standard input"
	case strings.ContainsFunc(path, unicode.IsControl):
		return strconv.Quote(path)
	}
	return path
}

// withDirectory calls use with a command whose OLD_DIR is a directory. An archive is unpacked for
// that time.
func withDirectory(ctx context.Context, cmd command, use func(command) error) error {
	if cmd.kind != kindArchive {
		return use(cmd)
	}
	dir, err := unpackNamed(ctx, cmd.oldDir)
	if err != nil {
		return fmt.Errorf("%s: %w", cmd.oldName, err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	cmd.oldDir = belowWrappers(dir)
	cmd.kind, err = classify(cmd.oldDir)
	if cmd.kind == kindBackups {
		return fmt.Errorf("%s: %w", cmd.oldName, errPackedBackups)
	}
	if err == nil {
		err = use(cmd)
	}
	if err != nil {
		return renamedError{err, cmd.oldDir, cmd.oldName}
	}
	return nil
}

// unpackNamed is unpack for a path. It ends with ctx even while its input blocks.
func unpackNamed(ctx context.Context, path string) (string, error) {
	reader, writer := io.Pipe()
	defer func() { _ = reader.Close() }()
	stop := context.AfterFunc(ctx, func() { writer.CloseWithError(context.Cause(ctx)) })
	defer stop()
	// The goroutine ends with its input or the pipe, or with the process if its input blocks.
	go func() { writer.CloseWithError(copyArchive(writer, path)) }()
	return unpack(ctx, reader)
}

// copyArchive writes nothing unless the file starts as an archive does.
func copyArchive(out io.Writer, path string) (err error) {
	file := os.Stdin
	if path != standardInput {
		file, err = os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
	}
	in := bufio.NewReader(file)
	if _, err := peekFormat(in); err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return err
}

// belowWrappers skips the enclosing directories that `tar czf FILE DIR` adds.
func belowWrappers(dir string) string {
	for {
		entries, _ := os.ReadDir(dir) // the recovery reports any error
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return isHidden(e.Name()) && !e.IsDir() })
		if len(entries) != 1 || !entries[0].IsDir() || hasGate(dir) {
			return dir
		}
		dir = filepath.Join(dir, entries[0].Name())
	}
}

func isHidden(name string) bool { return strings.HasPrefix(name, ".") }

// startsLikeBackup reports whether path is an archive whose first file belongs to a node or a
// gate. It skips audit logs and secrets, which operators also pack without a data directory.
func startsLikeBackup(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	content, err := uncompressed(file)
	if err != nil {
		return false
	}
	entries := tar.NewReader(content)
	for {
		entry, err := nextFile(entries)
		if err != nil {
			return false
		}
		if names := strings.Split(entry.Name, "/"); !slices.ContainsFunc(names, isAuditOrSecret) {
			return slices.ContainsFunc(names, isOwnEntry)
		}
	}
}

func isAuditOrSecret(name string) bool {
	return name == "audit" || name == gatedir.SecretFile || name == gatedir.AdminTokenFile
}

func isOwnEntry(name string) bool {
	ofGate := []string{gatedir.StateFile, gatedir.SaleFile, gatedir.AccessFile, gatedir.PlacesFile, gatedir.SalesDir}
	return store.IsNodeEntry(name) || slices.Contains(ofGate, name)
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
	content, err := uncompressed(archive)
	if err != nil {
		return "", err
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

func uncompressed(archive io.Reader) (io.Reader, error) {
	in := bufio.NewReader(archive)
	isGzipped, err := peekFormat(in)
	if err != nil {
		return nil, err
	}
	if isGzipped {
		return newPaddedGzipReader(in)
	}
	return in, nil
}

func peekFormat(in *bufio.Reader) (isGzipped bool, err error) {
	head, err := in.Peek(tarMagicOffset + len(tarMagic))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return false, err
	case len(head) == 0:
		return false, fmt.Errorf("%w: it is empty", errCutArchive)
	case strings.HasPrefix(string(head), gzipMagic):
		return true, nil
	case strings.HasSuffix(string(head), tarMagic):
		return false, nil
	}
	return false, errNoArchive
}

// eofRejectingReader fails at the end of its input. A tar.Reader stops at an archive's end marker, but
// would also accept an input that is cut between two files.
type eofRejectingReader struct{ io.Reader }

func (r eofRejectingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// nextFile skips directories, and the metadata that macOS and other archivers add.
func nextFile(entries *tar.Reader) (*tar.Header, error) {
	for {
		entry, err := entries.Next()
		if err != nil {
			return nil, err
		}
		name := filepath.Base(entry.Name)
		isMetadata := entry.Typeflag == tar.TypeXGlobalHeader || strings.HasPrefix(name, "._") || name == ".DS_Store"
		if entry.Typeflag != tar.TypeDir && !isMetadata {
			return entry, nil
		}
	}
}

// extract creates no links, so no entry can lead out of dir.
func extract(ctx context.Context, content io.Reader, dir string) error {
	entries := tar.NewReader(eofRejectingReader{content})
	for {
		entry, err := nextFile(entries)
		switch {
		case errors.Is(err, io.EOF):
			_, err := io.Copy(io.Discard, content) // gzip verifies its checksum at the very end
			return err
		case err != nil:
			return err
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
