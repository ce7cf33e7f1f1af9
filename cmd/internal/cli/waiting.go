package cli

import (
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/client"
)

// graceNotice returns a function that explains the first position that a grace period holds up.
func (w *World) graceNotice(f *keyFlags) func(client.Position) {
	told := f.json
	return func(p client.Position) {
		if told || p.Grace == 0 {
			return
		}
		told = true
		if isTerminal(w.Errs) {
			fmt.Fprint(w.Errs, clearLine)
		}
		advice := ""
		if p.Grace > time.Duration(f.wait) {
			advice = fmt.Sprintf("; that is longer than --wait %v", &f.wait)
		}
		fmt.Fprintf(w.Errs, "ticketing: waiting: the server grants no locks for another %v, until leases from before its restart have expired%s\n",
			p.Grace, advice)
	}
}

// describePosition is the line that a terminal shows during a wait.
func describePosition(p client.Position) string {
	text := "waiting: you are next"
	if p.Ahead > 0 {
		text = fmt.Sprintf("waiting: %d ahead of you", p.Ahead)
	}
	switch {
	case p.Grace > 0:
		text += fmt.Sprintf(", and grants resume in %v", p.Grace)
	case p.Expected > 0:
		text += fmt.Sprintf(", about %v", p.Expected.Round(time.Second))
	}
	return text
}
