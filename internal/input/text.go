// Package input reads text files and values the way people save and type them. Every configuration, token, PEM and audit
// file goes through it, so that the daemon, the CLI and the client agree on what a file means. Its errors name the file
// and line but never quote a file's content, which may be secret.
//
// It depends on the standard library only, because the client imports it.
package input

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	maxFileBytes = 16 << 20 // of a file that is read into memory
	maxLineBytes = 4 << 20
)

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

// Scanner streams the non-blank lines of UTF-8 or UTF-16 text, with or without a byte order mark. Lines end with LF, CRLF
// or CR. Bytes that are not valid UTF-8 pass through unchanged.
type Scanner struct {
	lines *bufio.Scanner
	line  Line
}

// NewScanner returns a Scanner that reads r. The path is used in messages only.
func NewScanner(r io.Reader, path string) *Scanner {
	s := &Scanner{lines: bufio.NewScanner(decode(r)), line: Line{Path: path}}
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

// ReadLines returns the non-blank lines of a file; see Scanner.
func ReadLines(path string) ([]Line, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	limited := &io.LimitedReader{R: file, N: maxFileBytes + 1}
	var lines []Line
	s := NewScanner(limited, path)
	for {
		line, err := s.Next()
		switch {
		case limited.N == 0:
			return nil, &Error{Path: path, Cause: fmt.Sprintf("file exceeds %d MiB", maxFileBytes>>20)}
		case errors.Is(err, io.EOF):
			return lines, nil
		case err != nil:
			return nil, err
		}
		lines = append(lines, line)
	}
}

// ReadText returns a whole UTF-8 or UTF-16 file as UTF-8, without a leading byte order mark or a trailing DOS end-of-file mark. Any
// other encoding is an *Error.
func ReadText(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	limited := &io.LimitedReader{R: file, N: maxFileBytes + 1}
	content, err := io.ReadAll(decode(limited))
	switch {
	case err != nil:
		return "", err
	case limited.N == 0:
		return "", &Error{Path: path, Cause: fmt.Sprintf("file exceeds %d MiB", maxFileBytes>>20)}
	}
	text := string(content)
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
			return "", &Error{path, i + 1, "unknown encoding; save the file as UTF-8"}
		}
	}
	return strings.TrimRight(strings.TrimLeft(text, "\ufeff"), "\x1a"), nil
}

// decode converts UTF-16 to UTF-8. Without a byte order mark, UTF-16 shows in the zero byte of an initial ASCII character.
func decode(r io.Reader) io.Reader {
	in := bufio.NewReader(r)
	head, _ := in.Peek(2) // a read error recurs at the next read
	switch {
	case len(head) < 2:
	case string(head) == "\xff\xfe", head[0] != 0 && head[1] == 0:
		return &utf16Reader{in: in, order: binary.LittleEndian}
	case string(head) == "\xfe\xff", head[0] == 0 && head[1] != 0:
		return &utf16Reader{in: in, order: binary.BigEndian}
	}
	return in
}

type utf16Reader struct {
	in      *bufio.Reader
	order   binary.ByteOrder
	decoded bytes.Buffer
}

// Read implements io.Reader. Malformed input decodes to U+FFFD.
func (u *utf16Reader) Read(p []byte) (int, error) {
	for u.decoded.Len() < len(p) {
		next, err := u.in.Peek(4)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if len(next) == 0 {
			break
		}
		r, size := utf8.RuneError, min(len(next), 2)
		if size == 2 {
			r = rune(u.order.Uint16(next))
		}
		if len(next) == 4 {
			if pair := utf16.DecodeRune(r, rune(u.order.Uint16(next[2:]))); pair != utf8.RuneError {
				r, size = pair, 4
			}
		}
		u.decoded.WriteRune(r)
		_, _ = u.in.Discard(size) // these bytes are buffered
	}
	return u.decoded.Read(p)
}
