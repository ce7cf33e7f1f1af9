package e2e

import (
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

type addresses struct {
	front, shop string
	gates       []string        // a third is the reserved one
	release     string          // the commit whose configuration files are used; empty for the working tree
	edits       []string        // pairs of old and new text, as an operator would change the configuration
	applied     map[string]bool // the old texts of edits that a file has contained
	openFiles   int             // the limit of Caddy or Traefik; 0 for the system's
}

// front is a proxy between the browsers and the gates.
type front struct {
	program      string
	start        func(t *testing.T, program string, a addresses) *daemon.Process
	balancesOnly bool     // the gates forward to the shop
	release      string   // as in addresses
	edits        []string // as in addresses
	includes     bool     // they do so through the proxy
	reserves     bool     // a third gate serves admitted buyers
}

// edited returns f with pairs of old and new text replaced in its configuration, one after another.
// startSite fails if an old text is in none of the files.
func (f front) edited(pairs ...string) front {
	f.edits = slices.Concat(f.edits, pairs)
	return f
}

// reservedFronts are the files of deploy/gate/reserved.
var reservedFronts = map[string]front{
	"reserved nginx":   {program: "nginx", balancesOnly: true, reserves: true, start: startNginx},
	"reserved haproxy": {program: "haproxy", balancesOnly: true, reserves: true, start: startShippedHAProxy},
	"reserved caddy":   {program: "caddy", balancesOnly: true, reserves: true, start: startCaddy},
	"reserved traefik": {program: "traefik", balancesOnly: true, reserves: true, start: startTraefik},
}

// reservedGate is the index of that gate.
const reservedGate = 2

// advisedFronts returns every configuration that we ship.
func advisedFronts() map[string]front {
	fronts := allFronts()
	fronts["nginx in front"] = nginxInFront
	if runtime.GOOS == "linux" {
		fronts["nginx include"] = nginxInclude
	}
	maps.Copy(fronts, reservedFronts)
	return fronts
}

var forwardAuthFronts = map[string]front{
	"nginx":   {program: "nginx", start: startNginx},
	"traefik": {program: "traefik", start: startTraefik},
	"caddy":   {program: "caddy", start: startCaddy},
}

// balancer is the Caddy of deploy/gate/shop.
var balancer = front{program: "caddy", balancesOnly: true, start: startBalancer}

// everyFront returns advisedFronts, and the balancer on Debian's older Caddy.
func everyFront() map[string]front {
	old := balancer
	old.start = func(t *testing.T, _ string, a addresses) *daemon.Process {
		return startBalancer(t, lookPath(t, "debian-caddy"), a)
	}
	fronts := advisedFronts()
	fronts["debian caddy"] = old
	return fronts
}

// allFronts returns the forward-auth proxies, and the balancer as "proxy".
func allFronts() map[string]front {
	fronts := maps.Clone(forwardAuthFronts)
	fronts["proxy"] = balancer
	return fronts
}

func lookPath(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("needs %s; .ci/run gate-proxies installs it", name)
	}
	return path
}

// shipped returns a file of deploy/gate with other addresses, and with the further pairs of old and new text replaced.
func shipped(t *testing.T, name string, a addresses, further ...string) string {
	t.Helper()
	if len(a.gates) > reservedGate {
		name = "reserved/" + name
	}
	if a.release != "" {
		return readdress(t, string(output(t, nil, "git", "show", a.release+":deploy/gate/"+name)), a, further...)
	}
	return readdress(t, readFile(t, "../"+name), a, further...)
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

// wantInFile checks the values that a test replaces, and so cannot exercise.
func wantInFile(t *testing.T, path string, texts ...string) {
	t.Helper()
	content, err := os.ReadFile(path)
	check(t, err)
	for _, text := range texts {
		if !strings.Contains(string(content), text) {
			t.Errorf("%s lacks %q", path, text)
		}
	}
}

func readdress(t *testing.T, text string, a addresses, further ...string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(a.front)
	check(t, err)
	pairs := []string{":8000", ":" + port, "127.0.0.1:8080", a.gates[0], "127.0.0.1:8081", a.gates[1], "127.0.0.1:8345", a.shop}
	if len(a.gates) > reservedGate {
		pairs = append(pairs, "127.0.0.1:8082", a.gates[reservedGate])
	}
	for edit := range slices.Chunk(a.edits, 2) {
		if strings.Contains(text, edit[0]) {
			a.applied[edit[0]] = true
			text = strings.ReplaceAll(text, edit[0], edit[1])
		}
	}
	return strings.NewReplacer(append(pairs, further...)...).Replace(text)
}

func (a addresses) wantEditsApplied(t *testing.T) {
	t.Helper()
	for edit := range slices.Chunk(a.edits, 2) {
		if !a.applied[edit[0]] {
			t.Fatalf("the proxy's configuration lacks %q, which the test replaces", edit[0])
		}
	}
}

// proxyReference is a page for printed.
const proxyReference = "../deploy/gate/README.md"

// printed returns the block of a page of the manual that has this language and contains the text.
func printed(t *testing.T, page, language, text string) string {
	t.Helper()
	manual, err := os.ReadFile("../../../docs/" + page)
	check(t, err)
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(string(manual), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("docs/%s has no %s block with %q", page, language, text)
	return ""
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func startTraefik(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	dir := t.TempDir()
	further := []string{"127.0.0.1:8079", freeAddress(t), "/etc/traefik", dir}
	write(t, dir, "traefik-routes.yml", shipped(t, "traefik-routes.yml", a, further...))
	config := write(t, dir, "traefik.yml", shipped(t, "traefik.yml", a, further...))
	return start(t, daemon.Options{Bin: program, Args: []string{"--configFile=" + config}, OpenFiles: a.openFiles})
}

func startCaddy(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	return runCaddy(t, program, a, shipped(t, "Caddyfile", a))
}

// startBalancer adds a second gate, and turns off TLS.
func startBalancer(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	_, site, _ := strings.Cut(readFile(t, "../shop/Caddyfile"), "tickets.example.com {\n")
	site = strings.Replace(site, "127.0.0.1:8080", "127.0.0.1:8080 127.0.0.1:8081", 1)
	return runCaddy(t, program, a, readdress(t, "http://:8000 {\nbind 127.0.0.1\n"+site, a))
}

// runCaddy turns off the admin endpoint, which has a fixed port.
func runCaddy(t *testing.T, program string, a addresses, sites string) *daemon.Process {
	t.Helper()
	dir := t.TempDir()
	config := write(t, dir, "Caddyfile", readdress(t, "{\nadmin off\n}\n", a)+sites)
	env := []string{"XDG_DATA_HOME=" + dir, "XDG_CONFIG_HOME=" + dir}
	return start(t, daemon.Options{Bin: program, Args: []string{"run", "--config", config}, Env: env, OpenFiles: a.openFiles})
}
