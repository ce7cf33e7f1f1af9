package e2e

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/gate/gatetest"
)

// TestNginxRuleAgainstHiddenFiles runs the manual's rehearsal and a drill through nginx, without and with the manual's cure.
func TestNginxRuleAgainstHiddenFiles(t *testing.T) {
	t.Parallel()
	const rule = `location ~ /\. { deny all; }`
	uncured := freeAddress(t)
	nginx := front{program: "nginx", balancesOnly: true, start: func(t *testing.T, program string, a addresses) *daemon.Process {
		without := `server { listen ` + uncured + `; location / { proxy_pass http://ticketing_gates; proxy_set_header Host $http_host; } ` + rule + ` }`
		return runNginx(t, program, manualNginxSite(t, a, rule)+without)
	}}
	shop := httptest.NewServer(gatetest.NewShop())
	t.Cleanup(shop.Close)
	s := startSite(t, nginx, 1, shop.Listener.Addr().String(), "--open", gatetest.Open)
	s.control(`{"capacity": 0}`)

	for address, want := range map[string]string{uncured: "page: 403\ngate: 403\nwebhook: 204\n", s.front: "page: 429\ngate: 200\nwebhook: 204\n"} {
		rehearsal := strings.ReplaceAll(printed(t, "GATE.md", "sh", "buyer.jar"), "127.0.0.1:8080", address)
		if got := string(output(t, nil, "sh", "-c", `cd "$0" && `+rehearsal, t.TempDir())); got != want {
			t.Errorf("the rehearsal prints %q, want %q", got, want)
		}
	}
	said, err := exec.CommandContext(t.Context(), program(t, buildCLI), "drill", "--url", "http://"+uncured+"/", "--buyers", "1").CombinedOutput()
	if err == nil || !strings.Contains(string(said), "location ^~ /.gate/") {
		t.Errorf("the drill does not name the cure: %v\n%s", err, said)
	}

	s.control(`{"capacity": 5}`)
	buyer := &gatetest.Browser{T: t, URL: "http://" + s.front}
	await(t, "a buyer in the shop", func() bool { return shows(buyer.Visit("/"), "Shop") })
	if hidden := buyer.Visit("/.env"); hidden.Status != http.StatusForbidden {
		t.Errorf("a hidden file gets %d", hidden.Status)
	}
}

// checkPageScript requests the script as a browser does under a Content-Security-Policy.
func (s *sale) checkPageScript(t *testing.T) {
	path := regexp.MustCompile(`/\.gate/page/\w+`).FindString(s.waiting.Visit("/").Body)
	script := s.waiting.Send(http.MethodGet, path)
	if script.Status != http.StatusOK || !strings.HasPrefix(script.Header.Get("Content-Type"), "text/javascript") {
		t.Errorf("%q: %d %v", path, script.Status, script.Header)
	}
}
