package input

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Delimiters are the characters that may separate the cells of a Table.
const Delimiters = ",;\t|"

const (
	maxRowBytes   = 1 << 20
	maxTableLines = 10_000_000
	// sampleRows is how many rows decide on a table's delimiter.
	sampleRows = 50
)

// Row is a row of a table that has at least one non-blank cell.
type Row struct {
	Line  int      // 1-based, where the row begins
	Cells []string // without surrounding white space; valid until the next call of Next
}

// Table streams the rows of a CSV file as spreadsheets save it. It reads the encodings and line endings that Scanner does, skips
// Excel's "sep=" line and Markdown's fences and rules, and allows white space around a quoted cell and quotes
// within an unquoted one.
//
// It does not use encoding/csv, which either rejects such quotes, or lets an unclosed one swallow the rest of the file.
type Table struct {
	// Delimiter separates the cells. If it is 0, each row uses the first of Delimiters that follows its first cell. That reads
	// concatenated files too, but suits only a first column whose cells contain none of them.
	Delimiter byte

	scanner *Scanner
	cells   []string
}

// NewTable returns a Table that reads r. The path is used in messages only.
func NewTable(r io.Reader, path string) *Table { return &Table{scanner: NewScanner(r, path)} }

// Next returns the next row, or io.EOF after the last one. Invalid content is an *Error.
func (t *Table) Next() (Row, error) {
	for {
		text, err := t.nextLine()
		if err != nil {
			return Row{}, err
		}
		line := t.scanner.line.Number
		if isDelimiterHint(Trim(text)) || isMarkup(Trim(text)) {
			continue
		}
		if err := t.split(text); err != nil {
			return Row{}, err
		}
		if slices.ContainsFunc(t.cells, func(cell string) bool { return cell != "" }) {
			return Row{Line: line, Cells: t.cells}, nil
		}
	}
}

func isDelimiterHint(line string) bool {
	const hint = "sep="
	line = strings.Trim(line, `"`)
	return len(line) >= len(hint) && len(line) <= len(hint)+1 && strings.EqualFold(line[:len(hint)], hint)
}

// markup matches a fence of Markdown, or the rule below the header of its table.
var markup = regexp.MustCompile("^(?:(?:```+|~~~+) ?[a-zA-Z]{0,9}|[|: -]*---[|: -]*)[,;\t]*$")

func isMarkup(line string) bool {
	return strings.IndexAny(line, "`~|:-") == 0 && markup.MatchString(line)
}

// nextLine keeps white space, because a leading tab stands for an empty cell.
func (t *Table) nextLine() (string, error) {
	lines, at := t.scanner.lines, &t.scanner.line
	at.Number++
	if !lines.Scan() {
		switch err := lines.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return "", t.rowTooLong(at.Number)
		case err != nil:
			return "", err
		}
		return "", io.EOF
	}
	text := lines.Text()
	switch {
	case at.Number > maxTableLines:
		return "", &Error{Path: at.Path, Cause: fmt.Sprintf("file exceeds %d lines", maxTableLines)}
	case len(text) > maxRowBytes:
		return "", t.rowTooLong(at.Number)
	case at.Number == 1 && (strings.HasPrefix(text, "PK\x03\x04") || strings.HasPrefix(text, "\xd0\xcf\x11\xe0")):
		return "", &Error{Path: at.Path, Cause: "this is a workbook or an archive; save the sheet as CSV"}
	case strings.Contains(text, "\x00"):
		return "", at.Errorf("unknown encoding; save the file as CSV in UTF-8")
	}
	return text, nil
}

func (t *Table) rowTooLong(line int) error {
	return &Error{t.scanner.line.Path, line, fmt.Sprintf("row exceeds %d MiB; a closing quote may be missing", maxRowBytes>>20)}
}

// split fills t.cells with the row that begins with text.
func (t *Table) split(text string) error {
	t.cells = t.cells[:0]
	first := t.scanner.line.Number
	delimiters := Delimiters
	if t.Delimiter != 0 {
		delimiters = string(t.Delimiter)
	}
	size := 0
	for {
		quoted, isQuoted := strings.CutPrefix(strings.TrimLeft(text, " \ufeff"), `"`)
		var cell string
		if isQuoted {
			var err error
			cell, text, err = t.readQuoted(quoted)
			if err != nil {
				return err
			}
		}
		end := strings.IndexAny(text, delimiters)
		if end < 0 {
			end = len(text)
		}
		switch {
		case !isQuoted:
			cell = text[:end]
		case Trim(text[:end]) != "":
			return &Error{t.scanner.line.Path, first, "text follows a closing quote; within a quoted cell, write each quote twice"}
		}
		size += len(cell) + 1
		if size > maxRowBytes {
			return t.rowTooLong(first)
		}
		t.cells = append(t.cells, Trim(cell))
		if end == len(text) {
			return nil
		}
		delimiters, text = text[end:end+1], text[end+1:]
	}
}

// readQuoted returns the cell whose opening quote precedes text, and the rest of the line in which it ends.
func (t *Table) readQuoted(text string) (cell, rest string, err error) {
	first := t.scanner.line.Number
	var content strings.Builder
	for content.Len() <= maxRowBytes {
		before, after, found := strings.Cut(text, `"`)
		content.WriteString(before)
		switch {
		case found && !strings.HasPrefix(after, `"`):
			return content.String(), after, nil
		case found:
			content.WriteByte('"')
			text = after[1:]
			continue
		}
		content.WriteByte('\n')
		text, err = t.nextLine()
		if errors.Is(err, io.EOF) {
			return "", "", &Error{t.scanner.line.Path, first, "a quote is never closed"}
		}
		if err != nil {
			return "", "", err
		}
	}
	return "", "", t.rowTooLong(first)
}

// FindDelimiter returns the one of Delimiters that splits the most of a table's first rows into an equal number of cells, and a
// comma if none does. It leaves r at its start.
func FindDelimiter(r io.ReadSeeker) (byte, error) {
	best, bestRows, bestWidth := Delimiters[0], 0, 0
	for _, delimiter := range []byte(Delimiters) {
		table := NewTable(r, "")
		table.Delimiter = delimiter
		rowsByWidth := map[int]int{}
		for range sampleRows {
			row, err := table.Next()
			if err != nil { // the caller's own reading reports it
				break
			}
			width := len(row.Cells)
			rowsByWidth[width]++
			rows := rowsByWidth[width]
			isBetter := rows > bestRows || (rows == bestRows && width > bestWidth)
			if width > 1 && isBetter {
				best, bestRows, bestWidth = delimiter, rows, width
			}
		}
		if _, err := r.Seek(0, io.SeekStart); err != nil {
			return 0, err
		}
	}
	return best, nil
}
