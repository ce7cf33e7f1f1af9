package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/audit"
)

const auditHelp = `Merges audit files or directories from any members and prints the events in commit order. Verifies that each token was
granted once and that no key had two holders. Needs no server.

Missing events are reported, except the last events of a killed standalone node with DATA_DIR=off, whose file has no final stop event.

    ticketing audit /var/log/ticketing --key seat-4711
    ticketing audit /var/log/ticketing --id buyer-42

Exits with 1 if a file cannot be read or verification fails.`

func (w *World) auditCommand() *Command {
	var want audit.Filter
	c := newCommand("print and verify the audit log", auditHelp, "audit", "FILE...")
	c.flags.StringVar(&want.Key, "key", "", "show only this `key` or semaphore")
	c.flags.StringVar(&want.Client, "client", "", "show only this client `name`")
	c.flags.StringVar(&want.ID, "id", "", "show only the reservations with this `ID`")
	c.flags.Func("token", "show only this fencing `token`", setCount(&want.Token))
	asJSON := c.flags.Bool("json", false, "print one JSON event per line")
	c.run = func(_ context.Context, args []string) error { return w.readAudit(args, want, *asJSON) }
	return c
}

func (w *World) readAudit(paths []string, want audit.Filter, asJSON bool) error {
	var files []string
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if !info.IsDir() {
			files = append(files, path)
			continue
		}
		found := audit.Files(path)
		if len(found) == 0 {
			if _, err := os.ReadDir(path); err != nil {
				return err
			}
			return fmt.Errorf("%s: %w: the directory contains no audit files", path, fs.ErrNotExist)
		}
		files = append(files, found...)
	}
	lines := json.NewEncoder(w.Out)
	ids := spellings(want.ID)
	want.ID = ""
	report, err := audit.Read(files, want, func(e *audit.Event) error {
		if ids[0] != "" && !slices.Contains(ids, e.ID) {
			return nil
		}
		if asJSON {
			return lines.Encode(e)
		}
		_, err := fmt.Fprintln(w.Out, inWords(e))
		return err
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(w.Errs, "%d grants and %d ends in %d files\n", report.Grants, report.Ends, report.Files)
	for _, token := range report.BeginsAt {
		fmt.Fprintf(w.Errs, "note: these files begin at token %d; the earlier ones have expired, or were moved or deleted\n", token)
	}
	for _, u := range slices.Concat(report.Unproven, report.Truncated) {
		fmt.Fprintln(w.Errs, "missing:", u)
	}
	if report.MissingWaiterEvents > 0 {
		fmt.Fprintf(w.Errs, "missing: no file has %d of the events about waiters, which verification does not need\n", report.MissingWaiterEvents)
	}
	if len(report.Faults) > 0 {
		return fmt.Errorf("audit verification failed: %s", strings.Join(report.Faults, "; "))
	}
	return nil
}

// inWords is one event as a line for people.
func inWords(e *audit.Event) string {
	if e.Semaphore != nil {
		return changeInWords(e)
	}
	token, names := strconv.FormatUint(e.Token, 10), e.Keys
	if e.WaiterSeq != 0 {
		token = ""
	}
	if e.SemaphoreName != "" {
		names = []string{e.SemaphoreName}
	}
	line := fmt.Sprintf("%-27s  %-7s  %16s  %s", printable(e.Time), e.Event, token, printableList(names))
	if e.Client != "" {
		line += "  " + printable(e.Client)
	}
	switch {
	case e.Waited > 0:
		line += fmt.Sprintf(", waited %s", span(e.Waited))
	case e.Event == audit.Gap:
		line += fmt.Sprintf("events between tokens %d and %d are missing", e.From, e.Next)
	case e.Held > 0:
		line += fmt.Sprintf(", held for %s", span(e.Held))
	}
	line += reservationInWords(e)
	if e.Note != "" {
		line += fmt.Sprintf(" (%s)", printable(e.Note))
	}
	return strings.TrimRight(line, " ")
}

func reservationInWords(e *audit.Event) (text string) {
	if e.Serial != 0 {
		text += fmt.Sprint(", reservation ", e.Serial)
	}
	if e.ID != "" {
		text += ", id " + printable(e.ID)
	}
	goesOn := e.ID != "" && e.Ended == ""
	switch {
	case e.Ended != "":
		text += ", ended: " + printable(e.Ended)
	case e.Replaces != 0:
		text += fmt.Sprint(", replaces token ", e.Replaces)
	case goesOn && e.Event == audit.Expiry:
		text += ", missed an offer"
	case goesOn && e.Event == audit.Release:
		text += ", changed its cart"
	}
	return text
}

func changeInWords(e *audit.Event) string {
	s := e.Semaphore
	text := fmt.Sprintf("%s  %s, capacity %d", printable(s.Name), printable(s.State), s.Capacity)
	if s.Rate != "" {
		text += ", rate " + printable(s.Rate)
	}
	if !s.OpenAt.IsZero() {
		text += fmt.Sprintf(", open at %s, shuffle %t", s.OpenAt.Format(time.RFC3339), s.Shuffle)
	}
	if s.Reason != "" {
		text += fmt.Sprintf(", reason %q", s.Reason)
	}
	if s.Message != "" {
		text += fmt.Sprintf(", message %q", s.Message)
	}
	if s.Change == "purge" {
		text += fmt.Sprintf(", ends %d waiters and %d holders", s.PurgedWaiters, s.PurgedHolders)
	}
	if e.Note != "" {
		text += " (" + printable(e.Note) + ")"
	}
	return fmt.Sprintf("%-27s  %s %15s  %s", printable(e.Time), e.Event, printable(s.Change), text)
}
