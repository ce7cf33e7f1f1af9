package operator

import (
	"strings"
	"testing"
)

func TestSemaphoreCommands(t *testing.T) {
	env, _ := startDaemon(t)
	run := func(want int, output string, args ...string) {
		t.Helper()
		code, out, errs := env.ask("", append([]string{"semaphore"}, args...)...)
		if got := strings.Join(strings.Fields(out+errs), " "); code != want || !strings.Contains(got, output) {
			t.Errorf("%q: exit code %d and %q, want %d and %q", args, code, got, want, output)
		}
	}
	delete(env, "TICKETING_ADMIN_TOKEN")
	run(exitBad, "TICKETING_ADMIN_TOKEN", "set", "door", "--capacity", "5")
	env["TICKETING_ADMIN_TOKEN"] = "the-admin-token-of-it"
	run(exitBad, "no such semaphore", "pause", "door")
	run(exitBad, "for a gate's own server", "pause", "door")
	run(exitUsage, "for a gate's own server", "set", "door", "--rate", "30/m")
	run(exitGood, "state not_open capacity 5 rate 50/s", "set", "door", "--capacity", "5", "--rate", "50/s", "--open-at", "+10m", "--shuffle")
	run(exitGood, "shuffle true", "set", "door", "--rate", "600/m")
	run(exitGood, "state open capacity 0 rate 600/m", "set", "door", "--capacity", "0", "--open-at", "now")
	run(exitGood, "capacity 10 rate 1000/m", "set", "door", "--capacity", "010", "--rate", "1,000/min", "--shuffle=off")
	run(exitGood, "not_open capacity 10000 rate unlimited", "set", "door", "--capacity", "10k", "--rate", "unlimited", "--open-at", "+1d")
	run(exitGood, "state open capacity 0", "set", "door", "--capacity", "0", "--open-at", "now")
	run(exitUsage, "line breaks", "set", "door\r", "--capacity", "1")
	run(exitUsage, "nothing to set", "set", "door")
	run(exitUsage, "capacity", "set", "door", "--capacity", "50001")
	run(exitUsage, "N/s or N/m", "set", "door", "--capacity", "9", "--rate", "0/s")
	run(exitUsage, "with a zone", "set", "door", "--open-at", "2027-01-10T10:00:00")
	run(exitUsage, "open", "set", "door", "--open-at", "9027-01-10T10:00:00Z")
	run(exitUsage, "without spaces", "set", "front door", "--capacity", "1")
	run(exitUsage, "control characters", "close", "door", "--reason", "\x1b[2J")
	run(exitUsage, "control characters", "set", "door", "--message", "\x1b[2J")
	run(exitUsage, "at most 1024 bytes", "set", "door", "--message", strings.Repeat("x", 1025))
	run(exitGood, "message Standing is sold out", "set", "door", "--message", "Standing is sold out")
	run(exitGood, "state paused message Standing is sold out", "pause", "door")
	run(exitGood, "state paused capacity 0", "set", "door", "--message", "")
	run(exitGood, "state closed reason sold out", "close", "door", "--reason", "sold out")
	run(exitGood, `"reason": "sold out"`, "show", "door", "--json")
	run(exitGood, "state open", "resume", "door")
	run(exitGood, "rate unlimited", "set", "door", "--rate", "off")
	for _, name := range []string{"..", "hall/pause", "a//b?#%", "\x1b[2J"} {
		run(exitGood, "name "+printable(name), "set", name, "--capacity", "7")
		run(exitGood, printable(name)+" open 7 0 0 0", "list")
		run(exitGood, "deleted", "delete", name)
		run(exitBad, "no such semaphore", "show", name)
	}
}
