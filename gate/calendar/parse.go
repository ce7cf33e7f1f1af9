package calendar

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/router"
	"github.com/ticketing-go/ticketing/internal/input"
)

var roomName = regexp.MustCompile(`^[a-z0-9._-]{1,64}$`)

// Read returns the calendar in a file. See Parse.
func Read(path string, now time.Time) (*Calendar, error) {
	text, err := input.ReadText(path)
	if err != nil {
		return nil, err
	}
	return Parse(path, text, now)
}

// Parse returns the calendar in the text of a file, or an *input.Error. It opens no file. Of a room
// that has ended by now it checks only the syntax, so that a past sale cannot block a start.
func Parse(path, text string, now time.Time) (*Calendar, error) {
	table, columns, err := findHeader(path, text)
	if err != nil {
		return nil, err
	}
	p := parser{dir: filepath.Dir(path), now: now, columns: columns}
	p.calendar = Calendar{
		Checksum:   crc32.ChecksumIEEE([]byte(text)),
		lastColumn: columns[len(columns)-1],
		terminated: strings.HasSuffix(text, "\n") || strings.HasSuffix(text, "\r"),
	}
	for {
		row, err := table.Next()
		if errors.Is(err, io.EOF) {
			return &p.calendar, nil
		}
		if err != nil {
			return nil, err
		}
		if err := p.addRow(row); err != nil {
			return nil, &input.Error{Path: path, Line: row.Line, Cause: err.Error()}
		}
	}
}

// parser collects the rows below the header.
type parser struct {
	dir       string // of the file
	now       time.Time
	columns   header
	calendar  Calendar
	remaining []Room
}

func (p *parser) addRow(row input.Row) error {
	switch {
	case isComment(row) && p.columns[0] == notesColumn:
		return errors.New("a # at the start of a row removes its room, but this one may begin a note; move the column notes to the right")
	case isComment(row):
		name := strings.TrimLeft(p.columns.cell(row, "room"), "# ")
		p.calendar.disabled = append(p.calendar.disabled, name)
		return nil
	case slices.EqualFunc(row.Cells, p.columns, strings.EqualFold): // the header of an appended file
		return nil
	}
	room, err := p.parseRoom(row)
	if err != nil {
		return err
	}
	p.calendar.Rooms = append(p.calendar.Rooms, room)
	if room.HasEnded(p.now) {
		return nil
	}
	err = checkBeside(&room, p.remaining)
	p.remaining = append(p.remaining, room)
	return err
}

func isComment(row input.Row) bool { return strings.HasPrefix(row.Cells[0], "#") }

func (p *parser) parseRoom(row input.Row) (Room, error) {
	if err := p.columns.checkShape(row); err != nil {
		return Room{}, err
	}
	room := Room{
		Name:     p.columns.cell(row, "room"),
		Paths:    strings.Fields(p.columns.cell(row, "paths")),
		Title:    strings.Join(strings.Fields(p.columns.cell(row, "title")), " "),
		Codes:    p.columns.cell(row, "codes"),
		Line:     row.Line,
		lastCell: row.Cells[len(row.Cells)-1],
	}
	if room.Codes != "" && !filepath.IsAbs(room.Codes) {
		room.Codes = filepath.Join(p.dir, room.Codes)
	}
	var err error
	room.From, err = parseBound("from", p.columns.cell(row, "from"))
	if err != nil {
		return Room{}, err
	}
	room.Until, err = parseBound("until", p.columns.cell(row, "until"))
	if err != nil {
		return Room{}, err
	}
	return room, checkRoom(&room)
}

// parseBound takes no delay such as +1h, which would differ among gates and move at each start.
func parseBound(column, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, err := input.Time(text)
	if errors.Is(err, input.ErrZone) {
		return time.Time{}, fmt.Errorf("%s %.60q %w", column, text, err)
	}
	if err != nil || at.Unix() <= 0 { // a placeholder, such as the year 1, would mean no bound
		return time.Time{}, fmt.Errorf("%s %.40q must be a date and time with a zone, such as 2027-06-01 09:00 Europe/Berlin or 2027-06-01T09:00+02:00; "+
			"in a spreadsheet, format the column as text", column, text)
	}
	return at, nil
}

func checkRoom(room *Room) error {
	switch {
	case !roomName.MatchString(room.Name), strings.Trim(room.Name, ".") == "": // a URL cannot name . or ..
		return fmt.Errorf("the room %.70q needs a name of 1 to 64 lower-case letters, digits, dots, hyphens and underscores, "+
			"such as rock-presale", room.Name)
	case room.HasEnded(room.From):
		return errors.New("until must be later than from")
	case len(room.Paths) == 0, len(room.Paths) > MaxPaths:
		return fmt.Errorf("a room needs 1 to %d paths, separated by spaces; / is the whole site", MaxPaths)
	}
	for _, path := range room.Paths {
		if err := router.CheckPath(path); err != nil {
			return err
		}
	}
	return nil
}

// checkBeside checks a room against the earlier ones. None of them has ended.
func checkBeside(room *Room, earlier []Room) error {
	if len(earlier) == MaxRooms {
		return fmt.Errorf("more than %d rooms have not ended; add the later ones when others are over", MaxRooms)
	}
	for _, other := range earlier {
		switch {
		case room.Name == other.Name:
			return fmt.Errorf("line %d has the room %s too; give each sale its own name", other.Line, room.Name)
		case room.Coincides(other.Period) && router.Overlap(room.Paths, other.Paths):
			return fmt.Errorf("the room %s of line %d has some of the same paths at the same time; "+
				"end one room before the other begins, or give them separate paths", other.Name, other.Line)
		}
	}
	return nil
}
