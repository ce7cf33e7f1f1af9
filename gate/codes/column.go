package codes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

// If the codes are not in the first column, its member numbers would admit anyone who knows one, and no mailed code would work. Such a
// list is refused rather than read from the other column, because gates of earlier releases would still read the first.

// rowNumbers begins a comment, but also heads a column of row numbers.
const rowNumbers = "#"

// certainty is how surely a heading names the column of the codes.
type certainty int

const (
	namesNoCodes certainty = iota
	mayNameCodes
	namesCodes
	isCodeHeading
)

var (
	// otherCode matches the headings of codes that are no secret.
	otherCode = regexp.MustCompile(`(?i)post|poczt|zip|area|country|region|state|dial|lang|member|customer|client|product|bar ?code`)
	// admissionCode matches the headings of codes that are made to be handed out.
	admissionCode = regexp.MustCompile(`(?i)sale|access|invit|promo|voucher|gutschein|zugang|secret|staff`)
)

func certaintyOf(heading string) certainty {
	normal := normalize(heading)
	switch {
	case normal == "CODE", normal == "CODES":
		return isCodeHeading
	case !namesColumn(heading, normal), unnamedColumn.MatchString(heading):
		return namesNoCodes
	case admissionCode.MatchString(heading):
		return namesCodes
	case otherCode.MatchString(heading):
		return namesNoCodes
	}
	return mayNameCodes
}

// findCodeHeading returns the index of the cell that most surely names the codes, and how surely. Of equal ones, it takes the first.
func findCodeHeading(cells []string) (column int, best certainty) {
	for i, heading := range cells {
		if c := certaintyOf(heading); c > best {
			column, best = i, c
		}
	}
	return column, best
}

// columnCheck looks for signs that the codes of a list are in another column than the first.
type columnCheck struct {
	path     string
	isHeaded bool  // a heading says that they are in the first
	doubt    error // a heading says that they are not, which only a generated code below it can refute
}

// check takes each row with its first cell. It reports whether the row is a header that names another column, and so no code.
// Above the body, every heading counts. Within it, only "code" does, as in the header of an appended file.
func (c *columnCheck) check(row input.Row, first string, inBody bool) (isHeader bool, err error) {
	if strings.HasPrefix(first, "#") && first != rowNumbers {
		return false, nil
	}
	isCode := func(text string) bool { return strings.EqualFold(text, "code") }
	mayBeHeader := !inBody || slices.ContainsFunc(row.Cells, isCode)
	if mayBeHeader && !isGenerated(first) {
		column, sure := findCodeHeading(row.Cells)
		if column == 0 && sure > namesNoCodes {
			c.isHeaded, c.doubt = true, nil
			return false, nil
		}
		if column > 0 && c.doubt == nil && beginsHeader(first, sure) {
			c.isHeaded, c.doubt = false, c.misplaced(row.Line, column)
			return true, nil
		}
	}
	return false, c.checkCells(row, first)
}

// beginsHeader reports whether a first cell is a heading rather than a code, given how surely another cell of its row names the codes.
func beginsHeader(first string, sure certainty) bool {
	isText := first == "" || first == rowNumbers || isTitle(first, normalize(first))
	return isText || (sure >= namesCodes && isWords(first))
}

// checkCells takes a row that is no header.
func (c *columnCheck) checkCells(row input.Row, first string) error {
	if c.doubt != nil && !isGenerated(first) {
		return c.doubt
	}
	c.doubt = nil
	if c.isHeaded || first == "" || first == rowNumbers {
		return nil
	}
	if other := slices.IndexFunc(row.Cells[1:], hasGenerated); other >= 0 && !isGenerated(first) {
		return c.misplaced(row.Line, other+1)
	}
	return nil
}

func (c *columnCheck) misplaced(line, column int) error {
	cause := fmt.Sprintf(`the codes seem to be in column %d; make their column the first, and head it with "code"`, column+1)
	return &input.Error{Path: c.path, Line: line, Cause: cause}
}
