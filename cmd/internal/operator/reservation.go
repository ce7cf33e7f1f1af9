package operator

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/internal/answer"
)

const idHelp = `
If several clients use the ID, --client selects one. Put -- before an ID that starts with a dash. A gate's reference may be
typed in lower case, and without its hyphens.`

// ReservationCommands returns the subcommands of ticketing reservation, which Run also executes.
func ReservationCommands(w *World) []*Command {
	return []*Command{
		w.showReservationCommand(),
		w.listReservationsCommand(),
		w.changeReservationCommand("promote", "let a waiter in next", `
Moves a waiter of an opened semaphore ahead of all that were not promoted before it, and brings it back if it is away. Capacity,
rate and pause still apply. It is safe to repeat.`),
		w.changeReservationCommand("remove", "end a reservation, waiting or held", `
Ends a reservation in any state. Its next request gets 404 with "ended": "removed". It is safe to repeat.`),
	}
}

func (w *World) showReservationCommand() *Command {
	var client string
	c := w.operator("show a reservation's state, or how it ended", `
Shows the state, position and last request of a reservation, or how and when it ended. It has no effect on the reservation.`+idHelp,
		func(ctx context.Context, p *pages, args []string) error {
			found, err := p.findReservations(ctx, args[0], client)
			if err != nil {
				return err
			}
			return p.printReservations(found)
		}, "reservation show", "ID")
	c.flags.StringVar(&client, "client", "", "show only the reservation of this client `name`")
	return c
}

// spokenReference matches a gate's reference in any letter case, with or without its hyphens.
var spokenReference = regexp.MustCompile(`^([[:alnum:]]{4})[ -]?([[:alnum:]]{4})[ -]?([[:alnum:]]{4})$`)

// spellings returns an ID as it was typed, and then the reference that a buyer may have meant by it.
func spellings(id string) []string {
	groups := spokenReference.FindStringSubmatch(id)
	if groups == nil {
		return []string{id}
	}
	return slices.Compact([]string{id, strings.ToUpper(strings.Join(groups[1:], "-"))})
}

// findReservations returns at least one reservation, or an error.
func (p *pages) findReservations(ctx context.Context, id, client string) (*answer.Reservations, error) {
	for _, spelling := range spellings(id) {
		var found answer.Reservations
		query := url.Values{"id": {spelling}, "client": {client}}
		if err := p.exchangeRepeatable(ctx, http.MethodGet, "/reservations?"+query.Encode(), nil, &found); err != nil {
			return nil, err
		}
		if len(found.Reservations) > 0 {
			return &found, nil
		}
	}
	return nil, fmt.Errorf("reservation %q: no such reservation; if it was refused, search the members' logs for \"call refused\" and this ID; "+
		"if it was created and ended long ago, try ticketing audit --id", id)
}

func (w *World) changeReservationCommand(verb, short, long string) *Command {
	var client string
	var change answer.ReservationChange
	c := w.operator(short, long+idHelp, func(ctx context.Context, p *pages, args []string) error {
		found, err := p.findReservations(ctx, args[0], client)
		if err != nil {
			return err
		}
		if len(found.Reservations) > 1 {
			return ambiguous(found.Reservations)
		}
		// The serial keeps a retry from reaching a later reservation with the same ID.
		r := &found.Reservations[0]
		query := url.Values{"client": {r.Client}, "serial": {strconv.FormatUint(r.Serial, 10)}}
		path := "/reservations/" + url.PathEscape(r.ID) + "/" + verb + "?" + query.Encode()
		var after answer.Reservation
		if err := p.exchangeRepeatable(ctx, http.MethodPost, path, change, &after); err != nil {
			return err
		}
		return p.printReservations(&answer.Reservations{Reservations: []answer.Reservation{after}, Time: found.Time})
	}, "reservation "+verb, "ID")
	c.flags.StringVar(&client, "client", "", verb+" the reservation of this client `name`")
	c.flags.StringVar(&change.Why, "why", "", "`reason` to record in the log and the audit log")
	return c
}

