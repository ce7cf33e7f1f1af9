package reservation

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

// fallbackStep is a step of client/testdata/fallback.json, which explains the fields.
type fallbackStep struct {
	At, Limit, Until                        int64
	Event                                   string
	Urgent, Old, Dials, Trial, Probe, Warns bool
	Status                                  int
	Way                                     way
	Ending                                  any
	Reaction                                reaction
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func (s fallbackStep) ending() ending {
	if status, ok := s.Ending.(float64); ok {
		return ending(status)
	}
	return map[any]ending{"failed": endingFailed, "timeout": endingTimeout}[s.Ending]
}

func (s fallbackStep) play(t *testing.T, f *fallback) {
	now := milliseconds(s.At)
	switch s.Event {
	case "route":
		if got := f.route(now, milliseconds(s.Limit), s.Urgent, s.Old); got != (route{s.Way, s.Dials, milliseconds(s.Until)}) {
			t.Fatalf("%+v: got %+v", s, got)
		}
	case "judge":
		if got := f.judge(now, s.ending(), s.Probe); got != s.Reaction {
			t.Fatalf("%+v: got %q", s, got)
		}
	case "opened":
		f.opened()
	case "refused":
		f.refused(now, s.Status, s.Trial)
	case "unanswered":
		f.unanswered(now, "timed out", s.Trial)
	case "unreachable":
		f.unreachable(now, s.Trial)
	case "trial_connected":
		f.connectedTrial(now)
	case "delivered":
		f.delivered()
	case "barren":
		f.barren(now)
	default:
		t.Fatalf("unknown event %q", s.Event)
	}
	if warning := f.takeWarning(); (warning != "") != s.Warns {
		t.Fatalf("%+v: the warning is %q", s, warning)
	}
}

func TestTheSharedRuleForFallingBack(t *testing.T) {
	text, err := os.ReadFile("../testdata/fallback.json")
	must(t, err)
	var table struct {
		Cases []struct {
			Name  string
			Steps []fallbackStep
		}
	}
	must(t, json.Unmarshal(text, &table))
	if len(table.Cases) == 0 {
		t.Fatal("the table has no cases")
	}
	for _, c := range table.Cases {
		t.Run(c.Name, func(t *testing.T) {
			f := newFallback()
			for _, step := range c.Steps {
				step.play(t, &f)
			}
		})
	}
}
