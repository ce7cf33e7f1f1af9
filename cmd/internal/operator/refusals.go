package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// shownRefusals is for how many semaphores status and top print a line.
	shownRefusals = 5
	// leaderPatience is how long a follower's status waits for the leader. It is short, because status also serves as a health check.
	leaderPatience = time.Second

	uncountedRefusals = "clients repeat each refusal without asking the server, so more buyers are refused than it counts"
)

// addLeadersView gives the status of a follower what only the leader knows: the refusals, and the reports of gates.
func (p *pages) addLeadersView(ctx context.Context, s *nodeStatus) {
	if p.json || !s.Ready || s.Semaphores == 0 || s.countsWaiters() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	var leader nodeStatus
	if err := p.get(ctx, "/status?of=leader", &leader); err != nil {
		fmt.Fprintln(p.errs, "ticketing: warning: the leader's count of refusals is unknown:", err)
	}
	s.WaitTooLong, s.LackCodes, s.StrayCodes = leader.WaitTooLong, leader.LackCodes, leader.StrayCodes
}

// refusalLines describes the semaphores whose counts have risen most since before. It includes rates unless elapsed is 0.
func refusalLines(counts, before map[string]uint64, elapsed time.Duration) string {
	if len(counts) == 0 {
		return ""
	}
	rise := func(name string) uint64 {
		if counts[name] < before[name] { // the leader or the semaphore is new
			return counts[name]
		}
		return counts[name] - before[name]
	}
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(rise(b), rise(a)), cmp.Compare(a, b))
	})
	var out strings.Builder
	for i, name := range names {
		if i == shownRefusals {
			out.WriteString("more semaphores have refused requests: see ticketing semaphore list\n")
			break
		}
		fmt.Fprintf(&out, "%s: %d refused with wait_too_long under this leader", printable(name), counts[name])
		if elapsed > 0 {
			fmt.Fprintf(&out, ", %.0f/s", float64(rise(name))/elapsed.Seconds())
		}
		out.WriteString("\n")
	}
	return out.String() + uncountedRefusals + "\n"
}
