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

// check reports whether row is a header that names another column, and so no code. Above the body, every heading counts. Within it,
// only "code" does, as in the header of an appended file.
func (c *columnCheck) check(row input.Row, first string, inBody bool) (isHeader bool, err error) {
	mayBeHeader := !inBody || slices.ContainsFunc(row.Cells, func(text string) bool { return strings.EqualFold(text, "code") })
	isComment := strings.HasPrefix(first, "#") && first != "#" // a lone # heads a column of row numbers
	switch {
	case isComment, c.isHeaded && !mayBeHeader:
		return false, nil
	case c.doubt == nil && !mayBeHeader && !slices.ContainsFunc(row.Cells[1:], hasGenerated):
		return false, nil
	case isGenerated(first):
		c.doubt = nil
		return false, nil
	}
	column, sure := findCodeHeading(row.Cells)
	isText := first == "" || first == "#" || isTitle(first, normalize(first))
	switch {
	case !mayBeHeader:
	case column == 0 && sure > namesNoCodes:
		c.isHeaded, c.doubt = true, nil
		return false, nil
	case c.doubt != nil:
	case column > 0 && (isText || (sure >= namesCodes && isWords(first))):
		c.isHeaded, c.doubt = false, c.misplaced(row.Line, column)
		return true, nil
	}
	if c.doubt != nil || c.isHeaded || first == "" || first == "#" {
		return false, c.doubt
	}
	if column := slices.IndexFunc(row.Cells, hasGenerated); column > 0 {
		return false, c.misplaced(row.Line, column)
	}
	return false, nil
}

func (c *columnCheck) misplaced(line, column int) error {
	cause := fmt.Sprintf(`the codes seem to be in column %d; make their column the first, and head it with "code"`, column+1)
	return &input.Error{Path: c.path, Line: line, Cause: cause}
}
