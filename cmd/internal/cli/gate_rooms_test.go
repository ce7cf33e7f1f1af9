package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func writeCalendar(t *testing.T, rows ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "rooms.csv")
	if err := os.WriteFile(path, []byte("room,paths,from,until,title,codes\n"+strings.Join(rows, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRoomsRefuseTheFlagsOfOneRoom(t *testing.T) {
	gate := "gate --forward-auth --rooms " + writeCalendar(t, "rock,/rock/,tomorrow,,,")
	dir := " --data-dir " + t.TempDir()
	for _, flag := range []string{"--semaphore door", "--protect /a", "--codes a.csv", "--rate 5/s", "--capacity 5", "--open-at +1h", "--shuffle"} {
		console{}.exits(t, exitUsage, "remove "+strings.Fields(flag)[0], gate+dir+" "+flag)
	}
	console{}.exits(t, exitUsage, "line 2", gate+dir)
}

// paste runs a line in a shell, where ticketing is this program. The line must create no file.
func paste(t *testing.T, shell, line string, succeeds bool) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), shell, "-c", `ticketing() { "$SELF" "$@"; }; `+line)
	cmd.Dir, cmd.Env = t.TempDir(), []string{asProgram + "=1", exitPromptly, "SELF=" + self}
	out, err := cmd.CombinedOutput()
	if (err == nil) != succeeds || (!succeeds && !strings.Contains(string(out), "zone")) {
		t.Errorf("%s: %s: %v, %s", shell, line, err, out)
	}
	if files, err := os.ReadDir(cmd.Dir); err != nil || len(files) > 0 {
		t.Errorf("%s: %s has created %v: %v", shell, line, files, err)
	}
}

func pasteUnedited(t *testing.T, line, dirFlag string) {
	t.Helper()
	readDoors := func() string {
		_, list, _ := console{}.run(strings.Fields("semaphore list --json" + dirFlag)...)
		var page struct { // only the controls, because the gate reports its load meanwhile
			Semaphores []struct {
				Name, State, Rate, Message string
				Capacity                   int
				Shuffle                    bool
				OpenAt                     string `json:"open_at"`
			}
		}
		if err := json.Unmarshal([]byte(list), &page); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(page.Semaphores)
	}
	before := readDoors()
	paste(t, "sh", line, false)
	paste(t, "bash", line, false)
	if after := readDoors(); after != before {
		t.Errorf("%s has changed %s to %s", line, before, after)
	}
}

func TestGateRoomsPrintsCuresThatWork(t *testing.T) {
	from := time.Now().Add(48 * time.Hour).Format(time.RFC3339)
	announced := time.Now().AddDate(0, 0, 4).Format(time.DateOnly) + " 10:00 Europe/Berlin"
	calendar := writeCalendar(t, "old,/,,2020-01-01T00:00Z,,gone.csv", "rock,/rock/,"+from+",,\x1b[2J,", "-jazz,/jazz/,,,,")
	dir := " --data-dir " + t.TempDir()
	check := "gate rooms " + calendar + dir
	console{}.exits(t, exitBad, "the semaphores were not checked", check)
	g := startGate(t, ownServerArgs(t)+" --rooms "+calendar+dir)

	followCures := func(problem string, want int) {
		t.Helper()
		code, report, _ := console{}.run(strings.Fields(check)...)
		cures := regexp.MustCompile(`(?m)^    (ticketing .*)$`).FindAllStringSubmatch(report, -1)
		if code != exitBad || !strings.Contains(report, problem) || len(cures) != want || strings.Contains(report, "\x1b") {
			t.Fatalf("exit code %d; want %q and %d cures in:\n%s", code, problem, want, report)
		}
		for _, cure := range cures {
			pasteUnedited(t, cure[1], dir)
			paste(t, "sh", strings.Replace(cure[1], "YYYY-MM-DD HH:MM ZONE", announced, 1), true)
		}
		console{}.exits(t, exitGood, "1/s", check)
	}
	followCures("rock: it has no semaphore", 2)
	console{}.exits(t, exitGood, "", "semaphore set rock --open-at +24h"+dir)
	followCures("while the room is off", 1)
	console{}.exits(t, exitGood, "", "semaphore set rock --open-at +24h --capacity 0"+dir)
	console{}.exits(t, exitGood, "", "semaphore pause rock"+dir)
	followCures("&& ticketing semaphore resume", 1)
	console{}.exits(t, exitGood, "", "semaphore set rock --open-at 2020-01-01T00:00Z --capacity 0"+dir)
	followCures("--yes && ticketing semaphore set", 1)
	console{}.exits(t, exitGood, `"door": "not_open"`, check+" --json")
	if _, _, said := (console{}).run(strings.Fields("semaphore show door" + dir)...); !strings.Contains(said, "no such semaphore") || strings.Contains(said, "--data-dir") {
		t.Errorf("a missing semaphore: %s", said)
	}
	eventually(t, "a cure has opened nothing early", realtime.Hang, func() bool { return g.browser("").Visit("/jazz/").Place().State == "countdown" })

	edit := func(rows ...string) (code int, report string) {
		t.Helper()
		if err := os.Rename(writeCalendar(t, append(rows, "")...), calendar); err != nil {
			t.Fatal(err)
		}
		code, report, _ = console{}.run(strings.Fields(check)...)
		return code, report
	}
	if code, report := edit("rock,/rock/,," + from + ",,"); code != exitBad || !strings.Contains(report, `move "until"`) || strings.Contains(report, "--open-at") {
		t.Errorf("exit code %d; want no advice to open earlier in:\n%s", code, report)
	}
	console{}.exits(t, exitGood, "", "semaphore reset --yes --open-at 2099-01-01T10:00+01:00"+dir+" -- -jazz")
	for end, want := range map[string]bool{"T09:00+02:00": true, "T09:00+01:00": false, "T01:00+01:00": false} {
		code, report := edit("rock,/jazz/,,2099-01-01"+end+",,", "-jazz,/jazz/,2099-01-01T09:00+01:00,,,")
		if got := strings.Contains(report, "anyone can order for 1h0m0s after rock ends"); got != want || code != exitGood || strings.Contains(report, "warning") != want {
			t.Errorf("until %s: exit code %d, warning %v in:\n%s", end, code, got, report)
		}
	}

	console{}.exits(t, exitBad, "line 2", "gate rooms "+writeCalendar(t, "rock,/rock/,2031-01-01 10:00,,,")+dir)
	noGate := " --metrics " + strings.TrimPrefix(g.printed("room"), "http://")
	console{}.exits(t, exitGood, "cannot be asked", check+noGate)
	console{}.exits(t, exitBad, "the codes of line 2", "gate rooms "+writeCalendar(t, "rock,/rock/,,,,gone.csv")+dir+noGate)
}
