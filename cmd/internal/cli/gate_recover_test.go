package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const otherGateSecret = "the-secret-of-a-new-host"

// lostGate is a stopped gate that was given gateSecret, and whose doors were open.
type lostGate struct {
	t       *testing.T
	args    string // without a data directory
	backup  string
	waiters []*gatetest.Browser
	ids     []string
}

func loseGate(t *testing.T) *lostGate {
	l := &lostGate{t: t, args: ownServerArgs(t) + " --capacity 0 --data-dir ", backup: filepath.Join(t.TempDir(), "backup")}
	dir := t.TempDir()
	g := startGate(t, l.args+dir, "TICKETING_GATE_SECRET="+gateSecret)
	g.operate("side", "semaphore set side --capacity 5")
	for range 3 {
		b := g.join()
		l.waiters, l.ids = append(l.waiters, b), append(l.ids, awaitPlace(t, b, "waiting").ID)
	}
	if said := l.ticketingd("backup", dir, l.backup); !strings.Contains(said, "lacks the secret") {
		t.Errorf("no warning in %q", said)
	}
	g.stop()
	return l
}

func (l *lostGate) ticketingd(args ...string) string {
	l.t.Helper()
	said, err := exec.CommandContext(l.t.Context(), productPath(l.t), args...).CombinedOutput()
	if err != nil {
		l.t.Fatalf("ticketingd %q: %v: %s", args, err, said)
	}
	return string(said)
}

func (l *lostGate) recover(from string) (dir string) {
	dir = filepath.Join(l.t.TempDir(), "new")
	l.ticketingd("recover", from, dir)
	return dir
}

// refuses returns the error of a gate that must not start.
func (l *lostGate) refuses(args, secret, want string) string {
	l.t.Helper()
	cmd, said := console{"TICKETING_GATE_SECRET": secret}.program(l.t, strings.Fields("gate --listen 127.0.0.1:0 "+l.args+args)...)
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != exitUsage || !strings.Contains(said.String(), want) {
		l.t.Fatalf("got %v and %q, want exit code %d and %q", err, said, exitUsage, want)
	}
	return said.String()
}

func TestGateKeepsItsTicketsThroughARecovery(t *testing.T) {
	t.Parallel()
	l := loseGate(t)
	l.refuses(l.backup, gateSecret, "it is a backup")
	l.refuses(l.recover(filepath.Join(l.backup, "server")), gateSecret, "none of a gate")

	dir := l.recover(l.backup)
	l.refuses(dir, "", "lacks the secret")
	l.refuses(dir, otherGateSecret, "lacks the secret")
	l.refuses(dir+" --rate nonsense", gateSecret, "nonsense")
	if _, err := os.Stat(filepath.Join(dir, "server", "recovered")); err == nil {
		t.Error("the start with the right secret was to fail after its server had taken over the state")
	}
	l.refuses(dir, otherGateSecret, "lacks the secret")

	g := startGate(t, l.args+dir, "TICKETING_GATE_SECRET="+otherGateSecret+","+gateSecret)
	for i, waiter := range slices.Backward(l.waiters) {
		if place := awaitPlace(t, g.browser(waiter.Cookie), "paused"); place.ID != l.ids[i] || place.Ended != "" {
			t.Errorf("the place %s has become %+v", l.ids[i], place)
		}
	}
	console{}.exits(t, exitGood, "paused", "semaphore show side --data-dir "+dir)
	g.operate("door", "semaphore set door --capacity 1")
	console{}.exits(t, exitGood, "door", "semaphore resume door --data-dir "+dir)
	awaitPlace(t, g.browser(l.waiters[0].Cookie), "admitted")
	g.stop()

	startGate(t, l.args+dir, "TICKETING_GATE_SECRET=an-ordinary-start-takes-any").stop()
	if found, err := exec.CommandContext(t.Context(), "grep", "-rl", "-e", gateSecret, "-e", otherGateSecret, dir, l.backup).Output(); err == nil {
		t.Errorf("a supplied secret is stored in %s", found)
	}
}

func TestGateSaysHowToGoOnWithoutItsSecret(t *testing.T) {
	t.Parallel()
	l := loseGate(t)
	dir := l.recover(l.backup)
	said := l.refuses(dir, otherGateSecret, "If it is lost, delete ")
	if err := os.Remove(regexp.MustCompile(`delete (\S+)`).FindStringSubmatch(said)[1]); err != nil {
		t.Fatal(err)
	}
	g := startGate(t, l.args+dir, "TICKETING_GATE_SECRET="+otherGateSecret)
	awaitPlace(t, g.join(), "paused")
	g.stop()
}
