package visitor

import "time"

const (
	shortestRetry            = 5 * time.Second
	longestRetryWithoutPlace = 30 * time.Second
)

// Unreachable stands for the place of a poll that the gate did not answer.
var Unreachable = Place{State: "outage"}

// Schedule decides when a browser polls, exactly as the gate's schedule.js does. The zero value is
// that of a page that has just loaded.
type Schedule struct {
	hasPlace  bool
	usual     time.Duration // between polls while the queue last worked; 0 near the front
	nextRetry time.Duration
}

// PauseAfter returns the time until the next poll, without jitter, or 0 if none is due. Call it once
// for each place, including the page's own. If the place is Long, a page makes a long poll at once
// instead.
func (s *Schedule) PauseAfter(p Place) time.Duration {
	hint := time.Duration(p.PollAfter) * time.Second
	if p.State != "outage" && p.State != "full" {
		s.remember(p, hint)
		return hint
	}
	if !s.hasPlace && p.State == "outage" && hint > 0 {
		return hint
	}

	longest := longestRetryWithoutPlace
	if s.hasPlace {
		longest = s.usual
	}
	pause := max(s.nextRetry, shortestRetry)
	s.nextRetry = min(2*pause, longest)
	return pause
}

func (s *Schedule) remember(p Place, hint time.Duration) {
	switch {
	case p.ID == "":
	case p.Long:
		s.hasPlace, s.usual = true, 0
	default:
		s.hasPlace, s.usual = true, hint
	}
	s.nextRetry = s.usual / 2
}

// WithJitter shortens a pause as a page does. random is uniform in [0, 1).
func WithJitter(pause time.Duration, random float64) time.Duration {
	return time.Duration(float64(pause) * (0.7 + 0.3*random))
}
