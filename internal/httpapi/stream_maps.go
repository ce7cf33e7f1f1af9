package httpapi

import (
	"context"
	"slices"
	"time"
)

// A line of 100 bytes can ask for 256 KiB of letters, so a stream must not read maps faster than its client takes the replies.
// The leader's reader reads them itself, and writes as it goes. Any other read needs a slot until its reply has been written.

const mapOp = "map"

// readMapLine validates the line of a map.
func (c *streamCall) readMapLine(parts *operationParts) *problem {
	id := unquote(parts.id)
	switch {
	case len(id) == 0 || len(id) > maxMapIDBytes:
		return errMapID
	case parts.body != nil || parts.serial != nil:
		return invalid("body", "map takes only id")
	}
	c.request = newRequest(c, ReadMap, reservationID(id), "")
	return nil
}

// readMapsHere answers the maps of a turn on the leader.
func (s *stream) readMapsHere(starter Starter) {
	unwritten := 0
	for _, c := range s.mapReads {
		if unwritten >= lettersPerWrite {
			s.flush("")
			s.deferWrites()
			unwritten = 0
		}
		result := starter.ReadMap(c.request)
		unwritten += len(result.Letters)
		c.Finish(result)
	}
	clear(s.mapReads)
	s.mapReads = s.mapReads[:0]
}

// takeMapSlot waits for the stream's own slot, or for one that all streams share.
func (c *streamCall) takeMapSlot(ctx context.Context) *problem {
	own, shared := c.stream.ownMapSlot, c.stream.api.sharedMapSlots
	if own.tryTake() {
		c.mapSlot = own
		return nil
	}
	select {
	case own <- struct{}{}:
		c.mapSlot = own
	case shared <- struct{}{}:
		c.mapSlot = shared
	case <-time.After(leaderWait):
		return errManyCalls
	case <-ctx.Done():
		return errOutcome[Unknown]
	}
	return nil
}

// appendMapReply appends the rest of a line after its number.
func appendMapReply(b []byte, id string, letters []byte) []byte {
	b = appendMapStart(append(b, `,"status":200,`...), id)
	b = slices.Grow(b, len(letters)+len(mapEnd))
	b = append(b, letters...)
	return append(b, mapEnd...)
}

// releaseMapSlots follows the write of these calls' replies.
func releaseMapSlots(calls []*streamCall) {
	for _, c := range calls {
		if c.mapSlot != nil {
			c.mapSlot.release()
			c.mapSlot = nil
		}
	}
}

// dropLetters frees the slots of the finished calls of a stream that has ended, whose replies nobody may come to write.
func (s *stream) dropLetters() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.finished {
		if c.mapSlot != nil {
			c.problem, c.result = errOutcome[Unknown], Result{}
		}
	}
	releaseMapSlots(s.finished)
}
