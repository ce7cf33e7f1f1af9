package operator

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// endings explain the values of answer.Reservation.Ended.
var endings = map[string]string{
	"released": "its owner deleted it",
	"expired":  "its lease ran out",
	"idle":     "it stopped polling",
	"missed":   "it did not claim its last offer",
	"removed":  "an operator ended it",
}

// printReservations prints each in full: as one JSON object, or as a block of rows.
func (p *pages) printReservations(found *answer.Reservations) error {
	var out details
	for i := range found.Reservations {
		r := &found.Reservations[i]
		if p.json {
			if err := p.printJSON(r); err != nil {
				return err
			}
			continue
		}
		if i > 0 {
			out = append(out, "")
		}
		out.reservation(r, found.Time)
	}
	return out.print(p.out)
}

// details are the rows of a label and a value that describe one object.
type details []string

func (d *details) add(label string, value any) {
	*d = append(*d, fmt.Sprintf("%s\t%v", label, value))
}

func (d *details) print(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range *d {
		if _, err := fmt.Fprintln(t, row); err != nil {
			return err
		}
	}
	return t.Flush()
}

func (d *details) reservation(r *answer.Reservation, now time.Time) {
	d.add("id", printable(r.ID))
	d.add("client", printable(r.Client))
	d.add("serial", r.Serial)
	if r.Semaphore != "" {
		d.add("semaphore", printable(r.Semaphore))
	}
	if len(r.Keys) > 0 {
		d.add("keys", printableList(r.Keys))
	}
	d.add("state", stateInWords(r))
	d.add("created", moment(r.Created, now))
	if r.State == "ended" {
		d.add("ended", fmt.Sprintf("%s: %s", printable(r.Ended), endings[r.Ended]))
		d.add("ended at", moment(r.EndedAt, now))
		d.add("was held", r.WasHeld)
		return
	}
	if r.LastRequest.IsZero() {
		d.add("last request", "none since the last election or restart")
	} else {
		d.add("last request", moment(r.LastRequest, now))
	}
	d.progress(r)
}

func (d *details) progress(r *answer.Reservation) {
	if r.Ahead != nil {
		d.add("position", fmt.Sprintf("%d (%d ahead)", *r.Ahead+1, *r.Ahead))
	}
	if r.ETA > 0 {
		d.add("expected wait", inUnits(fromSeconds(r.ETA)))
	}
	if r.MissedOffers > 0 {
		d.add("missed offers", r.MissedOffers)
	}
	if r.Token != 0 {
		d.add("token", r.Token)
	}
	if r.State != "waiting" {
		d.add("expires in", inUnits(fromSeconds(r.ExpiresIn)))
	}
}

func stateInWords(r *answer.Reservation) string {
	state := printable(r.State)
	if r.Promoted {
		state += ", promoted"
	}
	switch {
	case r.Away:
		state += ", away"
	case r.Overdue:
		state += ", overdue"
	}
	return state
}

func printableList(texts []string) string {
	list := make([]string, len(texts))
	for i, text := range texts {
		list[i] = printable(text)
	}
	return strings.Join(list, " ")
}

// The columns of a list have fixed widths so that pages line up. What may be long comes last.
const (
	memberColumns = "%-26s  %8s  %11s  %12s  %-12s  %s\n"
	cartColumns   = "%-7s  %11s  %11s  %-12s  %-41s  %s\n" // the ID has room for "cart-" and a UUID
)

// printPage prints a page of a semaphore's reservations, or of carts.
func (p *pages) printPage(page *answer.Reservations, first, carts bool) error {
	if p.json {
		return p.printJSON(page)
	}
	header := fmt.Sprintf(memberColumns, "STATE", "POSITION", "AGE", "LAST REQUEST", "CLIENT", "ID")
	row := memberRow
	if carts {
		header = fmt.Sprintf(cartColumns, "STATE", "AGE", "EXPIRES IN", "CLIENT", "ID", "KEYS")
		row = cartRow
	}
	var text strings.Builder
	switch {
	case first && len(page.Reservations) == 0:
		text.WriteString("no reservations\n")
	case first:
		text.WriteString(header)
	}
	for i := range page.Reservations {
		text.WriteString(row(&page.Reservations[i], page.Time))
	}
	_, err := io.WriteString(p.out, text.String())
	return err
}

func memberRow(r *answer.Reservation, now time.Time) string {
	position, lastRequest := "-", "-"
	if r.Ahead != nil {
		position = strconv.Itoa(*r.Ahead + 1)
	}
	if !r.LastRequest.IsZero() {
		lastRequest = inUnits(now.Sub(r.LastRequest))
	}
	age := inUnits(now.Sub(r.Created))
	return fmt.Sprintf(memberColumns, stateInWords(r), position, age, lastRequest, printable(r.Client), printable(r.ID))
}

func cartRow(r *answer.Reservation, now time.Time) string {
	expiresIn := "-"
	if r.State != "waiting" {
		expiresIn = inUnits(fromSeconds(r.ExpiresIn))
	}
	age := inUnits(now.Sub(r.Created))
	return fmt.Sprintf(cartColumns, stateInWords(r), age, expiresIn, printable(r.Client), printable(r.ID), printableList(r.Keys))
}
