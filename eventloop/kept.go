package eventloop

import (
	"cmp"
	"slices"

	"github.com/valyala/bytebufferpool"
)

// pending is how many bytes are kept.
func (s *session) pending() int {
	if s.kept == nil {
		return 0
	}
	return len(s.kept.B) - s.at
}

// keep copies what cannot be decoded yet. It closes the connection when that is too much, and may close it, with others,
// when the loop keeps too much in all.
func (s *session) keep(b []byte) {
	if len(b) == 0 {
		return
	}
	if s.kept == nil {
		s.kept = bytebufferpool.Get()
		s.at = 0
		s.l.kept += cap(s.kept.B)
	}
	if s.at > 0 && s.at >= len(s.kept.B)/2 {
		s.kept.B = s.kept.B[:copy(s.kept.B, s.kept.B[s.at:])]
		s.at = 0
	}
	before := cap(s.kept.B)
	s.kept.B = append(s.kept.B, b...)
	s.unseen += len(b)
	s.l.kept += cap(s.kept.B) - before
	if s.l.kept > maxKeptLoop {
		s.l.shed()
	}
	limit := maxKeptSlow
	if s.blocked && !s.slow {
		limit = maxKeptPaused
	}
	if s.pending() <= limit {
		return
	}
	if s.slow {
		s.l.n.slow.Add(1)
	} else {
		s.l.n.overrun.Add(1)
	}
	s.debug("connection closed: its input buffer limit is exceeded", "kept_bytes", s.pending(), "slow", s.slow)
	s.drop()
}

// discard forgets what is kept. A large buffer is left to the collector: the pool would lend it to a session that keeps
// three bytes.
func (s *session) discard() {
	if s.kept == nil {
		return
	}
	s.l.kept -= cap(s.kept.B)
	if cap(s.kept.B) <= maxPooled {
		bytebufferpool.Put(s.kept)
	}
	s.kept, s.at = nil, 0
}

// shed closes the connections that keep the most, until the loop keeps a quarter less than it may. What they sent and was
// not decided is forgotten, releases too: carried out later, it would have to be kept until then.
func (l *loop) shed() {
	var keepers []*session
	for _, sl := range l.places {
		if sl.s != nil && sl.s.kept != nil {
			keepers = append(keepers, sl.s)
		}
	}
	slices.SortFunc(keepers, func(a, b *session) int { return cmp.Compare(cap(b.kept.B), cap(a.kept.B)) })
	for _, s := range keepers {
		if l.kept <= maxKeptLoop-maxKeptLoop/4 {
			return
		}
		if !s.ending() {
			s.debug("connection closed: the shared input buffer limit is exceeded", "kept_bytes", s.pending())
		}
		s.forsake = true
		s.discard()
		if !s.ending() {
			l.n.overrun.Add(1)
			s.drop()
		}
	}
}
