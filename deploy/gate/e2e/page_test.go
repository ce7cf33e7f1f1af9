package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// TestNginxRuleAgainstHiddenFiles runs requests, the site check and a drill through nginx, without and with the manual's cure.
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

	const requests = `cd "$0" && curl -sL -c buyer.jar -H 'Accept: text/html' -o /dev/null -w 'page: %{http_code}\n' "http://$1/" &&
		curl -s -o /dev/null -w 'gate: %{http_code}\n' "http://$1/.gate/texts" &&
		curl -s -X POST -o /dev/null -w 'webhook: %{http_code}\n' "http://$1/webhook"`
	for address, want := range map[string]string{uncured: "page: 403\ngate: 403\nwebhook: 204\n", s.front: "page: 429\ngate: 200\nwebhook: 204\n"} {
		if got := string(output(t, nil, "sh", "-c", requests, t.TempDir(), address)); got != want {
			t.Errorf("the requests print %q, want %q", got, want)
		}
	}
	code := filepath.Join(t.TempDir(), "code")
	if err := os.WriteFile(code, []byte("ABCDEFGHJKMNPQRS\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"drill", "--buyers", "1", "--url"}, {"gate", "check", "--code-file", code}} {
		said, err := exec.CommandContext(t.Context(), program(t, buildCLI), append(command, "http://"+uncured+"/")...).CombinedOutput()
		if err == nil || !strings.Contains(string(said), "location ^~ /.gate/") {
			t.Errorf("%q does not name the cure: %v\n%s", command, err, said)
		}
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
