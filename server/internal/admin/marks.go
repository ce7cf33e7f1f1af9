package admin

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/presale"
	"github.com/ticketing-go/ticketing/server/internal/dashboard"
)

// The dashboard's events about semaphores come from the committed changes. A request cannot report them, because its change may
// commit after it has given up, and under another leader.

// newChangeAge is the age up to which a feed without a revision reports a change. Older ones come from a replayed log.
const newChangeAge = 2 * time.Second

// Changes implements dashboard.Source.
func (l liveSource) Changes(after uint64) (marks []dashboard.Mark, revision uint64) {
	if l.semaphores == nil {
		return nil, 0
	}
	changes, revision := l.semaphores.Changes(after)
	for i := range changes {
		if after == 0 && time.Since(changes[i].At) > newChangeAge {
			continue
		}
		if mark := semaphoreMark(&changes[i]); mark.Text != "" {
			marks = append(marks, mark)
		}
	}
	return marks, revision
}

var changeVerbs = map[locktable.SemaphoreOp]string{
	locktable.PauseSemaphore: "Paused", locktable.ResumeSemaphore: "Resumed", locktable.CloseSemaphore: "Closed",
	locktable.DeleteSemaphore: "Deleted", locktable.PurgeSemaphore: "Purged",
}

// semaphoreMark describes a change. It returns the zero Mark for one that is not worth an event.
func semaphoreMark(c *locktable.SemaphoreChange) dashboard.Mark {
	name := c.Semaphore.Name
	if door, isMark := presale.Door(name); isMark {
		return audienceMark(c, door)
	}
	wasResetting := c.Before.Reason == resetReason
	isResetting := c.Semaphore.Reason == resetReason
	mark := dashboard.Mark{Text: changeVerbs[c.Op] + " " + name, Chart: "operator", Semaphore: name}
	switch {
	case c.Op == locktable.SetSemaphore:
		return controlsMark(c)
	case c.Op == locktable.OpenSemaphore, wasResetting && isResetting:
		return dashboard.Mark{}
	case isResetting:
		mark.Text = "Reset " + name
	case wasResetting: // the charts already have the reset
		mark.Chart = ""
	case c.Op == locktable.CloseSemaphore:
		mark.More = c.Semaphore.Reason
	}
	return mark
}

// audienceMark describes a change of the semaphore that says who may enter door.
func audienceMark(c *locktable.SemaphoreChange, door string) dashboard.Mark {
	if c.Op != locktable.SetSemaphore {
		return dashboard.Mark{}
	}
	audience := "a presale"
	if presale.StateOf(c.Semaphore.Message) == presale.Public {
		audience = "public"
	}
	return dashboard.Mark{Text: "Made " + door + " " + audience, Chart: "operator", Semaphore: door}
}

// controlsMark names the controls that have changed, with their new values.
func controlsMark(c *locktable.SemaphoreChange) dashboard.Mark {
	before, after := &c.Before, &c.Semaphore
	created := before.Name == ""
	var set []string
	if created || after.Capacity != before.Capacity {
		set = append(set, fmt.Sprint("capacity ", after.Capacity))
	}
	if after.Rate != before.Rate {
		set = append(set, "rate "+cmp.Or(after.Rate.String(), "unlimited"))
	}
	switch {
	case after.OpenAt.Equal(before.OpenAt):
	case after.OpenAt.IsZero():
		set = append(set, "opening now")
	default:
		set = append(set, "opening "+after.OpenAt.UTC().Format(time.DateTime)+" UTC")
	}
	if after.Shuffle != before.Shuffle {
		set = append(set, map[bool]string{true: "shuffled", false: "not shuffled"}[after.Shuffle])
	}
	if after.Message != before.Message {
		set = append(set, "message "+cmp.Or(after.Message, "removed"))
	}
	if after.Decision != before.Decision {
		set = append(set, "waits for a decision: "+after.Decision)
	}
	if len(set) == 0 {
		return dashboard.Mark{}
	}
	return dashboard.Mark{Text: "Set " + after.Name, More: strings.Join(set, ", "), Semaphore: after.Name}
}
