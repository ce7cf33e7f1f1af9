package operator

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/pause"
)

// topStatus is the leader's /status.
type topStatus struct {
	nodeStatus
	Reason string `json:"reason"` // top --json prints it even if it is empty
}

// view is one look of top.
type view struct {
	Status  topStatus    `json:"status"`
	Keys    []answer.Key `json:"keys"`
	Partial bool         `json:"partial,omitempty"`
}

const topPeriod = time.Second

func (w *World) topCommand() *Command {
	return w.operator("show the hottest keys, live", "Shows request rates and the most contended keys, refreshed every second. Prints once if the output is not a terminal.",
		func(ctx context.Context, p *pages, _ []string) error {
			ctx, cancel := untilInterrupted(ctx)
			defer cancel()
			terminal, isFile := w.Out.(*os.File)
			var last view
			for begin := time.Now(); ; {
				lines := 25
				live := false
				if isFile && !p.json {
					if size, err := unix.IoctlGetWinsize(int(terminal.Fd()), unix.TIOCGWINSZ); err == nil {
						live, lines = true, max(int(size.Row), 5)
					}
				}
				now, err := p.look(ctx, lines-5)
				switch {
				case ctx.Err() != nil:
					return nil
				case err != nil && !live:
					return err
				case p.json:
					return p.printJSON(now)
				}
				var page bytes.Buffer
				if live {
					page.WriteString("\x1b[H\x1b[2J") // to the top, and clear
				}
				if err != nil {
					fmt.Fprintln(&page, "no response:", err)
				} else {
					now.print(&page, &last, time.Since(begin))
					last, begin = now, time.Now()
				}
				_, _ = w.Out.Write(page.Bytes())
				if !live || !pause.For(topPeriod, ctx.Done()) {
					return nil
				}
			}
		}, "top")
}

// look reads what top shows, with the most keys that have room.
func (p *pages) look(ctx context.Context, most int) (v view, err error) {
	if err := p.get(ctx, "/status?of=leader", &v.Status); err != nil {
		return v, err
	}
	most -= strings.Count(refusalLines(v.Status.WaitTooLong, nil, 0), "\n")
	keys, err := p.keys(ctx, "", "waiters", min(max(most, 1), 1000), nil)
	v.Keys, v.Partial = keys.Keys, keys.Partial
	return v, err
}

// print writes a look; rates are since the last one, if there was any of the same node.
func (v *view) print(page *bytes.Buffer, last *view, since time.Duration) {
	s, before := &v.Status, &last.Status
	fmt.Fprintf(page, "%s  %s  waiting: %d, keys held: %d", s.Node, time.Now().Format(time.TimeOnly), s.Waiters, s.KeysHeld)
	if before.Node != s.Node || s.Totals.Grants < before.Totals.Grants {
		since = 0
	}
	if since > 0 {
		rate := func(now, then uint64) float64 { return float64(now-then) / since.Seconds() }
		fmt.Fprintf(page, ", %.0f grants/s, %.0f handoffs/s, %.0f rejected/s", rate(s.Totals.Grants, before.Totals.Grants),
			rate(s.Totals.HandOvers, before.Totals.HandOvers), rate(s.Totals.Busy, before.Totals.Busy))
	}
	if !s.Ready {
		fmt.Fprintf(page, "\nnot ready: %s", strings.TrimSpace(s.Reason))
	}
	page.WriteString("\n" + s.summary() + "\n")
	page.WriteString(refusalLines(s.WaitTooLong, before.WaitTooLong, since))
	_ = printKeys(page, v.Keys) // a buffer takes everything
	if v.Partial {
		fmt.Fprintln(page, sampleNote)
	}
}
