// Package calendar reads the file that says on which paths and at which times a gate has its rooms,
// and follows that file's changes. It knows nothing of what happens in a room, and reads no clock.
//
// A mistake in the file must never leave a sale unprotected in silence. So a calendar is accepted
// whole or not at all, and every error names its line.
package calendar

import (
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/router"
)

const (
	// MaxRooms bounds the rooms that have not ended. Each costs two calls to the server per second.
	MaxRooms = 100
	// MaxPaths bounds the paths of one room.
	MaxPaths = 20
)

// Calendar is the content of a file of rooms.
type Calendar struct {
	// Rooms are in the file's order. Of those that had not ended when it was read, no two have the
	// same name, and no two that coincide have overlapping paths.
	Rooms []Room
	// Checksum is the same for files with the same text.
	Checksum uint32

	// These help to recognize a file that was cut off.
	disabled   []string // the names in rows that begin with #
	lastColumn string
	terminated bool // the text ends with a line break
}

// Room is a row of the file.
type Room struct {
	Period

	Name  string // also that of its semaphore
	Paths []string
	Title string
	Codes string // path of the list of codes, if the room has one
	Line  int

	lastCell string
}

// Remaining returns the rooms that have not ended by now.
func (c *Calendar) Remaining(now time.Time) []Room {
	return slices.DeleteFunc(slices.Clone(c.Rooms), func(r Room) bool { return r.HasEnded(now) })
}

// Neighbors returns the last room to end on a path before room goes on, and whether any goes on
// there after room has ended. Without an earlier room, previous is zero.
func (c *Calendar) Neighbors(room *Room, path string) (previous Room, isFollowed bool) {
	for _, other := range c.Rooms {
		isOnPath := router.Overlap([]string{path}, other.Paths)
		isFollowed = isFollowed || (isOnPath && room.HasEnded(other.From))
		if isOnPath && other.HasEnded(room.From) && other.Until.After(previous.Until) {
			previous = other
		}
	}
	return previous, isFollowed
}

// Period is the time during which a room is on. A zero bound is no bound.
type Period struct{ From, Until time.Time }

// IsOn reports whether t is at or after From, and before Until.
func (p Period) IsOn(t time.Time) bool { return !t.Before(p.From) && !p.HasEnded(t) }

// HasEnded reports whether t is at or after Until.
func (p Period) HasEnded(t time.Time) bool { return !p.Until.IsZero() && !t.Before(p.Until) }

// Coincides reports whether the periods have a moment in common.
func (p Period) Coincides(other Period) bool {
	return !p.HasEnded(other.From) && !other.HasEnded(p.From)
}

// Phase returns the longest period around t in which none of the rooms goes on or off.
func Phase(rooms []Room, t time.Time) (phase Period) {
	for _, room := range rooms {
		for _, bound := range []time.Time{room.From, room.Until} {
			switch {
			case !phase.IsOn(bound):
			case bound.After(t):
				phase.Until = bound
			default:
				phase.From = bound
			}
		}
	}
	return phase
}
