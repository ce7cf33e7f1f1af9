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
	lost, added := lostTail(next, former, now)
	mayBeRenamed := added >= len(lost) && !lostLineBreak
	if len(lost) == 0 || mayBeRenamed {
		return nil
	}
	return fmt.Errorf("the file seems to be cut off before the room %s; to remove that room, keep its row and put # before it", lost[0].Name)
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

// lostTail returns the rooms that used to follow the last room that both calendars have, if next has
// no trace of any of them. It leaves out those that have ended. added counts the new rooms that stand
// in their place.
func lostTail(next, former *Calendar, now time.Time) (lost []Room, added int) {
	tail := former.Rooms
	for _, room := range slices.Backward(next.Rooms) {
		if i := former.lastIndex(room.Name); i >= 0 {
			tail = tail[i+1:]
			break
		}
		added++
	}
	for _, room := range tail {
		if next.lastIndex(room.Name) >= 0 || slices.Contains(next.disabled, room.Name) {
			return nil, added
		}
		if !room.HasEnded(now) {
			lost = append(lost, room)
		}
	}
	return lost, added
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
