package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ticketing-go/ticketing/admin/answer"
	"github.com/ticketing-go/ticketing/internal/input"
)

// maxSemaphoreListBytes fits 10,000 semaphores whose names and reasons JSON escapes throughout.
const maxSemaphoreListBytes = 32 << 20

const leaderRetry = 100 * time.Millisecond

// SemaphoreCommands returns the subcommands of ticketing semaphore, which Run also executes.
func SemaphoreCommands(w *World) []*Command {
	post := func(action string) func(context.Context, *pages, []string) error {
		return func(ctx context.Context, p *pages, args []string) error {
			return p.semaphore(ctx, http.MethodPost, args[0], action, nil)
		}
	}
	return []*Command{
		w.setSemaphoreCommand(),
		w.operator("stop granting permits", "Stops granting permits. Waiters keep their positions, and holders are unaffected.",
			post("/pause"), "semaphore pause", "NAME"),
		w.operator("undo pause or close", "Resumes a paused or closed semaphore. The remaining waiters are served in order.",
			post("/resume"), "semaphore resume", "NAME"),
		w.closeSemaphoreCommand(),
		w.operator("list all semaphores", "Lists all semaphores with their state, holders and waiters.", listSemaphores, "semaphore list"),
		w.operator("show one semaphore", "Shows the controls and counts of one semaphore.",
			func(ctx context.Context, p *pages, args []string) error {
				return p.semaphore(ctx, http.MethodGet, args[0], "", nil)
			}, "semaphore show", "NAME"),
		w.operator("delete an unused semaphore", "Deletes a semaphore. Fails while it has holders or waiters.",
			deleteSemaphore, "semaphore delete", "NAME"),
	}
}

func (w *World) setSemaphoreCommand() *Command {
	var change answer.SemaphoreChange
	c := w.operator("create a semaphore or change its controls", `
Creates a semaphore, or changes only the controls that are given. A new semaphore needs --capacity.

    ticketing semaphore set door --capacity 500 --rate 50/s --open-at +10m --shuffle`,
		func(ctx context.Context, p *pages, args []string) error {
			if change == (answer.SemaphoreChange{}) {
				return usage("nothing to set: give --capacity, --rate, --open-at or --shuffle")
			}
			return p.semaphore(ctx, http.MethodPatch, args[0], "", change)
		}, "semaphore set", "NAME")
	c.flags.Func("capacity", "`number` of permits; lowering it evicts no holder", func(s string) error {
		change.Capacity = new(int)
		return input.SetCount(change.Capacity, s)
	})
	c.flags.Func("rate", "highest grant `rate`, such as 50/s or 600/m, or unlimited", func(s string) error {
		change.Rate = &s
		return nil
	})
	c.flags.Func("open-at", "grant nothing before this `time`: a date and time with a zone, a delay such as +10m, or now", func(s string) error {
		change.OpenAt = &s
		return nil
	})
	c.flags.BoolFunc("shuffle", "serve reservations made before the opening in random order; --shuffle=false turns it off", func(s string) error {
		on, err := strconv.ParseBool(s) // also takes t and f, as other flags do
		if err != nil {
			on, err = input.Bool(s)
		}
		change.Shuffle = &on
		return err
	})
	return c
}

func (w *World) closeSemaphoreCommand() *Command {
	var body answer.SemaphoreClose
	c := w.operator("reject new requests and waiters with a reason", `
Stops granting permits, and answers new requests and waiters with 410 and the reason. Holders are unaffected. Waiters keep their
positions until they idle out, so resume serves them in order.`,
		func(ctx context.Context, p *pages, args []string) error {
			return p.semaphore(ctx, http.MethodPost, args[0], "/close", body)
		}, "semaphore close", "NAME")
	c.flags.StringVar(&body.Reason, "reason", "", "`text` that clients receive, such as \"sold out\"")
	return c
}

