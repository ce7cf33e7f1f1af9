package locktable

import (
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/loadterms"
)

// maxGateTags is the most tags that the leader remembers for one semaphore. Gates with the same secrets share one.
const maxGateTags = 16

// RollCall asks which gates run at a semaphore.
type RollCall struct {
	Tag string // of the caller, if that is a running gate
}

// gateTag is the latest roll call with a tag.
type gateTag struct {
	tag string
	at  time.Duration
}

// CallRoll returns the tags of the roll calls at a semaphore within loadterms.RollCallWindow, including that of call. Only the
// leader's memory has them. It fails with ErrNotLeader or ErrNoSemaphore.
func (t *Table) CallRoll(now time.Duration, name string, call RollCall) ([]string, error) {
	if !t.leading {
		return nil, ErrNotLeader
	}
	sem := t.engine.sales.semaphore(name)
	if sem == nil {
		return nil, ErrNoSemaphore
	}
	present := slices.DeleteFunc(sem.load.gates, func(g gateTag) bool {
		return g.tag == call.Tag || now-g.at >= loadterms.RollCallWindow
	})
	if call.Tag != "" && len(present) < maxGateTags {
		present = append(present, gateTag{call.Tag, now})
	}
	sem.load.gates = present

	var tags []string
	for _, g := range present {
		tags = append(tags, g.tag)
	}
	return tags, nil
}
