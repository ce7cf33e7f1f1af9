package e2e

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	managedName   = "tickets.example.com"
	challengePath = "/.well-known/acme-challenge/a-token_1"
)

// managedServers is a hosting that chooses sites by name, and redirects to HTTPS. Its own name is localhost.
const managedServers = `
	server {
		listen 127.0.0.1:PLAIN;
		location /.well-known/ { return 200 "$host $http_ticketing_entry $http_x_real_ip"; }
		location / { return 301 https://$http_host$request_uri; }
	}
	server {
		listen 127.0.0.1:443 ssl default_server;
		ssl_reject_handshake on;
	}
	server {
		listen 127.0.0.1:443 ssl;
		server_name localhost;
		ssl_certificate OWN_FILES/cert.pem;
		ssl_certificate_key OWN_FILES/key.pem;
	}
	server {
		listen 127.0.0.1:443 ssl;
		server_name tickets.example.com;
		ssl_certificate DIR/cert.pem;
		ssl_certificate_key DIR/key.pem;
		if ($ssl_server_name != $host) { return 421; }
		location = /open/buyer { return 200 $http_x_real_ip; }
		location / { fastcgi_param PHP_VALUE auto_prepend_file=DIR/key.php; SHOP }
	}`

// managedShop is a shop on a hosting, with Caddy and a gate before it. The ports of hostedSite are the hosting's.
type managedShop struct {
	*hostedSite
	caddyPort, caddyPlain string
	gateEnv               []string
}

func startManagedShop(t *testing.T) *managedShop {
	site := &hostedSite{t: t, dir: t.TempDir(), port: freePort(t), plain: freePort(t), gateAddress: freeAddress(t)}
	s := &managedShop{hostedSite: site, caddyPort: freePort(t), caddyPlain: freePort(t)}
	s.toShop = hosting{module: "fastcgi"}.startShop(t, s.dir)
	s.setKey("off")
	own := t.TempDir()
	writeCertificate(t, s.dir, managedName)
	writeCertificate(t, own, "localhost")
	roots := write(t, s.dir, "roots.pem", readFile(t, s.dir+"/cert.pem")+readFile(t, own+"/cert.pem"))
	s.gateEnv = []string{"SSL_CERT_FILE=" + roots}
	s.nginx = runNginx(t, lookPath(t, "nginx"), strings.ReplaceAll(s.expand(managedServers), "OWN_FILES", own))
	awaitListener(t, s.nginx, "127.0.0.1:"+s.port)
	return s
}

func (s *managedShop) setKey(key string) {
	write(s.t, s.dir, "verify.php", readFile(s.t, "../../../php/signature.php"))
	write(s.t, s.dir, "key.php", "<?php define('TICKETING_SHOP_KEY', '"+key+"'); require __DIR__ . '/verify.php';")
}

// entryAtTheHosting returns what the shop makes of a client that goes to the hosting's address, and poses as staff.
func (s *managedShop) entryAtTheHosting() string {
	stranger := direct.browser(s.t, "https://"+managedName+":"+s.port)
	return s.seen(stranger.Post("/order", "seat=1", "Ticketing-Entry: staff")).Entry
}

func (s *managedShop) restartGate(flags string) {
	if s.gate != nil {
		s.gate.Kill()
		awaitDisconnected(s.t, s.gateAddress)
	}
	s.gate = runGate(s.t, s.gateEnv, strings.Fields("--listen "+s.gateAddress+" --open /open/ "+flags))
}

// startCaddy runs the manual's step. Caddy then signs its own certificates, and so asks no authority.
// It returns Caddy's root certificate.
func (s *managedShop) startCaddy(program string) (rootFile string) {
	t, dir := s.t, s.t.TempDir()
	step := printed(t, proxyReference, "sh", "Caddyfile.hosted")
	output(t, nil, "sh", "-c", strings.NewReplacer("/usr/share/ticketing/gate", "..", "/etc/caddy", dir).Replace(step))
	sites := strings.NewReplacer("198.51.100.10:80", "127.0.0.1:"+s.plain, "127.0.0.1:8080", s.gateAddress).Replace(readFile(t, dir+"/Caddyfile"))
	options := []string{
		"admin off", "local_certs", "skip_install_trust", "default_bind 127.0.0.1", "http_port " + s.caddyPlain, "https_port " + s.caddyPort,
		"servers {", "protocols h1 h2", "}", // freePort keeps the UDP port of that number
	}
	config := write(t, dir, "Caddyfile", "{\n"+strings.Join(options, "\n")+"\n}\n"+sites)
	env := []string{"XDG_DATA_HOME=" + dir, "XDG_CONFIG_HOME=" + dir}
	caddy := start(t, daemon.Options{Bin: lookPath(t, program), Args: []string{"run", "--config", config}, Env: env})
	for _, name := range []string{managedName, "www." + managedName} {
		await(t, "a certificate for "+name, func() bool {
			check(t, caddy.EndedByItself())
			dialer := tls.Dialer{Config: &tls.Config{ServerName: name, InsecureSkipVerify: true}}
			conn, err := dialer.DialContext(t.Context(), "tcp", "127.0.0.1:"+s.caddyPort)
			if err != nil {
				return false
			}
			return conn.Close() == nil
		})
	}
	return dir + "/caddy/pki/authorities/local/root.crt"
}

