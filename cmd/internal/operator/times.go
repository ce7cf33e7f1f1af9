package operator

import (
	"fmt"
	"time"
)

const day = 24 * time.Hour

func fromSeconds(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// moment formats t in the operator's time zone, with its distance from now.
func moment(t, now time.Time) string {
	local := t.Local().Format(time.RFC3339)
	if left := t.Sub(now); left >= time.Second {
		return local + " (in " + inUnits(left) + ")"
	}
	return local + " (" + inUnits(now.Sub(t)) + " ago)"
}

// inUnits rounds d to its two largest units, as in "2 h 10 min". A negative duration is "0 s".
func inUnits(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d.Round(time.Minute) >= day:
		return twoUnits(d, day, "d", time.Hour, "h")
	case d.Round(time.Second) >= time.Hour:
		return twoUnits(d, time.Hour, "h", time.Minute, "min")
	case d.Round(time.Second) >= time.Minute:
		return twoUnits(d, time.Minute, "min", time.Second, "s")
	}
	return fmt.Sprintf("%d s", d.Round(time.Second)/time.Second)
}

func twoUnits(d, large time.Duration, largeName string, small time.Duration, smallName string) string {
	d = d.Round(small)
	if d%large == 0 {
		return fmt.Sprintf("%d %s", d/large, largeName)
	}
	return fmt.Sprintf("%d %s %d %s", d/large, largeName, d%large/small, smallName)
}
