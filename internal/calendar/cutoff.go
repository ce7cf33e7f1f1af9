package calendar

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// checkWhole rejects a valid calendar that looks like the beginning of one, as a full disk or a
// broken upload leaves it. Only the former calendar can show that.
//
// Deleting the last rows gives the same text as a cut between two rows. That counts as a cut if the
// file was overwritten in place, or has also lost its final line break. Each error therefore says
// how to make the same change in a form that no cut can have.
func checkWhole(next, former *Calendar, overwritten bool, now time.Time) error {
	if room := shortenedRoom(next, former); room != nil {
		return fmt.Errorf("the file seems to be cut off within the row of %s; if it is complete, end it with a line break", room.Name)
	}
	lostLineBreak := former.terminated && !next.terminated
	if !overwritten && !lostLineBreak {
		return nil
	}
	for _, room := range lostTail(next, former) {
		if !room.HasEnded(now) {
			return fmt.Errorf("the file seems to be cut off before the room %s; to remove that room, keep its row and put # before it", room.Name)
		}
	}
	return nil
}

// shortenedRoom returns the last room of next if the file ends in the midst of what was that room's
// last cell, and otherwise nil.
func shortenedRoom(next, former *Calendar) *Room {
	if next.terminated || len(next.Rooms) == 0 || next.lastColumn != former.lastColumn {
		return nil
	}
	last := &next.Rooms[len(next.Rooms)-1]
	i := former.lastIndex(last.Name)
	if i < 0 {
		return nil
	}
	whole := former.Rooms[i].lastCell
	if last.lastCell == whole || !strings.HasPrefix(whole, last.lastCell) {
		return nil
	}
	return last
}

// lostTail returns the rooms that used to follow the last room of next, if next has no trace of
// any of them.
func lostTail(next, former *Calendar) []Room {
	tail := former.Rooms
	if len(next.Rooms) > 0 {
		i := former.lastIndex(next.Rooms[len(next.Rooms)-1].Name)
		if i < 0 {
			return nil
		}
		tail = tail[i+1:]
	}
	for _, room := range tail {
		if next.lastIndex(room.Name) >= 0 || slices.Contains(next.disabled, room.Name) {
			return nil
		}
	}
	return tail
}

// lastIndex returns the index of the last room with that name, or -1.
func (c *Calendar) lastIndex(name string) int {
	for i, room := range slices.Backward(c.Rooms) {
		if room.Name == name {
			return i
		}
	}
	return -1
}

// lastLine returns the line of the last room, or 0.
func (c *Calendar) lastLine() int {
	if len(c.Rooms) == 0 {
		return 0
	}
	return c.Rooms[len(c.Rooms)-1].Line
}
