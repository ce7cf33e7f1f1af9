package e2e

import (
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

type addresses struct {
	front, shop string
	gates       [2]string
	release     string // the commit whose configuration files are used; empty for the working tree
}

// front is a proxy between the browsers and the gates.
type front struct {
	program      string
	start        func(t *testing.T, program string, a addresses) *daemon.Process
	balancesOnly bool   // the gates forward to the shop
	release      string // as in addresses
}

var forwardAuthFronts = map[string]front{
	"nginx":   {program: "nginx", start: startNginx},
	"traefik": {program: "traefik", start: startTraefik},
	"caddy":   {program: "caddy", start: startCaddy},
}

// balancer is the Caddy of docs/GATE-DEPLOYMENT.md.
var balancer = front{program: "caddy", balancesOnly: true, start: startBalancer}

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
	if a.release != "" {
		return readdress(t, string(output(t, nil, "git", "show", a.release+":deploy/gate/"+name)), a, further...)
	}
	text, err := os.ReadFile(filepath.Join("..", name))
	check(t, err)
	return readdress(t, string(text), a, further...)
}

func readdress(t *testing.T, text string, a addresses, further ...string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(a.front)
	check(t, err)
	pairs := []string{":8000", ":" + port, "127.0.0.1:8080", a.gates[0], "127.0.0.1:8081", a.gates[1], "127.0.0.1:8345", a.shop}
	return strings.NewReplacer(append(pairs, further...)...).Replace(text)
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func startNginx(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	return runNginx(t, program, shipped(t, "nginx.conf", a))
}

// runNginx runs a single process, which writes only to a temporary directory.
func runNginx(t *testing.T, program, httpBlock string) *daemon.Process {
	t.Helper()
	dir := t.TempDir()
	config := write(t, dir, "nginx.conf", `daemon off; master_process off; pid pid; events { worker_connections 8192; }
		http {
			access_log off;
			client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
			`+httpBlock+`
		}`)
	return start(t, daemon.Options{Bin: program, Args: []string{"-p", dir, "-e", "stderr", "-c", config}})
}

func startTraefik(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	dir := t.TempDir()
	further := []string{"127.0.0.1:8079", freeAddress(t), "/etc/traefik", dir}
	write(t, dir, "traefik-routes.yml", shipped(t, "traefik-routes.yml", a, further...))
	config := write(t, dir, "traefik.yml", shipped(t, "traefik.yml", a, further...))
	return start(t, daemon.Options{Bin: program, Args: []string{"--configFile=" + config}})
}

func startCaddy(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	return runCaddy(t, program, shipped(t, "Caddyfile", a))
}

// startBalancer takes the Caddyfile from the manual, and turns off TLS.
func startBalancer(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	manual, err := os.ReadFile("../../../docs/GATE-DEPLOYMENT.md")
	check(t, err)
	site := regexp.MustCompile("(?s)```caddyfile\n\\S+ {\n(.*?)```").FindSubmatch(manual)
	if site == nil {
		t.Fatal("docs/GATE-DEPLOYMENT.md has no Caddyfile")
	}
	return runCaddy(t, program, readdress(t, "http://:8000 {\nbind 127.0.0.1\n"+string(site[1]), a))
}

// runCaddy turns off the admin endpoint, which has a fixed port.
func runCaddy(t *testing.T, program, sites string) *daemon.Process {
	t.Helper()
	dir := t.TempDir()
	config := write(t, dir, "Caddyfile", fmt.Sprintf("{\n\tadmin off\n}\n\n%s", sites))
	return start(t, daemon.Options{Bin: program, Args: []string{"run", "--config", config}, Env: []string{"XDG_DATA_HOME=" + dir, "XDG_CONFIG_HOME=" + dir}})
}
