package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
)

// The proxies' configurations are read from these, relative to the root of the repository.
const (
	shippedDir     = "deploy/gate/reserved"
	shopDir        = "deploy/gate/shop"
	deploymentPage = "docs/GATE-DEPLOYMENT.md"
)

// configFiles are the texts of a proxy's configuration by file name, with the manual's addresses.
type configFiles map[string]string

// frontProxy is a program that stands before the gates.
type frontProxy struct {
	name       string
	args       func(dir string) []string
	versionArg string
	// configure returns the files for two gates, with or without a reserved third one.
	configure func(m *manual, reserved bool) configFiles
}

var nginxProxy = frontProxy{
	name: "nginx", versionArg: "-v", configure: nginxFiles,
	args: func(dir string) []string { return []string{"-p", dir, "-e", "stderr", "-c", "nginx.conf"} },
}

var frontProxies = []frontProxy{
	nginxProxy,
	{
		name: "HAProxy", versionArg: "-v", configure: haproxyFiles,
		args: func(dir string) []string { return []string{"-db", "-f", dir + "/haproxy.cfg"} },
	},
	{
		name: "Caddy", versionArg: "version", configure: caddyFiles,
		args: func(dir string) []string { return []string{"run", "--config", dir + "/Caddyfile"} },
	},
	{
		name: "Traefik", versionArg: "version", configure: traefikFiles,
		args: func(dir string) []string { return []string{"--configFile", dir + "/traefik.yml"} },
	},
}

// manual reads and adapts the configurations that the project ships or prints. It collects its errors.
type manual struct{ err error }

func (m *manual) read(path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	m.err = errors.Join(m.err, err)
	return string(text)
}

// printed returns the first code block of deploymentPage that has this language and contains mark.
func (m *manual) printed(language, mark string) string {
	for block := range strings.SplitSeq(m.read(deploymentPage), "```") {
		code, found := strings.CutPrefix(block, language+"\n")
		if found && strings.Contains(code, mark) {
			return code
		}
	}
	m.err = errors.Join(m.err, fmt.Errorf("%s has no %s block with %q", deploymentPage, language, mark))
	return ""
}

// change replaces the matches of a pattern, of which there must be at least one.
func (m *manual) change(text, pattern, replacement string) string {
	expression := regexp.MustCompile(pattern)
	if !expression.MatchString(text) {
		m.err = errors.Join(m.err, fmt.Errorf("a proxy's configuration no longer matches %q", pattern))
	}
	return expression.ReplaceAllString(text, replacement)
}

func nginxFiles(m *manual, reserved bool) configFiles {
	limits := "master_process off;\n" + m.printed("nginx", "worker_connections")
	if reserved {
		return nginxWith(limits, m.read(shippedDir, "nginx.conf"))
	}
	server := "server {\nlisten 127.0.0.1:8000;\n" + m.read(shopDir, "ticketing-server.conf") + "}\n"
	return nginxWith(limits, m.withSecondGate(m.read(shopDir, "ticketing-http.conf"))+server)
}

// withSecondGate repeats the server lines of nginx's upstream.
func (m *manual) withSecondGate(text string) string {
	return m.change(text, `(server 127\.0\.0\.1):8080(.*\n)`, "${0}${1}:8081${2}")
}

func nginxWith(limits, site string) configFiles {
	const frame = `daemon off; pid nginx.pid; error_log stderr crit;
%s
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
%s}`
	return configFiles{"nginx.conf": fmt.Sprintf(frame, limits, site)}
}

// haproxyFiles leaves the global maxconn to HAProxy, which derives it from the limit on open files.
func haproxyFiles(m *manual, reserved bool) configFiles {
	text := m.change(m.read(shippedDir, "haproxy.cfg"), `(?m)^\s*maxconn \d+$`, "")
	if !reserved {
		text = m.change(text, `use_backend ticketing_reserved`, "use_backend ticketing_gates")
	}
	return configFiles{"haproxy.cfg": text}
}

