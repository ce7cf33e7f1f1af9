package calendar

import "time"

// Door is what decides when a room's sale starts: a part of the semaphore with the room's name.
type Door struct {
	OpenAt time.Time // zero if the sale has no opening
	IsShut bool      // it is paused or closed, which outlasts an opening
}

// Obstacle is a reason why a sale will not open on time behind its room.
type Obstacle int

// The obstacles, of which only the first that applies is reported.
const (
	NoObstacle  Obstacle = iota
	OpensBefore          // the opening is earlier than the room, or is that of an earlier sale
	OpensAfter           // the room ends before the opening
	StaysShut            // the door is paused or closed before the sale
)

// IsUnderWay reports whether the room is on, and its sale has no opening ahead.
func (p Period) IsUnderWay(door Door, now time.Time) bool {
	return p.IsOn(now) && !door.OpenAt.After(now)
}

// Obstacle returns what keeps the room's sale from opening. Once a sale is under way, a shut door is
// the operator's decision, unless its last opening was before the room went on.
func (p Period) Obstacle(door Door, now time.Time) Obstacle {
	isUnderWay := p.IsUnderWay(door, now)
	isEarly := !door.OpenAt.IsZero() && door.OpenAt.Before(p.From)
	switch {
	case isEarly && (door.IsShut || !isUnderWay):
		return OpensBefore
	case isUnderWay:
		return NoObstacle
	case p.HasEnded(door.OpenAt):
		return OpensAfter
	case door.IsShut:
		return StaysShut
	}
	return NoObstacle
}
