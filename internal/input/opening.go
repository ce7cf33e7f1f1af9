package input

import (
	"fmt"
	"strings"
	"time"
)

// maxOpenYears keeps a countdown within the range of time.Duration.
const maxOpenYears = 100

// Opening parses when a sale opens: a Time, or a delay from now. It returns the zero time for "now", which opens a semaphore
// whatever its clock shows.
func Opening(text string, now time.Time) (time.Time, error) {
	text, _, _ = strings.Cut(Value(text), " (") // the distance from now, as the CLI prints it
	if strings.EqualFold(text, "now") {
		return time.Time{}, nil
	}
	at, ok := timeOrDelay(text, now)
	if !ok {
		return at, fmt.Errorf("%.40q must be a time with a zone (2027-01-10T10:00+01:00), a delay (+10m) or now", text)
	}
	if at.After(now.AddDate(maxOpenYears, 0, 0)) {
		return at, fmt.Errorf("%.40q is more than %d years ahead", text, maxOpenYears)
	}
	return at, nil
}

func timeOrDelay(text string, now time.Time) (time.Time, bool) {
	for _, prefix := range []string{"+", "in "} {
		if rest, found := strings.CutPrefix(text, prefix); found {
			delay, ok := Duration(rest, 0)
			return now.Add(delay).Truncate(time.Millisecond), ok
		}
	}
	at, err := Time(text)
	return at, err == nil
}
