package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/gate/codes"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/input"
)

const roomsHelp = `
Prints the calendar of ticketing gate --rooms, with each room's rate, opening and state. It changes nothing. Exit code 0 without a
warning means that every listed sale opens at the printed time. Compare that with your announcement, and rehearse to test the paths.

Exits with 1 and prints the cure if the file is wrong, the gate does not follow it, a room has no semaphore, a door is paused or
closed before its opening, or a sale opens while its room is off. Warns of a gap after a presale, and of a room on the open list.

    ticketing gate rooms rooms.csv --data-dir sale
` + operatorHelp

// maxSuspectGap is the longest time between two rooms that a wrong zone commonly causes.
const maxSuspectGap = 2 * time.Hour

// Values of roomReport.State and roomReport.Door.
const (
	roomEnded   = "ended"
	doorMissing = "missing"
)

// findings are what the check has to say. A problem fails it, and a warning may be intended.
type findings struct {
	Problems []string `json:"problems,omitempty"` // the last one has the command, if there is one
	Warning  string   `json:"warning,omitempty"`  // all warnings, on separate lines

	warnings []string
}

// seasonReport is a calendar together with its semaphores. Its own findings concern files and gates.
type seasonReport struct {
	Rooms []roomReport `json:"rooms"`
	findings

	checksum uint32
}

// roomReport is a room together with its semaphore.
type roomReport struct {
	Room  string    `json:"room"`
	Paths []string  `json:"paths"`
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero"`
	Title string    `json:"title,omitempty"`
	Codes int       `json:"codes,omitempty"` // how many are listed
	State string    `json:"state"`           // upcoming, on or ended

	Door    string    `json:"door,omitempty"` // the semaphore's state, or missing; empty if the room has ended or no server responds
	Rate    string    `json:"rate,omitempty"`
	OpenAt  time.Time `json:"open_at,omitzero"`
	Shuffle bool      `json:"shuffle,omitempty"`

	findings
}

// RoomsCommand returns ticketing gate rooms.
func RoomsCommand(w *World) *Command {
	c := newCommand("check a calendar of rooms against their semaphores", roomsHelp, "gate rooms", "FILE")
	t := targetFlags(c)
	gates := c.flags.StringSlice("metrics", nil, "the gates' --metrics addresses, `host:port,...`, unless --data-dir finds the gate")
	c.run = func(ctx context.Context, args []string) error {
		return w.checkRooms(ctx, t, input.Path(args[0]), *gates)
	}
	return c
}

// checkRooms prints the calendar even if no server responds, so that a file can be checked before
// its gate runs.
func (w *World) checkRooms(ctx context.Context, t *target, path string, gates []string) error {
	now := time.Now()
	file, err := calendar.Read(path, now)
	if err != nil {
		return err
	}
	semaphores, serverErr := w.readSemaphores(ctx, t)
	if errors.Is(serverErr, ErrUsage) {
		return serverErr
	}

	report := describeSeason(path, file, now)
	if serverErr == nil {
		report.addDoors(file, semaphores, t, now)
		report.askGates(ctx, gateAddresses(t, gates), time.Now().Add(gatePatience))
	}
	err = w.printRooms(report, t.json)
	switch {
	case err != nil:
		return err
	case serverErr != nil:
		return fmt.Errorf("the semaphores were not checked: %w", serverErr)
	case report.countProblems() > 0:
		return fmt.Errorf("%s is not ready; problems: %d", path, report.countProblems())
	}
	return nil
}

// describeSeason reports what the files alone show.
func describeSeason(path string, file *calendar.Calendar, now time.Time) *seasonReport {
	season, mounts := &seasonReport{Rooms: []roomReport{}, checksum: file.Checksum}, readMounts()
	season.checkMount(mounts, path)
	for _, room := range file.Rooms {
		report := describeRoom(&room, now)
		if !room.HasEnded(now) {
			report.addCodes(&room, mounts)
			report.addGaps(&room, file, now)
		}
		season.Rooms = append(season.Rooms, report)
	}
	return season
}

func (r *seasonReport) addDoors(file *calendar.Calendar, all []answer.Semaphore, t *target, now time.Time) {
	for i, room := range file.Rooms {
		report, s := &r.Rooms[i], findSemaphore(all, room.Name)
		if room.HasEnded(now) {
			report.checkEndedRoom(&room, file, s, now)
		} else {
			(&doorCheck{roomReport: report, room: &room, target: t, now: now}).run(s)
		}
	}
}

