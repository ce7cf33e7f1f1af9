package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/audit"
)

const auditHelp = `Reads files of AUDIT_DIR, from any members and in any order, or whole directories; prints what happened in the order in which it did,
and checks it: every token once, no two holders of a key at once. It asks no server.

It says what is missing, but for one case: a node alone without DATA_DIR that was killed may lack its last lines. Its file has no stop at
the end then.

  ticketing audit /var/log/ticketing --key seat-4711

Exit code 1: the files cannot be read, or they say what must never be.`

func (w *World) auditCommand() *Command {
	var want audit.Filter
	c := newCommand("show who held what, from audit files, and check them", auditHelp, "audit", "FILE...")
	c.flags.StringVar(&want.Key, "key", "", "only this key")
	c.flags.StringVar(&want.Client, "client", "", "only holders of this name")
	c.flags.Uint64Var(&want.Token, "token", 0, "only this fencing token")
	asJSON := c.flags.Bool("json", false, "print the lines as they are in the files")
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
			return fmt.Errorf("%s: %w: no audit files there", path, fs.ErrNotExist)
		}
		files = append(files, found...)
	}
	lines := json.NewEncoder(w.Out)
	report, err := audit.Read(files, want, func(e *audit.Event) error {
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
	for _, u := range slices.Concat(report.Unproven, report.Truncated) {
		fmt.Fprintln(w.Errs, "missing:", u)
	}
	if len(report.Faults) > 0 {
		return fmt.Errorf("this must never be: %s", strings.Join(report.Faults, "; "))
	}
	return nil
}

// inWords is one event as a line for people.
func inWords(e *audit.Event) string {
	keys := make([]string, len(e.Keys))
	for i, k := range e.Keys {
		keys[i] = printable(k)
	}
	line := fmt.Sprintf("%-27s  %-7s  %8d  %s", e.Time, e.Event, e.Token, strings.Join(keys, " "))
	if e.Client != "" {
		line += "  " + e.Client
	}
	switch {
	case e.Event == audit.Grant && e.Waited > 0:
		line += fmt.Sprintf(", waited %s", span(e.Waited))
	case e.Event == audit.Gap:
		line += fmt.Sprintf("from token %d to %d nothing was written", e.From, e.Next)
	case e.Held > 0:
		line += fmt.Sprintf(", held for %s", span(e.Held))
	}
	if e.Note != "" {
		line += fmt.Sprintf(" (%s)", printable(e.Note))
	}
	return strings.TrimRight(line, " ")
}
