package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/audit"
	"github.com/ticketing-go/ticketing/internal/input"
)

const auditHelp = `Merges audit files or directories from any members and prints the events in commit order. Verifies that each token was
granted once and that no key had two holders. Needs no server. Separate clusters are printed one after another.

Missing events are reported, except the last events of a killed standalone node with DATA_DIR=off, whose file has no final stop event.

    ticketing audit /var/log/ticketing --key seat-4711
    ticketing audit /var/log/ticketing --id buyer-42 --id cart-42

Repeat a filter to see the events that match any of its values. An event must match each kind of filter that is given.

Exits with 1 if a file cannot be read or verification fails.`

func (w *World) auditCommand() *Command {
	var want audit.Filter
	c := newCommand("print and verify the audit log", auditHelp, "audit", "FILE...")
	c.flags.Func("key", "show only this `key` or semaphore", addText(&want.Keys))
	c.flags.Func("client", "show only this client `name`", addText(&want.Clients))
	c.flags.Func("id", "show only the reservations with this `ID`", addText(&want.IDs))
	c.flags.Func("token", "show only this fencing `token`", addToken(&want.Tokens))
	asJSON := c.flags.Bool("json", false, "print one JSON event per line")
	c.run = func(_ context.Context, args []string) error { return w.readAudit(args, want, *asJSON) }
	return c
}

// addText parses one value of a filter. An empty one is most likely a shell variable that is not set.
func addText(values *[]string) func(string) error {
	return func(text string) error {
		if text == "" {
			return errors.New("it must not be empty")
		}
		*values = append(*values, text)
		return nil
	}
}

func addToken(tokens *[]uint64) func(string) error {
	return func(text string) error {
		var token uint64
		if err := input.SetCount(&token, text); err != nil {
			return err
		}
		if token == 0 {
			return errors.New("no token is 0")
		}
		*tokens = append(*tokens, token)
		return nil
	}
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
	var ids []string
	for _, typed := range want.IDs {
		ids = append(ids, spellings(typed)...)
	}
	unmatched := slices.Clone(want.IDs)
	want.IDs = ids
	report, err := audit.Read(files, want, func(e *audit.Event) error {
		unmatched = slices.DeleteFunc(unmatched, func(typed string) bool { return slices.Contains(spellings(typed), e.ID) })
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
	for _, typed := range unmatched {
		fmt.Fprintf(w.Errs, "note: no event matches --id %s\n", printable(typed))
	}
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
	switch {
	case e.Away > 0:
		line += fmt.Sprintf(", passed over as away for %s of that", span(e.Away))
	case e.WasAway:
		line += ", passed over as away for part of that"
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
