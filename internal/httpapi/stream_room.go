package httpapi

import (
	"errors"
	"os"
	"time"
)

// All streams share one budget for the calls that they have read ahead. Three rules make a flood pay for itself:
//
//   - A stream holds no more than it leaves free, so a few streams cannot take everything.
//   - A stream that has overflowed gets 429 anyway, and leaves a reserve to those that have not.
//   - While room is scarce, a stream that holds some and whose client does not read is closed.

// shortestCallBytes is the length of the shortest line that becomes a call.
const shortestCallBytes = len(numberField + "1,\n")

// room returns how many more bytes the backlog may be charged. It may be negative.
func (s *stream) room() int {
	in := &s.input
	free := sharedBacklogBytes - int(s.api.backlogBytes.Load())
	if in.hasOverflowed {
		free -= reservedBacklogBytes
	}
	return max(free, ownBacklogBytes) - in.bytes
}

func (s *stream) hasRoom() bool { return len(s.input.backlog) < maxStreamCalls && s.room() > 0 }

// readLimit returns the size of a read whose calls fit the room, however short their lines are.
func (s *stream) readLimit() int {
	return max(s.room()/backlogCallBytes*shortestCallBytes, scarceReadBytes)
}

// hurryWrites limits the time of this turn's writes if the stream holds scarce room, and reports that.
func (s *stream) hurryWrites() bool {
	if s.input.bytes <= ownBacklogBytes || s.api.backlogBytes.Load() <= scarceBacklogBytes {
		return false
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(s.api.stalledWrite))
	return true
}

// endHurry undoes hurryWrites, or ends the stream if its client has not read in time.
func (s *stream) endHurry() {
	_ = s.conn.SetWriteDeadline(s.closesAt)
	s.output.mu.Lock()
	defer s.output.mu.Unlock()
	if errors.Is(s.output.failure, os.ErrDeadlineExceeded) {
		s.endInput()
	}
}
