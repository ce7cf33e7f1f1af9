package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// startTrialGate starts a gate on a terminal, and returns its dashboard's link and its admin token.
func startTrialGate(t *testing.T, flags ...string) (link, token string) {
	t.Helper()
	args := "gate --rate 5/s --listen " + daemon.Loopback(freeNodePorts(t, 1)[0].Client) + " " + ownServerArgs(t)
	cmd, _ := console{"HOME": t.TempDir()}.program(t, append(strings.Fields(args), flags...)...)
	screen := onTerminal(t, cmd)
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	shown := screen.expect("\nroom  ")
	value := func(label string) string {
		_, rest, _ := strings.Cut(shown, label+"  ")
		line, _, _ := strings.Cut(rest, "\n")
		return strings.TrimSpace(line)
	}
	stored, err := os.ReadFile(value("token file"))
	token = strings.TrimSpace(string(stored))
	if err != nil || strings.Contains(shown, token) {
		t.Fatalf("the terminal shows %q: %v", shown, err)
	}
	return value("dashboard"), token
}

// useLink does what the link's page does, and returns the response's body.
func useLink(t *testing.T, link string) string {
	t.Helper()
	base, code, _ := strings.Cut(link, ".html#")
	response, err := http.Post(base, "text/plain", strings.NewReader(code))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestTrialGatesLinkYieldsItsTokenOnce(t *testing.T) {
	t.Parallel()
	link, token := startTrialGate(t)
	if body := useLink(t, link); !strings.Contains(body, token) {
		t.Errorf("the first use gets %q", body)
	}
	if body := useLink(t, link); strings.Contains(body, token) {
		t.Error("the link works twice")
	}
}

func TestLinkOfADashboardOnAllAddressesNamesLoopback(t *testing.T) {
	t.Parallel()
	port := freeNodePorts(t, 1)[0].Admin
	link, token := startTrialGate(t, fmt.Sprint("--admin=:", port))
	if !strings.HasPrefix(link, "http://"+daemon.Loopback(port)+"/") || !strings.Contains(useLink(t, link), token) {
		t.Errorf("the link %s does not sign in", link)
	}
}

func TestTrialGatesDashboardOpensInOneStep(t *testing.T) {
	slow.Test(t)
	link, token := startTrialGate(t)
	p := webdriver.Open(t, link)
	toggle := func(from, to string) {
		t.Helper()
		p.Text("#sale-name", "door")
		p.Text("#toggle", from)
		p.Click("#toggle")
		p.Await("document.querySelector('#control').open && document.querySelector('#control [name=token]').disabled")
		p.Eval("void document.querySelector('#control form').requestSubmit()", nil)
		p.Text("#toggle", to)
	}
	toggle("Pause", "Resume")
	p.Text("#state", "^PAUSED$")
	if address := p.URL(); strings.Contains(address, token) || strings.Contains(address, "sign-in") {
		t.Errorf("the address bar shows %s", address)
	}

	// The browser stays signed in, also after a second click on the link.
	p.Load(link)
	toggle("Resume", "Pause")
	if strings.Contains(useLink(t, link), token) {
		t.Error("the link still works")
	}
}
