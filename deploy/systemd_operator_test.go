//go:build systemd

package deploy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// This file has what an operator and a buyer do in the container.

const (
	nodeUnit = "ticketingd.service"
	gateUnit = "ticketing-gate.service"
	gateDir  = "/var/lib/ticketing-gate"
	manual   = "/usr/share/doc/ticketing/docs/"
	room     = "http://127.0.0.1:8080"
)

func shell(t *testing.T, script string) string {
	t.Helper()
	return run(t, "sh", "-ec", script)
}

// fails runs a script that must fail, and print want.
func fails(t *testing.T, script, want string) {
	t.Helper()
	said, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err == nil || !strings.Contains(string(said), want) {
		t.Errorf("%s: got %v and %s, want a failure with %q", script, err, said, want)
	}
}

func property(t *testing.T, unit, name string) string {
	t.Helper()
	return strings.TrimSpace(run(t, "systemctl", "show", "--value", "--property", name, unit))
}

func awaitJournal(t *testing.T, unit, want string) {
	t.Helper()
	await(t, unit+" logs "+want, func() bool { return strings.Contains(run(t, "journalctl", "--unit", unit), want) })
}

// install installs a version of the package, and keeps the operator's configuration.
func install(t *testing.T, version string) {
	t.Helper()
	run(t, "dpkg", "--force-confold", "--install", deb(version))
}

// purge removes the package and the operator's units.
func purge(t *testing.T) {
	t.Helper()
	run(t, "dpkg", "--purge", "ticketing")
	shell(t, "rm -rf /etc/systemd/system/ticketing*; systemctl daemon-reload; systemctl reset-failed")
}

func setFlags(t *testing.T, flags string) {
	write(t, "/etc/ticketing/gate.conf", `GATE_FLAGS="`+flags+`"`)
}

// override does what systemctl edit does.
func override(t *testing.T, unit string, lines ...string) {
	dir := "/etc/systemd/system/" + unit + ".d"
	run(t, "mkdir", "-p", dir)
	write(t, dir+"/override.conf", "[Service]\n"+strings.Join(lines, "\n")+"\n")
	run(t, "systemctl", "daemon-reload")
}

// applyCommand returns the command that a configuration file prints for a change.
func applyCommand(t *testing.T, file string) string {
	return onlyMatch(t, filepath.Join(testDir, file), `^# Apply: +(.*)$`)
}

func applyFlags(t *testing.T, flags string) {
	t.Helper()
	setFlags(t, flags)
	shell(t, applyCommand(t, "gate.conf"))
}

// printed returns the code blocks, or the inline code, below a heading of the installed manual.
func printed(t *testing.T, page, heading string, inline bool) (code []string) {
	t.Helper()
	parsed, err := markdown.Read(manual + page)
	if err != nil {
		t.Fatal(err)
	}
	for _, snippet := range parsed.Snippets {
		if snippet.Heading == heading && snippet.Inline == inline {
			code = append(code, snippet.Code)
		}
	}
	return code
}

// cure returns the settings in a row of the manual's table on the sandbox.
func cure(t *testing.T, row string) (settings []string) {
	cell := onlyMatch(t, manual+"OPERATIONS.md", `^\|[^|]*`+row+`[^|]*\|(.*)\|$`)
	for _, m := range regexp.MustCompile("`(\\w+=[^`]*)`").FindAllStringSubmatch(cell, -1) {
		settings = append(settings, m[1])
	}
	return settings
}

func semaphore(t *testing.T, command string) {
	t.Helper()
	shell(t, "ticketing semaphore "+command+" --data-dir "+gateDir)
}

// waiter is a buyer who keeps the ticket in a header, as a storefront does.
type waiter struct{ ticket, id string }

type place struct{ State, ID, Ended string }

func (w *waiter) post(t *testing.T, path string) (p place) {
	t.Helper()
	request, _ := http.NewRequest(http.MethodPost, room+path, http.NoBody) // both are valid
	request.Close = true
	if w.ticket != "" {
		request.Header.Set("Ticketing-Ticket", w.ticket)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if ticket := response.Header.Get("Ticketing-Ticket"); ticket != "" {
		w.ticket = ticket
	}
	_ = json.NewDecoder(response.Body).Decode(&p) // the shop's page has no place
	return p
}

// joinPaused pauses the door, and returns a buyer who waits at it.
func joinPaused(t *testing.T) *waiter {
	semaphore(t, "pause door")
	w := new(waiter)
	w.post(t, "/cart")
	await(t, "the buyer has a place", func() bool {
		p := w.post(t, "/.gate/poll")
		w.id = p.ID
		return p.State == "paused" && p.ID != ""
	})
	return w
}

func (w *waiter) expectPlace(t *testing.T) {
	t.Helper()
	var p place
	await(t, "the gate reaches its server", func() bool {
		p = w.post(t, "/.gate/poll")
		return p.State != "outage"
	})
	if want := (place{State: "paused", ID: w.id}); p != want {
		t.Errorf("the buyer has %v, want %v", p, want)
	}
}

// recoverGate follows the manual, and starts the gate.
func recoverGate(t *testing.T, backup string) {
	t.Helper()
	page, err := markdown.Read(manual + "RECOVERY.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"gate-stop", "gate-restore", "gate-start"} {
		code, err := page.Named(name)
		if err != nil {
			t.Fatal(err)
		}
		shell(t, fmt.Sprintf("backup=%s\n%s", backup, code))
	}
}

func appendTo(t *testing.T, path, text string) {
	t.Helper()
	write(t, path, string(read(t, path))+text)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
