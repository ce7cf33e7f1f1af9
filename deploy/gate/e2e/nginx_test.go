package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const nginxTempPaths = "client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;"

var (
	// nginxInFront is the nginx of deploy/gate/shop, for gates with --shop.
	nginxInFront = front{program: "nginx", balancesOnly: true, start: func(t *testing.T, program string, a addresses) *daemon.Process {
		return runNginx(t, program, manualNginxSite(t, a, ""))
	}}

	// nginxInclude is the include, in a site with proxy_pass and without TLS.
	nginxInclude = front{program: "nginx", balancesOnly: true, includes: true, start: startIncludingNginx}

	// These two are nginxInFront and the shipped file in Debian's own nginx.conf.
	debianNginxInFront = front{program: "nginx", balancesOnly: true, start: func(t *testing.T, program string, a addresses) *daemon.Process {
		return runDebianNginx(t, program, manualNginxSite(t, a, ""))
	}}
	debianNginx = front{program: "nginx", start: func(t *testing.T, program string, a addresses) *daemon.Process {
		return runDebianNginx(t, program, shipped(t, "nginx.conf", a))
	}}
)

// manualNginxSite returns the site of deploy/gate/shop, with further directives in its server block.
func manualNginxSite(t *testing.T, a addresses, further string) string {
	t.Helper()
	upstream := withSecondGate(readFile(t, "../shop/ticketing-http.conf"))
	locations := readFile(t, "../shop/ticketing-server.conf")
	return readdress(t, upstream+"server { listen 127.0.0.1:8000; client_max_body_size 32m;\n"+locations+further+"}\n", a)
}

func startIncludingNginx(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	const site = `
		listen 127.0.0.1:8000;
		listen 127.0.0.2:8000;
		client_max_body_size 32m;
		proxy_http_version 1.1;
		proxy_set_header Host $http_host;
		proxy_set_header Upgrade $http_upgrade;
		proxy_set_header Connection $http_connection;
		location / { proxy_pass http://127.0.0.1:8345; }`
	above := withSecondGate(readFile(t, "../include/ticketing-http.conf"))
	// Only the site's own line may serve as the mark.
	snippet := strings.Replace(readFile(t, "../include/ticketing-site.conf"), nginxSiteMark, `proxy_http_version "1.1";`, 1)
	return runNginx(t, program, readdress(t, above+"server {\n"+snippet+site+"}\n", a))
}

// wayBack returns the address at which a gate reaches the site that includes it.
func wayBack(front string) string { return strings.Replace(front, "127.0.0.1", "127.0.0.2", 1) }

// withSecondGate repeats the server lines of an upstream, as its comment says.
func withSecondGate(text string) string {
	return regexp.MustCompile(`(server 127\.0\.0\.1):8080(.*\n)`).ReplaceAllString(text, "${0}${1}:8081${2}")
}

// manualNginxLimits returns the lines that replace the events block of nginx.conf.
func manualNginxLimits(t *testing.T) string {
	t.Helper()
	return printed(t, "GATE-DEPLOYMENT.md", "nginx", "worker_connections")
}

func startNginx(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	return runNginx(t, program, shipped(t, "nginx.conf", a))
}

// runNginx runs a single process, which writes only to a temporary directory.
func runNginx(t *testing.T, program, httpBlock string) *daemon.Process {
	t.Helper()
	return runNginxWith(t, program, manualNginxLimits(t), httpBlock)
}

func runNginxWith(t *testing.T, program, limits, httpBlock string) *daemon.Process {
	t.Helper()
	dir := t.TempDir()
	config := write(t, dir, "nginx.conf", "daemon off; master_process off; pid pid;\n"+limits+
		"http { access_log off; "+nginxTempPaths+"\n"+httpBlock+"}")
	return start(t, daemon.Options{Bin: program, Args: []string{"-p", dir, "-e", "stderr", "-c", config}})
}

// runDebianNginx runs Debian's nginx.conf with the manual's change, as systemd would on two cores. All its files are moved to a
// temporary directory.
func runDebianNginx(t *testing.T, program, site string) *daemon.Process {
	t.Helper()
	dir := t.TempDir()
	write(t, dir, "site.conf", nginxTempPaths+site)
	write(t, dir, "mime.types", debianFile(t, program, "nginx-light", "etc/nginx/mime.types"))
	stock := debianFile(t, program, "nginx-light", "etc/nginx/nginx.conf")
	changed := regexp.MustCompile(`(?s)\nevents {.*?}`).ReplaceAllLiteralString(stock, "\n"+manualNginxLimits(t))
	config := write(t, dir, "nginx.conf", strings.NewReplacer(
		"user www-data;", "", "worker_processes auto;", "worker_processes 2;", "/var/log/nginx/error.log", "stderr",
		"/etc/nginx/conf.d/*.conf", "site.conf", "/etc/nginx/", "", "/var/log/nginx/", "", "/run/", "",
	).Replace(changed))
	const withSystemdsLimit = `ulimit -S -n 1024 && exec "$0" "$@"`
	return startWorkers(t, nil, "sh", "-c", withSystemdsLimit, program, "-p", dir, "-e", "stderr", "-c", config, "-g", "daemon off;")
}

// debianFile returns a file of the package that scripts/tools.sh has unpacked for program, or else of the installed one.
func debianFile(t *testing.T, program, pkg, name string) string {
	t.Helper()
	for _, root := range []string{filepath.Join(filepath.Dir(program), "..", pkg), "/"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err == nil {
			return string(text)
		}
	}
	t.Skipf("needs Debian's /%s; .ci/run gate-proxies installs it", name)
	return ""
}

func TestShippedNginxFileNamesTheManualsLimits(t *testing.T) {
	text, err := os.ReadFile("../nginx.conf")
	check(t, err)
	for _, limit := range regexp.MustCompile(`worker_\w+ \d+;`).FindAllString(manualNginxLimits(t), -1) {
		if !strings.Contains(string(text), limit) {
			t.Errorf("nginx.conf does not name %q", limit)
		}
	}
}

// nginx takes a PUT for safe to repeat. Its read timeout is 60 s unless it is shortened, as here.
func TestNginxRepeatsNoRequestThatASlowShopHas(t *testing.T) {
	slow.Test(t) // waits for nginx's timeout
	t.Parallel()
	var orders atomic.Int64
	slow := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			orders.Add(1)
			<-r.Context().Done()
		}
	})
	a := addresses{front: freeAddress(t), gates: make([]string, 2)}
	for i := range a.gates {
		gate := httptest.NewServer(slow)
		t.Cleanup(gate.Close)
		a.gates[i] = gate.Listener.Addr().String()
	}
	nginx := runNginx(t, lookPath(t, "nginx"), manualNginxSite(t, a, "proxy_read_timeout 4s;"))
	awaitStatus(t, nginx, "http://"+a.front, http.StatusOK)

	order, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+a.front+"/order", nil)
	check(t, err)
	response, err := http.DefaultClient.Do(order)
	check(t, err)
	response.Body.Close()
	if response.StatusCode != http.StatusGatewayTimeout || orders.Load() != 1 {
		t.Errorf("got %s after %d orders, want 504 after one", response.Status, orders.Load())
	}
}
