package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// slotNotMoved is checked by the members drill, not by the history checker.
const slotNotMoved history.Rule = "move reported before the voter has changed"

// expectedRules names the rule that must catch each injected bug. A violation of any other rule does not count.
var expectedRules = map[string]history.Rule{
	"double-grant":          history.DoubleHolder,
	"early-expiry":          history.DoubleHolder,
	"token-reused":          history.TokenReused,
	"token-falls":           history.TokenFell,
	"stale-release":         history.HoldLost,
	"lost-release":          history.StaleReleased,
	"lost-waiter":           history.Idle,
	"queue-jumped":          history.OutOfOrder,
	"grant-after-no":        history.Stray,
	"answer-before-commit":  history.TokenReused,
	"sync-skipped":          history.TokenReused,
	"early-ack":             history.TokenReused,
	"clock-told-twice":      history.DoubleHolder,
	"place-forgotten":       history.PlaceLost,
	"extension-lost":        history.HoldLost,
	"empty-vote":            history.DoubleHolder,
	"voter-lost":            slotNotMoved,
	"capacity-plus-one":     history.OverCapacity,
	"reservation-forgotten": history.ReservationLost,
	"stale-not-found":       history.ReservationLost,
	"serial-ignored":        history.WrongSerial,
	"passed-over-early":     history.PassedOverEarly,
	"rank-lost":             history.RankLost,
	"cart-key-freed":        history.KeptKeyFreed,
}

// injectedChapter is how long a drill with an injected bug records before it checks the history. The drill ends once the bug is caught,
// so its count can be high enough to make a miss by chance negligible.
func (s *settings) injectedChapter() time.Duration {
	if s.expected == history.RankLost { // a buyer must first become overdue
		return 8 * time.Second
	}
	return 4 * time.Second
}

// expectedRule returns the rule for the bug that the nodes' settings inject.
func expectedRule(env []string) (history.Rule, error) {
	bug := ""
	for _, setting := range env {
		if name, ok := strings.CutPrefix(setting, "TICKETING_PLANTED="); ok {
			bug = name
		}
	}
	rule, ok := expectedRules[bug]
	if !ok {
		return "", fmt.Errorf("drill: -expect-caught: no rule is expected for TICKETING_PLANTED=%q", bug)
	}
	return rule, nil
}

// injected reports whether the nodes run with an injected bug.
func (s *settings) injected() bool { return s.expected != "" }

// caught reports whether the expected rule has been violated.
func (d *drill) caught() bool { return d.result.rules[d.expected] > 0 }
