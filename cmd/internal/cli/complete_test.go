package cli

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// Shells are offered the flags of every command, and keys that are held now.
func TestCompletion(t *testing.T) {
	server, err := product()
	if err != nil {
		t.Fatal(err)
	}
	p, err := daemon.StartProduct(daemon.Options{Bin: server})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	broker, err := client.Open(p.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	for _, key := range []string{"seat-12", "seat-13", "stage", "$(reboot)1", "$(reboot)2", "--yes", "\x1b[2J"} {
		if _, err := broker.Acquire(context.Background(), key, client.Wait(time.Minute), client.Work(0), client.Lease(250*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	c := console{"ADMIN_BIND": p.Admin}
	offered := func(args ...string) (words []string) {
		var out string
		uninterrupted(t, func() { _, out, _ = c.run(append([]string{"__complete"}, args...)...) })
		for line := range strings.Lines(out) {
			word, _, _ := strings.Cut(strings.TrimSpace(line), "\t")
			words = append(words, word)
		}
		return words[:max(0, len(words)-1)] // behind them stands what the shell may do besides
	}
	// A member is asked where this node is not there, at its client port plus 55.
	c["ADMIN_BIND"], c["CLUSTER"] = "127.0.0.1:1", fmt.Sprintf("127.0.0.1:%d", netip.MustParseAddrPort(p.Admin).Port()-55)
	if got := offered("key", "stage"); !slices.Equal(got, []string{"stage"}) {
		t.Errorf("by way of CLUSTER: %q", got)
	}
	c = console{"ADMIN_BIND": p.Admin}
	for todo := Tree().Commands(); len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		command := todo[0]
		if command.Hidden || command.HasSubCommands() && !command.HasPersistentFlags() { // a group has no flags of its own
			continue
		}
		if flags := offered(append(strings.Fields(command.CommandPath())[1:], "--")...); len(flags) < 2 {
			t.Errorf("%s: of its flags %q are offered", command.CommandPath(), flags)
		}
	}
	seats := []string{"seat-12", "seat-13"}
	for _, x := range []struct {
		line string // its last word is what was typed so far
		want []string
	}{
		{"key seat", seats}, {"watch seat", seats}, {"lock seat", seats}, {"acquire seat", seats}, {"release seat", seats},
		{"key --json seat", seats}, {"key --admin " + p.Admin + " st", []string{"stage"}}, {"release --force --why gone st", []string{"stage"}},
		{"key $", nil}, {"key -- ", []string{"seat-12", "seat-13", "stage"}}, {"key seat-12 ", nil}, {"keys --sort ", []string{"waiters", "oldest", "held", "stuck"}}, {"release --f", []string{"--force"}}, {"keys --p", []string{"--prefix"}},
	} {
		if got := offered(strings.Split(x.line, " ")...); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(x.want))) {
			t.Errorf("ticketing %s: %q is offered, want %q", x.line, got, x.want)
		}
	}
	c["ADMIN_BIND"] = "127.0.0.1:1"
	if got := offered("key", "seat"); len(got) > 0 {
		t.Errorf("%q is offered without a server", got)
	}
	t.Run("bash", func(t *testing.T) { inBash(t, p.Admin) })
}

// uninterrupted repeats a completion until its timeout of 1 s cannot have cut it short.
func uninterrupted(t *testing.T, complete func()) {
	t.Helper()
	eventually(t, "a completion within its timeout", realtime.Hang, func() bool {
		began := time.Now()
		complete()
		return time.Since(began) < time.Second
	})
}

// inBash has a real shell complete a command line.
func inBash(t *testing.T, admin string) {
	const library = "/usr/share/bash-completion/bash_completion"
	if _, err := os.Stat(library); err != nil {
		t.Skip("needs the package bash-completion")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	script := `source ` + library + `
ticketing() { "$SELF" "$@"; }
source <(ticketing completion bash)
COMP_LINE="$*" COMP_POINT=${#COMP_LINE} COMP_TYPE=9 COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
__start_ticketing
printf '%s\n' "${COMPREPLY[@]}"`
	for line, want := range map[string]string{"ticketing key sta": "stage", "ticketing keys --pre": "--prefix", "ticketing stat": "status"} {
		var got string
		// An empty result may be the timeout of completion, which starting the shell hides from a stopwatch.
		eventually(t, "a completion of "+line, realtime.Hang, func() bool {
			cmd := exec.Command("bash", append([]string{"-c", script, "bash"}, strings.Fields(line)...)...)
			cmd.Env = append(os.Environ(), asProgram+"=1", exitPromptly, "SELF="+self, "ADMIN_BIND="+admin)
			out, err := cmd.Output()
			if err != nil {
				t.Fatalf("%s<TAB>: %v", line, err)
			}
			got = strings.TrimSpace(string(out))
			return got != ""
		})
		if got != want {
			t.Errorf("%s<TAB>: %q; want %q", line, got, want)
		}
	}
}

// Off loopback the admin pages speak TLS, often by the certificate of an authority of one's own: the commands trust whom clients trust.
func TestAdminPagesOfOnesOwnAuthority(t *testing.T) {
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"mode":"single","ready":true}`)
	}))
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.StartTLS()
	defer node.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		trust string
		code  int
		says  string
	}{
		{file, exitGood, "ready"}, {"", exitBad, "certificate signed by unknown authority"}, {file + ".old", exitUsage, "no such file"},
	} {
		code, out, errs := console{"TICKETING_TLS": x.trust}.run("status", "--admin", node.Listener.Addr().String())
		if code != x.code || !strings.Contains(out+errs, x.says) {
			t.Errorf("TICKETING_TLS=%s: exit code %d, %q%q; want %d and %q", x.trust, code, out, errs, x.code, x.says)
		}
	}
}
