package codes

import (
	"bufio"
	"encoding/csv"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

const byteOrderMark = "\ufeff"

// addedColumns precede the columns of a member list, so that the result is a list of codes.
var addedColumns = []string{"code", "link", "reference"}

// formula matches where a spreadsheet would begin one. One that expects another delimiter also begins cells within ours.
var formula = regexp.MustCompile(`((?:^|[,;\t\n])[\s"]*)([=+\-@＝＋－＠])`)

// Describe returns the link and the reference of a code.
type Describe func(code string) (link, reference string)

// Issued is what Issue has done.
type Issued struct {
	New, Kept  int // codes
	HeaderLine int // 0 if the list has no header row
	// UnusedLine is the first line that seems to have a code already, which the result keeps only as an ordinary cell. It is 0 if
	// there is none.
	UnusedLine int
}

// Issue writes the member list in file to w, with a random code, its link and its reference before each row. If the file is an earlier
// result, its rows keep their codes, and only those without one get a new one. Its columns stay as they are, even if some were
// deleted or moved. A cell that a spreadsheet would run as a formula gets a leading apostrophe.
//
// It writes nothing if the file is invalid, or if a member's own cell would be overwritten. That is an *input.Error.
func Issue(w io.Writer, file *os.File, describe Describe) (Issued, error) {
	delimiter, err := input.FindDelimiter(file)
	if err != nil {
		return Issued{}, err
	}
	m := members{file: file, describe: describe, delimiter: delimiter}
	if err := m.findLayout(); err != nil {
		return Issued{}, err
	}
	issued, err := m.check()
	if err != nil {
		return Issued{}, err
	}
	return issued, m.write(w)
}

func (m *members) check() (Issued, error) {
	issued := Issued{HeaderLine: m.headerLine, UnusedLine: m.unusedLine}
	err := m.each(func(row input.Row) error {
		code := m.codeOf(row)
		switch {
		case row.Line <= m.headerLine, isNote(code):
		case issued.New+issued.Kept == MaxCodes:
			return &input.Error{Path: m.file.Name(), Cause: fmt.Sprintf("file exceeds %d rows", MaxCodes)}
		case code != "" && !m.isKeptCode(row):
			return m.misplaced(row, "the first cell is not a code, or is one of your own without any member's cell")
		case code == "" && isLink(cellAt(row, m.linkColumn)):
			return m.misplaced(row, "it has a link but no code, and a new code would replace the one in that link")
		case m.overwritesCell(row):
			return m.misplaced(row, "a link or a reference would overwrite one of its cells")
		case code == "":
			issued.New++
		default:
			issued.Kept++
		}
		return nil
	})
	if err == nil && issued.New+issued.Kept == 0 {
		err = &input.Error{Path: m.file.Name(), Cause: "the file has no members"}
	}
	return issued, err
}

// codeOf returns what stands in the place of a row's code.
func (m *members) codeOf(row input.Row) string {
	if !m.hasCodes {
		return ""
	}
	return row.Cells[0]
}

// isKeptCode tells a code from the name of a member who was appended without empty cells, which is often long enough for one. An
// owner may choose a code, if the member's cells follow in their own columns.
func (m *members) isKeptCode(row input.Row) bool {
	code := withoutTextMark(row.Cells[0])
	switch {
	case flaw(normalize(code)) != "":
		return false
	case isGenerated(code), isLink(cellAt(row, m.linkColumn)):
		return true
	}
	hasOwnCells := slices.ContainsFunc(row.Cells[min(len(addedColumns), len(row.Cells)):], func(text string) bool { return text != "" })
	return m.linkColumn == 1 && m.referenceColumn == 2 && hasOwnCells
}

func (m *members) overwritesCell(row input.Row) bool {
	link, reference := cellAt(row, m.linkColumn), cellAt(row, m.referenceColumn)
	isOwnLink := link != "" && !isLink(link)
	isOwnReference := reference != "" && !referenceForm.MatchString(reference)
	return isOwnLink || isOwnReference
}

func (m *members) misplaced(row input.Row, fault string) error {
	advice := "; put a member's cells in their own columns, and leave the code, the link and the reference of a new row empty"
	return &input.Error{Path: m.file.Name(), Line: row.Line, Cause: fault + advice}
}

// isNote reports whether the first cell of a list marks a comment, a banned code, or the header of an appended list.
func isNote(first string) bool {
	return strings.HasPrefix(first, "#") || strings.EqualFold(first, addedColumns[0])
}

func (m *members) write(w io.Writer) error {
	buffered := bufio.NewWriter(w) // keeps the first error until Flush
	if m.hasByteOrderMark() {
		_, _ = buffered.WriteString(byteOrderMark)
	}
	out := csv.NewWriter(buffered)
	out.Comma = rune(m.delimiter)
	if m.headerLine == 0 && !m.hasCodes {
		_ = out.Write(addedColumns)
	}
	err := m.each(func(row input.Row) error {
		cells := m.complete(row)
		for n, text := range cells {
			cells[n] = defuse(text)
		}
		return out.Write(cells)
	})
	if err != nil {
		return err
	}
	out.Flush()
	return buffered.Flush()
}

// complete returns a row of the result.
func (m *members) complete(row input.Row) []string {
	code := m.codeOf(row)
	switch {
	case isNote(code), row.Line == m.headerLine && m.hasCodes:
		return row.Cells
	case row.Line < m.headerLine: // a title becomes a comment
		return slices.Concat([]string{"#", "", ""}, row.Cells)
	case row.Line == m.headerLine:
		return slices.Concat(addedColumns, row.Cells)
	case code == "":
		code = New()
	}
	link, reference := m.describe(withoutTextMark(code))
	if !m.hasCodes {
		return slices.Concat([]string{code, link, reference}, row.Cells)
	}
	cells := make([]string, max(len(row.Cells), m.linkColumn+1, m.referenceColumn+1))
	copy(cells, row.Cells)
	cells[m.linkColumn] = link
	cells[m.referenceColumn] = reference
	cells[0] = code // last, because 0 also stands for a deleted column
	return cells
}

// hasByteOrderMark reports whether the result needs one. Excel reads UTF-8 only after it.
func (m *members) hasByteOrderMark() bool {
	var head [len(byteOrderMark)]byte
	_, _ = m.file.ReadAt(head[:], 0) // a shorter file has none
	marks := []string{byteOrderMark, "\xff\xfe", "\xfe\xff"}
	return slices.ContainsFunc(marks, func(mark string) bool { return strings.HasPrefix(string(head[:]), mark) })
}

func defuse(text string) string {
	isPlain := !strings.ContainsAny(text, ",;\t\n") && (text == "" || isASCIIAlphanumeric(text[0]))
	if isPlain {
		return text
	}
	return formula.ReplaceAllString(text, "$1'$2")
}

func isASCIIAlphanumeric(b byte) bool {
	lower := b | ('a' - 'A')
	return (b >= '0' && b <= '9') || (lower >= 'a' && lower <= 'z')
}
