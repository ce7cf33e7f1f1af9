package codes

import (
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

var (
	// memberColumn matches common headings of a member list.
	memberColumn = regexp.MustCompile(`(?i)^((first|last|full|given|family|member|membership|customer|user|vor|nach|sur)[ _-]?)?` +
		`(name|e?[ _-]?mail([ _-]?ad+ress?e?)?|id|number|member|phone|nom|nombre|correo|courriel|이름|이메일|名前|氏名|メールアドレス)$`)
	// referenceForm matches the reference of a code's place.
	referenceForm = regexp.MustCompile(`^\w{4}-\w{4}-\w{4}$`)
)

// members is the layout of a member list.
type members struct {
	file       *os.File
	describe   Describe
	delimiter  byte
	headerLine int // 0 if there is none
	unusedLine int // see Issued.UnusedLine

	hasCodes                    bool // it is a result of Issue, which an owner may have edited
	linkColumn, referenceColumn int  // of such a result; 0 if it was deleted
}

// errEnough ends a pass over the rows early.
var errEnough = errors.New("enough rows")

// each calls f with every row, from the start of the file.
func (m *members) each(f func(input.Row) error) error {
	table := input.NewTable(io.NewSectionReader(m.file, 0, MaxFileBytes), m.file.Name())
	table.Delimiter = m.delimiter
	for {
		row, err := table.Next()
		if err == nil {
			err = f(row)
		}
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, errEnough):
			return nil
		case err != nil:
			return err
		}
	}
}

func (m *members) findLayout() error {
	header, err := m.findHeader()
	if err != nil {
		return err
	}
	m.hasCodes = hasAddedColumns(header)
	if !m.hasCodes {
		if err := m.findCodes(header); err != nil {
			return err
		}
	}
	if m.hasCodes && m.headerLine > 0 {
		m.findColumns(header, addedColumns[1], addedColumns[2])
	}
	return nil
}

func hasAddedColumns(cells []string) bool {
	return len(cells) >= len(addedColumns) && slices.EqualFunc(cells[:len(addedColumns)], addedColumns, strings.EqualFold)
}

// findHeader looks for a known heading, or else for a first row of words above the first address. In doubt a row is a member, because
// a spare code does less harm than a missing one.
func (m *members) findHeader() (header []string, err error) {
	rows, wordsLine := 0, 0
	err = m.each(func(row input.Row) error {
		rows++
		text := strings.Join(row.Cells, " ")
		switch {
		case strings.Contains(text, "@"), isGenerated(withoutTextMark(row.Cells[0])):
			m.headerLine = wordsLine
		case hasAddedColumns(row.Cells), slices.ContainsFunc(row.Cells, memberColumn.MatchString):
			m.headerLine, header = row.Line, slices.Clone(row.Cells)
		case rows < maxHeadingRows:
			wordsLine = 0
			if rows == 1 && !slices.Contains(row.Cells, "") && !strings.ContainsAny(text, "0123456789") {
				wordsLine, header = row.Line, slices.Clone(row.Cells)
			}
			return nil
		}
		return errEnough
	})
	if m.headerLine == 0 {
		header = nil
	}
	return header, err
}

// findCodes recognizes an edited result by a generated code in its first column. Otherwise it notes any other sign of codes.
func (m *members) findCodes(header []string) error {
	namesFirst := false
	column, _ := findCodeHeading(header)
	namesMembers := len(header) > 0 && memberColumn.MatchString(header[0]) // their numbers may look like codes
	return m.each(func(row input.Row) error {
		first := withoutTextMark(row.Cells[0])
		switch {
		case isGenerated(first) && !namesMembers:
			m.hasCodes, m.unusedLine = true, 0
			_, reference := m.describe(first)
			link := cellAt(row, slices.IndexFunc(row.Cells, isLink))
			m.findColumns(row.Cells, link, reference)
			return errEnough
		case m.unusedLine > 0:
		case row.Line <= max(m.headerLine, 1) && namesColumn(first, normalize(first)):
			namesFirst = true
		case row.Line <= m.headerLine:
		case namesFirst && flaw(normalize(first)) == "", flaw(normalize(cellAt(row, column))) == "", slices.ContainsFunc(row.Cells, hasGenerated):
			m.unusedLine = row.Line
		}
		return nil
	})
}

// findColumns looks for the columns of the link and the reference that are still unknown, by what they contain in one row.
func (m *members) findColumns(cells []string, link, reference string) {
	for column, text := range cells {
		switch {
		case text == "":
		case m.linkColumn == 0 && strings.EqualFold(text, link):
			m.linkColumn = column
		case m.referenceColumn == 0 && strings.EqualFold(text, reference):
			m.referenceColumn = column
		}
	}
}

// cellAt returns a cell after the first, or "".
func cellAt(row input.Row, column int) string {
	if column <= 0 || column >= len(row.Cells) {
		return ""
	}
	return row.Cells[column]
}

func isLink(text string) bool { return strings.Contains(text, FormPath) }
