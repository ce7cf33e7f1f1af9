package calendar

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	notesColumn = "notes" // for people; it has no effect
	fullHeader  = "room,paths,from,until,title,codes," + notesColumn
)

var knownColumns = strings.Split(fullHeader, ",")

// header has the name of each column in lower case. A spreadsheet may add columns without one.
type header []string

// findHeader returns the header, and a table that stands below it. The file's delimiter is the one
// that splits a row into the names of columns.
func findHeader(path, text string) (*input.Table, header, error) {
	for _, delimiter := range []byte(input.Delimiters) {
		table := input.NewTable(strings.NewReader(text), path)
		table.Delimiter = delimiter
		row, err := skipTitles(table)
		if err != nil || !isHeader(row) {
			continue
		}
		columns, err := parseHeader(row)
		if err != nil {
			return nil, nil, &input.Error{Path: path, Line: row.Line, Cause: err.Error()}
		}
		return table, columns, nil
	}

	row, err := skipTitles(input.NewTable(strings.NewReader(text), path))
	switch {
	case errors.Is(err, io.EOF):
		return nil, nil, &input.Error{Path: path, Cause: "the file has no header; even without rooms, it needs a line such as " + fullHeader}
	case err != nil:
		return nil, nil, err
	}
	return nil, nil, &input.Error{Path: path, Line: row.Line, Cause: "the rooms need a header above them, such as " + fullHeader}
}

// skipTitles returns the first row that is a header or has a path. To skip the latter could lose a
// room, as in a sheet that was sorted together with its header.
func skipTitles(table *input.Table) (input.Row, error) {
	isPath := func(cell string) bool { return strings.HasPrefix(cell, "/") }
	for {
		row, err := table.Next()
		if err != nil {
			return input.Row{}, err
		}
		if !isComment(row) && (isHeader(row) || slices.ContainsFunc(row.Cells, isPath)) {
			return row, nil
		}
	}
}

// isHeader asks for two names of columns, because a title may be the word Room.
func isHeader(row input.Row) bool {
	known := 0
	for _, cell := range row.Cells {
		if slices.Contains(knownColumns, strings.ToLower(cell)) {
			known++
		}
	}
	return known >= 2
}

func parseHeader(row input.Row) (header, error) {
	var columns header
	for _, cell := range row.Cells {
		name := strings.ToLower(cell)
		switch {
		case name == "":
		case !slices.Contains(knownColumns, name):
			return nil, fmt.Errorf("unknown column %.40q; delete it, or name it one of %s", cell, fullHeader)
		case slices.Contains(columns, name):
			return nil, fmt.Errorf("the column %s occurs twice; delete one", name)
		}
		columns = append(columns, name)
	}
	if !slices.Contains(columns, "room") || !slices.Contains(columns, "paths") {
		return nil, errors.New("the header needs the columns room and paths")
	}
	return columns, nil
}

// cell returns a row's cell in the named column, or "" if there is none.
func (h header) cell(row input.Row, column string) string {
	i := slices.Index(h, column)
	if i < 0 || i >= len(row.Cells) {
		return ""
	}
	return row.Cells[i]
}

// checkShape rejects even a row that only lacks its last cells, since it may have lost its codes.
func (h header) checkShape(row input.Row) error {
	switch {
	case len(row.Cells) < len(h):
		return fmt.Errorf("the row has only %d of the header's %d cells; add the missing ones, even if they are empty", len(row.Cells), len(h))
	case len(row.Cells) > len(h):
		return fmt.Errorf("the row has %d cells, but the header has %d; put a cell that contains the delimiter in quotes", len(row.Cells), len(h))
	}
	for i, cell := range row.Cells {
		if h[i] == "" && cell != "" {
			return fmt.Errorf("%.40q is in a column without a name; the columns are %s", cell, fullHeader)
		}
	}
	return nil
}