// caddyFiles turns off the admin endpoint, which has a fixed port, and TLS.
func caddyFiles(m *manual, reserved bool) configFiles {
	const global = "{\nadmin off\n}\n"
	if reserved {
		return configFiles{"Caddyfile": global + m.read(shippedDir, "Caddyfile")}
	}
	site := m.change(m.read(shopDir, "Caddyfile"), `tickets\.example\.com {`, "http://:8000 {\nbind 127.0.0.1")
	site = m.change(site, `127\.0\.0\.1:8080`, "${0} 127.0.0.1:8081")
	return configFiles{"Caddyfile": global + site}
}

func traefikFiles(m *manual, reserved bool) configFiles {
	routes := m.read(shippedDir, "traefik-routes.yml")
	if !reserved {
		routes = m.change(routes, `(?m)service: reserved$`, "service: gates")
	}
	return configFiles{"traefik.yml": m.read(shippedDir, "traefik.yml"), "traefik-routes.yml": routes}
}

func (p frontProxy) program() string { return strings.ToLower(p.name) }

// version returns the proxy's name and version, or an error if it is not installed.
func (p frontProxy) version(ctx context.Context) (string, error) {
	printed, err := exec.CommandContext(ctx, p.program(), p.versionArg).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("cannot run %s: %w", p.name, err)
	}
	number := regexp.MustCompile(`\d+\.\d+\.\d+`).Find(printed)
	return strings.TrimSpace(p.name + " " + string(number)), nil
}

// site is a proxy before two gates for the crowd and a reserved one, with their server and a shop.
type site struct {
	*sale
	gates [3]*daemon.Process
	proxy *daemon.Process
	shop  string // its address
}

// withSite runs a site whose gates have these further flags.
func (c *command) withSite(ctx context.Context, proxy frontProxy, files configFiles, flags []string, measure func(*site) error) error {
	shop, err := c.startCeiling("-http")
	if err != nil {
		return err
	}
	defer shop.Kill()
	return withSaleOf(c.server, 1, func(sale *sale) (err error) {
		s := &site{sale: sale, shop: shop.Addr}
		for i := range s.gates {
			s.gates[i], err = s.startGate(c.cli, shop.Addr, flags...)
			if err != nil {
				return err
			}
			defer s.gates[i].Kill()
		}
		s.proxy, err = launch.Server(ctx, func(port int) (daemon.Options, error) {
			env := []string{"XDG_DATA_HOME=" + s.Dir, "XDG_CONFIG_HOME=" + s.Dir}
			return daemon.Options{Bin: proxy.program(), Args: proxy.args(s.Dir), Env: env}, s.writeConfig(files, port)
		})
		if err != nil {
			return err
		}
		defer s.killProxy()
		return errors.Join(measure(s), s.failed())
	})
}

func (s *site) writeConfig(files configFiles, port int) error {
	spare, err := daemon.FreePorts(1)
	if err != nil {
		return err
	}
	addresses := strings.NewReplacer(
		":8000", fmt.Sprint(":", port),
		"127.0.0.1:8079", daemon.Loopback(spare[0].Client),
		"127.0.0.1:8080", s.gates[0].Addr,
		"127.0.0.1:8081", s.gates[1].Addr,
		"127.0.0.1:8082", s.gates[2].Addr,
		"127.0.0.1:8345", s.shop,
		"/etc/traefik", s.Dir,
	)
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(s.Dir, name), []byte(addresses.Replace(text)), 0o600))
	}
	return err
}

// killProxy also ends its workers, which are in its process group.
func (s *site) killProxy() {
	_ = syscall.Kill(-s.proxy.PID, syscall.SIGKILL) // it may have ended
	<-s.proxy.Exited()
}

func (s *site) failed() error {
	for _, process := range append(s.gates[:], s.proxy) {
		if err := process.EndedByItself(); err != nil {
			return fmt.Errorf("%w: %s", err, process.Log())
		}
	}
	return nil
}
