package operator

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// purgePoll is the interval at which purge asks whether the leader has finished.
const purgePoll = 50 * time.Millisecond

func (w *World) purgeSemaphoreCommand() *Command {
	var body answer.SemaphorePurge
	var confirmed bool
	c := w.operator("end all waiters, as after a rehearsal", `
Ends every waiter and unclaimed offer that exists now, and returns when all are gone. None of them is admitted meanwhile. Their next
request gets 404 with "ended": "removed". Later arrivals stay; close the semaphore first to keep them out. A purge cannot be undone,
and continues if this command is interrupted.`,
		func(ctx context.Context, p *pages, args []string) error {
			if !confirmed {
				return usage("a purge ends every waiter of %s and cannot be undone; pass --yes to confirm", printable(args[0]))
			}
			return p.purge(ctx, args[0], body)
		}, "semaphore purge", "NAME")
	c.flags.BoolVar(&confirmed, "yes", false, "confirm the purge")
	c.flags.BoolVar(&body.Holders, "holders", false, "end the holders too")
	c.flags.StringVar(&body.Why, "why", "", "`reason` to record in the audit log")
	return c
}

func (p *pages) purge(ctx context.Context, name string, body answer.SemaphorePurge) error {
	c := &change{name: name, method: http.MethodPost, action: "/purge", body: &body, condition: &body.Condition}
	s, err := p.change(ctx, c)
	if err != nil {
		return err
	}
	purged := strconv.Itoa(s.Purging)
	if c.appliedEarlier {
		purged = "yes; the response with the number was lost"
	}
	for s.Purging > 0 {
		time.Sleep(purgePoll)
		s, err = p.readSemaphore(ctx, name)
		if err != nil {
			return fmt.Errorf("the purge is committed and continues, but its progress is unknown: %s", p.orWhere(err).Error())
		}
	}
	if p.json {
		return p.printJSON(s)
	}
	var out details
	out.add("purged", purged)
	out.semaphore(s)
	return out.print(p.out)
}
