package audit

import (
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func appendAbsence(b []byte, a locktable.Absence) []byte {
	if !a.WasAway {
		return append(b, 0)
	}
	return appendNumbers(append(b, 1), uint64(a.Total))
}

func (r *reader) absence() locktable.Absence {
	wasAway := r.byte() != 0
	if !wasAway {
		return locktable.Absence{}
	}
	return locktable.Absence{WasAway: true, Total: time.Duration(r.number())}
}

func (l *line) absence(a locktable.Absence) {
	if a.WasAway {
		l.b = append(l.b, `,"was_away":true`...)
		l.seconds("away_s", a.Total)
	}
}

// withoutAbsence returns the part of e on which all members must agree.
func (e *Event) withoutAbsence() Event {
	agreed := *e
	agreed.WasAway = false
	agreed.Away = 0
	return agreed
}

// mergeAbsence completes a collected grant with what another member's copy of it knows.
func (c *checker) mergeAbsence(copied *Event) {
	if !copied.WasAway {
		return
	}
	for i := range c.events {
		if e := &c.events[i]; e.Event == Grant && e.Token == copied.Token {
			e.WasAway = true
			e.Away = max(e.Away, copied.Away)
		}
	}
}