func ambiguous(found []answer.Reservation) error {
	choices := make([]string, len(found))
	for i := range found {
		choices[i] = fmt.Sprintf("--client %s (%s)", printable(found[i].Client), printable(found[i].State))
	}
	return fmt.Errorf("reservation %q: several clients have this ID, and nothing was changed; pass %s", found[0].ID, strings.Join(choices, " or "))
}

// Page sizes of reservation list, in reservations.
const (
	defaultListed = 100
	maxListed     = 1000 // the admin API's limit
)

// listing holds the flags of reservation list.
type listing struct {
	semaphore, client, from string
	limit                   int
	carts, all              bool
}

func (w *World) listReservationsCommand() *Command {
	var l listing
	c := w.operator("list who is inside a semaphore and who waits, or the carts", `
Lists a page of a semaphore's reservations: those inside, then the waiters in order, then those who are away. A reservation that
changes between two pages may be missed, or appear again after --from. With --all, none is printed twice.
--carts lists the reservations of keys instead, oldest first, whether they hold their keys or wait for them.

    ticketing reservation list --semaphore door --from waiting
    ticketing reservation list --carts --all`,
		func(ctx context.Context, p *pages, _ []string) error {
			if l.carts == (l.semaphore != "") {
				return usage("give either --carts or --semaphore NAME; ticketing semaphore list shows the names")
			}
			return w.listReservations(ctx, p, l)
		}, "reservation list")
	c.flags.StringVar(&l.semaphore, "semaphore", "", "`name` of the semaphore")
	c.flags.BoolVar(&l.carts, "carts", false, "list the reservations of keys")
	c.flags.StringVar(&l.client, "client", "", "list only the reservations of this client `name`")
	c.flags.StringVar(&l.from, "from", "", "start at this `cursor`: inside, waiting, away, or the one that the previous page printed")
	c.flags.BoolVar(&l.all, "all", false, "print all remaining pages; with --json, one object for each")
	l.limit = -1
	c.flags.Func("limit", fmt.Sprintf("`number` of reservations in a page, up to %d (default %d)", maxListed, defaultListed), setCount(&l.limit))
	return c
}

func (w *World) listReservations(ctx context.Context, p *pages, l listing) error {
	listed := map[uint64]bool{} // by serial: a waiter that goes away moves to a later page
	for first := true; ; first = false {
		page, err := p.nextPage(ctx, &l)
		if err != nil {
			return err
		}
		page.Reservations = slices.DeleteFunc(page.Reservations, func(r answer.Reservation) bool {
			repeated := listed[r.Serial]
			listed[r.Serial] = true
			return repeated
		})
		if err := p.printPage(page, first, l.carts); err != nil {
			return err
		}
		switch {
		case page.Next == "":
			return nil
		case l.all:
			continue
		case !p.json:
			_, err = fmt.Fprintf(w.Errs, "there are more: continue with --from %s, or pass --all\n", printable(page.Next))
		}
		return err
	}
}

// nextPage advances l.from past the page that it returns. It skips the pages that l.client leaves empty.
func (p *pages) nextPage(ctx context.Context, l *listing) (*answer.Reservations, error) {
	for {
		query := url.Values{"client": {l.client}, "from": {l.from}, "limit": {strconv.Itoa(l.pageSize())}}
		if l.carts {
			query.Set("carts", "true")
		} else {
			query.Set("semaphore", l.semaphore)
		}
		var page answer.Reservations
		if err := p.exchangeRepeatable(ctx, http.MethodGet, "/reservations?"+query.Encode(), nil, &page); err != nil {
			return nil, err
		}
		l.from = page.Next
		if len(page.Reservations) > 0 || page.Next == "" {
			return &page, nil
		}
	}
}

func (l *listing) pageSize() int {
	switch {
	case l.limit >= 0:
		return l.limit
	case l.all:
		return maxListed
	}
	return defaultListed
}
