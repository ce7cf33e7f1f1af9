// Package input reads text files and values the way people save and type them. Every configuration, token, PEM and audit
// file goes through it, so that the daemon, the CLI and the client agree on what a file means. Its errors name the file
// and line but never quote a file's content, which may be secret.
//
// The client imports it, so each of its dependencies is one of every program that uses the client.
package input

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	encodings "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	maxFileBytes = 16 << 20 // of a file that is read into memory
	maxLineBytes = 4 << 20
)

// unknownEncoding is the Cause of an Error for text that is neither UTF-8 nor UTF-16 with a byte order mark.
const unknownEncoding = "unknown encoding; save the file as UTF-8"

// Error reports invalid content, as opposed to a file that cannot be read.
type Error struct {
	Path  string
	Line  int // 1-based; 0 if the problem concerns the whole file
	Cause string
}

// Error returns "PATH line N: CAUSE".
func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Path + ": " + e.Cause
	}
	return fmt.Sprintf("%s line %d: %s", e.Path, e.Line, e.Cause)
}

// Line is a non-blank line without its surrounding white space.
type Line struct {
	Path       string
	Number     int // 1-based; blank lines count
	Text       string
	Terminated bool // false for a last line that has no line ending
}

// Errorf returns an *Error located at the line.
func (l Line) Errorf(format string, args ...any) error {
	return &Error{l.Path, l.Number, fmt.Sprintf(format, args...)}
}

// Scanner streams the non-blank lines of text in UTF-8, or in UTF-16 with a byte order mark. Lines end with LF, CRLF or CR.
// The caller must reject other encodings: their bytes pass through unchanged, and malformed UTF-16 becomes U+FFFD.
type Scanner struct {
	lines *bufio.Scanner
	line  Line
}

// NewScanner returns a Scanner that reads r. The path is used in messages only.
func NewScanner(r io.Reader, path string) *Scanner { return newScanner(decode(r), path) }

func newScanner(decoded io.Reader, path string) *Scanner {
	s := &Scanner{lines: bufio.NewScanner(decoded), line: Line{Path: path}}
	s.lines.Buffer(nil, maxLineBytes)
	s.lines.Split(s.split)
	return s
}

// Next returns the next non-blank line, or io.EOF after the last one.
func (s *Scanner) Next() (Line, error) {
	for s.lines.Scan() {
		s.line.Number++
		s.line.Text = Trim(s.lines.Text())
		if s.line.Text != "" {
			return s.line, nil
		}
	}
	switch err := s.lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return Line{}, &Error{s.line.Path, s.line.Number + 1, fmt.Sprintf("line exceeds %d MiB", maxLineBytes>>20)}
	case err != nil:
		return Line{}, err
	}
	return Line{}, io.EOF
}

func (s *Scanner) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := bytes.IndexAny(data, "\r\n")
	s.line.Terminated = end >= 0
	switch {
	case end < 0 && atEOF && len(data) > 0:
		return len(data), data, nil
	case end < 0, string(data[end:]) == "\r" && !atEOF: // an LF may follow the CR
		return 0, nil, nil
	case bytes.HasPrefix(data[end:], []byte("\r\n")):
		return end + 2, data[:end], nil
	}
	return end + 1, data[:end], nil
}

// Trim removes surrounding white space, byte order marks (concatenated files have one on each part), zero-width spaces and
// the DOS end-of-file mark.
func Trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' || r == '\x1a' })
}

// ReadLines returns the non-blank lines of a file; see Scanner. Text in any other encoding is an *Error, except in a comment.
func ReadLines(path string) ([]Line, error) {
	lines, err := readAnyLines(path)
	if err != nil {
		return nil, err
	}
	for _, line := range lines {
		isReadable := IsTokenComment(line.Text) || utf8.ValidString(StripComment(line.Text))
		if !isReadable || strings.Contains(line.Text, "\x00") {
			return nil, line.Errorf(unknownEncoding)
		}
	}
	return lines, nil
}

// readAnyLines is ReadLines for a file that may contain bytes that are not text.
func readAnyLines(path string) ([]Line, error) {
	content, err := readDecoded(path)
	if err != nil {
		return nil, err
	}
	var lines []Line
	s := newScanner(strings.NewReader(content), path)
	for {
		line, err := s.Next()
		if errors.Is(err, io.EOF) {
			return lines, nil
		}
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
}

// ReadText returns a whole file as UTF-8, without a leading byte order mark or a trailing DOS end-of-file mark. It reads the
// encodings that Scanner does. Any other is an *Error.
func ReadText(path string) (string, error) {
	text, err := readDecoded(path)
	if err != nil {
		return "", err
	}
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
			return "", &Error{path, i + 1, unknownEncoding}
		}
	}
	return strings.TrimRight(strings.TrimLeft(text, "\ufeff"), "\x1a"), nil
}

// readDecoded returns a whole file after decode. Malformed UTF-16 is an *Error.
func readDecoded(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	saved, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err != nil {
		return "", err
	}
	if len(saved) > maxFileBytes {
		return "", &Error{Path: path, Cause: fmt.Sprintf("file exceeds %d MiB", maxFileBytes>>20)}
	}
	text, err := io.ReadAll(decode(bytes.NewReader(saved)))
	if err != nil {
		return "", err
	}
	// UTF-8 passes unchanged, so a replacement character in any other file comes from the decoder.
	before, _, isReplaced := bytes.Cut(text, []byte("\ufffd"))
	if isReplaced && !bytes.HasSuffix(saved, text) {
		return "", &Error{path, bytes.Count(before, []byte("\n")) + 1, "damaged UTF-16; correct this line, and save the file as UTF-8"}
	}
	return string(text), nil
}

// decode removes a byte order mark, and converts the UTF-16 that it announces to UTF-8. Malformed UTF-16 becomes U+FFFD.
func decode(r io.Reader) io.Reader {
	return transform.NewReader(r, encodings.BOMOverride(transform.Nop))
}