func (r *seasonReport) countProblems() int {
	count := len(r.Problems)
	for _, room := range r.Rooms {
		count += len(room.Problems)
	}
	return count
}

func (w *World) readSemaphores(ctx context.Context, t *target) ([]answer.Semaphore, error) {
	p, err := w.targetPages(t)
	if err != nil {
		return nil, err
	}
	var all answer.Semaphores
	err = p.exchange(ctx, http.MethodGet, "/semaphores", nil, &all)
	return all.Semaphores, p.orWhere(err)
}

func describeRoom(room *calendar.Room, now time.Time) roomReport {
	report := roomReport{Room: room.Name, Paths: room.Paths, From: room.From, Until: room.Until, Title: room.Title, State: "upcoming"}
	switch {
	case room.HasEnded(now):
		report.State = roomEnded
	case room.IsOn(now):
		report.State = "on"
	}
	return report
}

func (f *findings) addProblem(format string, args ...any) {
	f.Problems = append(f.Problems, fmt.Sprintf(format, args...))
}

func (f *findings) addWarning(format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
	f.Warning = strings.Join(f.warnings, "\n")
}

func (f *findings) print(out io.Writer, prefix string) {
	for _, warning := range f.warnings {
		fmt.Fprintf(out, "\n%swarning: %s\n", prefix, warning)
	}
	for _, problem := range f.Problems {
		fmt.Fprintf(out, "\n%s%s\n", prefix, problem)
	}
}

func (r *roomReport) addCodes(room *calendar.Room, mounts string) {
	if room.Codes == "" {
		return
	}
	r.checkMount(mounts, room.Codes)
	list := codes.List{Path: room.Codes, Semaphore: room.Name}
	if _, _, err := list.Load(); err != nil {
		r.addProblem("a gate rejects the whole file until you correct the codes of line %d: %s", room.Line, printable(err.Error()))
	}
	r.Codes = list.Len()
}

// addGaps only warns, because a pause between two sales may be intended. After a presale the shop
// is selling already, so a gap of any length counts.
func (r *roomReport) addGaps(room *calendar.Room, file *calendar.Calendar, now time.Time) {
	var presale, uncovered string
	for _, path := range room.Paths {
		previous, isFollowed := file.Neighbors(room, path)
		gap := room.From.Sub(previous.Until)
		if room.From.After(now) && gap > 0 && (gap <= maxSuspectGap || previous.Codes != "") {
			r.addWarning("anyone can order for %v after %s ends, at %s; for a handover, give both rows the same time and zone; "+
				"otherwise stop selling in between", gap, previous.Name, printable(path))
		}
		if room.Codes != "" && !room.Until.IsZero() && !isFollowed {
			r.addWarning("anyone can order at %s after it ends, without a code; add a room that follows, clear \"until\" in line %d, "+
				"or stop selling by then", printable(path), room.Line)
		}
		if previous.Codes != "" {
			presale = previous.Name
		} else if gap > maxSuspectGap {
			uncovered = path
		}
	}
	if presale != "" && uncovered != "" && room.From.After(now) {
		r.addWarning("anyone can order at %s during %s, without a code; give both rows the same paths", printable(uncovered), presale)
	}
}

func (w *World) printRooms(report *seasonReport, asJSON bool) error {
	if asJSON {
		return (&pages{out: w.Out}).printJSON(report)
	}
	table := tabwriter.NewWriter(w.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ROOM\tSTATE\tFROM\tOPENING\tUNTIL\tRATE\tDOOR\tCODES\tPATHS\tTITLE")
	for _, r := range report.Rooms {
		opening, codes := formatRoomTime(r.OpenAt), "-"
		if r.Shuffle && !r.OpenAt.IsZero() {
			opening += " draw"
		}
		if r.Codes > 0 {
			codes = fmt.Sprint(r.Codes)
		}
		fmt.Fprintln(table, strings.Join([]string{
			r.Room, r.State, formatRoomTime(r.From), opening, formatRoomTime(r.Until),
			cmp.Or(r.Rate, "-"), cmp.Or(r.Door, "-"), codes, printableList(r.Paths), cmp.Or(printable(r.Title), "-"),
		}, "\t"))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for _, r := range report.Rooms {
		r.print(w.Out, r.Room+": ")
	}
	report.print(w.Out, "")
	return nil
}

// formatRoomTime uses the operator's zone throughout, so that the times of a row can be compared.
func formatRoomTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format(time.RFC3339)
}