func (s *managedShop) buyer() *gatetest.Browser {
	return direct.browser(s.t, "https://"+managedName+":"+s.caddyPort)
}

func TestManagedHosting(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, caddy := range []string{"debian-caddy", "caddy"} {
		t.Run(caddy, func(t *testing.T) {
			t.Parallel()
			s := startManagedShop(t)
			servers := startDoor(t, 1)
			s.gateEnv = append(s.gateEnv, gateEnv(servers)...)
			flags := strings.Replace(printed(t, proxyReference, "text", "--shop-host"), "198.51.100.10", "127.0.0.1:"+s.port, 1)
			flags += " --ticketing " + servers.Members[0].HTTP

			s.restartGate(flags + " --observe")
			probe := strings.Replace(printed(t, proxyReference, "sh", "http_code"), "127.0.0.1:8080", s.gateAddress, 1)
			gatetest.Equal(t, "the probe", string(output(t, []string{"no_proxy=*"}, "sh", "-c", probe)), "200\n")
			s.startCaddy(caddy)
			gatetest.Equal(t, "the shop's name", s.seen(s.buyer().Visit("/")).Host, managedName)

			s.restartGate(flags)
			gatetest.Equal(t, "a stranger, with the key off", s.entryAtTheHosting(), "staff")
			key := output(t, s.gateEnv, program(t, buildCLI), "gate", "shop-key")
			s.setKey(strings.TrimSpace(string(key)))
			gatetest.Equal(t, "a stranger, with a key", s.entryAtTheHosting(), "open")
			s.checkSale()
			s.checkRedirects()
			s.gate.Kill()
			s.checkRenewal()
		})
	}
}

func (s *managedShop) checkSale() {
	buyer := s.buyer()
	await(s.t, "an admission", func() bool { return buyer.Visit("/").Status == http.StatusOK })
	s.shielded(func() {
		gatetest.Equal(s.t, "a stranger's order", s.buyer().Post("/order", "seat=1").Status, http.StatusTooManyRequests)
	})
	entry := s.seen(buyer.Post("/order", "seat=1")).Entry
	gatetest.Equal(s.t, "the buyer's order is admitted", strings.HasPrefix(entry, "admitted; "), true)
	gatetest.Equal(s.t, "X-Real-IP", buyer.Send(http.MethodGet, "/open/buyer", claiming(forgedAddress)...).Body, buyerAddress)
}

func (s *managedShop) checkRedirects() {
	for _, origin := range []string{
		"http://" + managedName + ":" + s.caddyPlain,
		"http://www." + managedName + ":" + s.caddyPlain,
		"https://www." + managedName + ":" + s.caddyPort,
	} {
		got := direct.browser(s.t, origin).Send(http.MethodGet, "/gig?seat=1")
		gatetest.Equal(s.t, origin, got.Header.Get("Location"), "https://"+managedName+"/gig?seat=1")
	}
}

// checkRenewal wants challenges, and nothing else, to reach the hosting without a gate.
func (s *managedShop) checkRenewal() {
	for _, name := range []string{managedName, "www." + managedName} {
		authority := direct.browser(s.t, "http://"+name+":"+s.caddyPlain)
		for _, uri := range []string{challengePath, "/.well-known/pki-validation/0A1B.txt"} {
			gatetest.Equal(s.t, uri, authority.Send(http.MethodGet, uri, claiming(forgedAddress)...).Body, name+" open "+buyerAddress)
		}
		gatetest.Equal(s.t, "a POST", authority.Post(challengePath, "seat=1").Status, http.StatusPermanentRedirect)
		for _, uri := range []string{
			challengePath + "?add-to-cart=1", challengePath + ".php", "/index.php/.." + challengePath, challengePath + "/../../../index.php",
		} {
			gatetest.Equal(s.t, uri, authority.Send(http.MethodGet, uri).Status, http.StatusPermanentRedirect)
		}
	}
}

func TestManagedHostingExplainsAWrongShop(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	s := startManagedShop(t)
	write(t, s.dir, "roots.pem", readFile(t, s.dir+"/roots.pem")+readFile(t, s.startCaddy("caddy")))
	const withName = "--shop https://ADDRESS --shop-host NAME"
	for _, c := range []struct {
		shop   string
		status int
		logged string
	}{
		{"https://127.0.0.1:" + s.caddyPort + " --shop-host " + managedName, http.StatusLoopDetected, withName},
		{"http://127.0.0.1:" + s.plain, http.StatusMovedPermanently, withName},
		{"http://127.0.0.1:" + s.plain + " --shop-host " + managedName, http.StatusMovedPermanently, withName},
		{"https://127.0.0.1:" + s.port, http.StatusBadGateway, "as --shop-host"},
		{"https://localhost:" + s.port, http.StatusMisdirectedRequest, "as --shop-host"},
	} {
		s.restartGate("--off --shop " + c.shop)
		var got gatetest.Response
		await(t, "Caddy's health check", func() bool {
			got = s.buyer().Send(http.MethodGet, "/gig?seat=1")
			return got.Status != http.StatusServiceUnavailable
		})
		gatetest.Equal(t, c.shop, got.Status, c.status)
		await(t, c.logged, func() bool { return strings.Contains(s.gate.Log(), c.logged) })
	}
}
