package admin

import (
	"context"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// sendSnapshot sends the keys that are not free, and reports whether the stream can go on. If it
// stops at a sample, it adds the keys that are waited for, up to as many again.
func (p *pages) sendSnapshot(ctx context.Context, to *events, number uint64, sample int) bool {
	s := &watchSnapshot{to: to, number: number, sample: sample, matches: to.filter.matcher(to.semaphores), event: "snapshot"}
	goOn := func() bool {
		if len(s.part) >= keysMost {
			s.flush(answer.Changes{More: true})
		}
		return !s.readerGone && !s.enough() && ctx.Err() == nil
	}
	complete := p.source.WalkKeys(s.add, goOn)
	if !complete && !s.enough() {
		return false
	}
	if !complete && p.surveys.walkQueues != nil {
		s.added, s.passedOver = 0, 0
		p.surveys.walkQueues(s.addIfWaitedFor, goOn)
	}
	s.flush(answer.Changes{Partial: !complete})
	return !s.readerGone
}

// watchSnapshot is a snapshot of GET /watch that is being sent in parts.
type watchSnapshot struct {
	to      *events
	number  uint64
	sample  int // keys after which a walk may end
	matches func(key []byte) bool

	event             string // name of the next part
	part              []answer.Change
	added, passedOver int // keys, in the current walk
	readerGone        bool
}

// add runs while the table is held, so it only collects.
func (s *watchSnapshot) add(v *locktable.KeyView) {
	state := v.State()
	if state == locktable.Free || !s.matches(v.Key) {
		s.passedOver++
		return
	}
	s.part = append(s.part, answer.Change{Key: string(v.Key), State: stateNames[state]})
	s.added++
}

func (s *watchSnapshot) addIfWaitedFor(v *locktable.KeyView) {
	if v.State() != locktable.WaitedFor {
		s.passedOver++
		return
	}
	s.add(v)
}

// enough reports whether the current walk may end early.
func (s *watchSnapshot) enough() bool {
	givesUp := s.to.quick && s.passedOver > QuickKeys
	return s.added >= s.sample || givesUp
}

// flush sends the collected keys, with the flags that are set in part.
func (s *watchSnapshot) flush(part answer.Changes) {
	if s.readerGone {
		return
	}
	part.Number, part.Keys = s.number, s.part
	s.readerGone = !s.to.write(s.event, &part)
	s.event = "change"
	s.part = s.part[:0]
}