func listSemaphores(ctx context.Context, p *pages, _ []string) error {
	var all answer.Semaphores
	if err := p.exchange(ctx, http.MethodGet, "/semaphores", nil, &all); err != nil {
		return err
	}
	if p.json {
		return p.printJSON(all)
	}
	t := tabwriter.NewWriter(p.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tSTATE\tCAPACITY\tHELD\tOFFERED\tWAITING\tRATE")
	for i := range all.Semaphores {
		s := &all.Semaphores[i]
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%d\t%s\n", printable(s.Name), s.State, s.Capacity, s.Held, s.Offered, s.Waiting, cmp.Or(s.Rate, "-"))
	}
	return t.Flush()
}

func deleteSemaphore(ctx context.Context, p *pages, args []string) error {
	path, err := semaphorePath(args[0])
	if err != nil {
		return err
	}
	if err := p.exchange(ctx, http.MethodDelete, path, nil, nil); err != nil {
		return err
	}
	if p.json {
		return p.printJSON(map[string]string{"name": args[0], "outcome": "deleted"})
	}
	_, err = fmt.Fprintln(p.out, "deleted:", printable(args[0]))
	return err
}

// semaphore sends a request about one semaphore and prints its resulting state.
func (p *pages) semaphore(ctx context.Context, method, name, action string, body any) error {
	path, err := semaphorePath(name)
	if err != nil {
		return err
	}
	var s answer.Semaphore
	if err := p.exchange(ctx, method, path+action, body, &s); err != nil {
		return err
	}
	if p.json {
		return p.printJSON(s)
	}
	return printSemaphore(p.out, &s)
}

// semaphorePath also escapes dots, because the names . and .. would be removed from a path.
func semaphorePath(name string) (string, error) {
	if name == "" {
		return "", usage("the semaphore name is empty")
	}
	return "/semaphores/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E"), nil
}

// exchange sends one request and decodes the response into result, unless that is nil. A rejected value is a usage error.
func (p *pages) exchange(ctx context.Context, method, path string, body, result any) error {
	ctx, cancel := context.WithTimeout(ctx, 3*adminTimeout)
	defer cancel()
	response, err := p.sendToLeader(ctx, method, path, body)
	if rejected, ok := errors.AsType[*refusal](err); ok && rejected.code == http.StatusBadRequest {
		return usage("%v", err)
	} else if err != nil {
		return err
	}
	defer response.Close()
	if result == nil {
		return nil
	}
	if err := json.NewDecoder(io.LimitReader(response, maxSemaphoreListBytes)).Decode(result); err != nil {
		return fmt.Errorf("%s: incomplete response from the admin API: %w", p.nodes[0], err)
	}
	return nil
}

// sendToLeader waits out an election: it retries for adminTimeout after 503, which means that nothing was changed.
func (p *pages) sendToLeader(ctx context.Context, method, path string, body any) (io.ReadCloser, error) {
	giveUp := time.Now().Add(adminTimeout)
	for {
		response, err := p.send(ctx, method, path, body)
		rejected, ok := errors.AsType[*refusal](err)
		unavailable := ok && rejected.code == http.StatusServiceUnavailable
		if !unavailable || time.Now().After(giveUp) {
			return response, err
		}
		time.Sleep(leaderRetry)
	}
}

func printSemaphore(out io.Writer, s *answer.Semaphore) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "name\t%s\nstate\t%s\n", printable(s.Name), s.State)
	if s.Reason != "" {
		fmt.Fprintf(t, "reason\t%s\n", printable(s.Reason))
	}
	fmt.Fprintf(t, "capacity\t%d\nrate\t%s\n", s.Capacity, cmp.Or(s.Rate, "unlimited"))
	if !s.OpenAt.IsZero() {
		countdown := ""
		if left := time.Until(s.OpenAt); left > 0 {
			countdown = " (in " + span(left.Seconds()) + ")"
		}
		fmt.Fprintf(t, "open at\t%s%s\nshuffle\t%t\n", s.OpenAt.Local().Format(time.RFC3339), countdown, s.Shuffle)
	}
	fmt.Fprintf(t, "held\t%d\noffered\t%d\nwaiting\t%d\ngranted\t%d\nmissed offers\t%d\n", s.Held, s.Offered, s.Waiting, s.Granted, s.MissedOffers)
	return t.Flush()
}
