package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	buyerAddress  = "127.0.0.50"
	forgedAddress = "192.0.2.66"
)

// hosting is a version of nginx, and the module by which it reaches the shop.
type hosting struct{ nginx, module string }

func onEveryHosting(t *testing.T, test func(*testing.T, hosting)) {
	slow.Test(t)
	t.Parallel()
	for _, nginx := range []string{"nginx", "newer-nginx"} {
		for _, module := range []string{"fastcgi", "uwsgi", "proxy"} {
			t.Run(nginx+"/"+module, func(t *testing.T) {
				t.Parallel()
				test(t, hosting{nginx, module})
			})
		}
	}
}

// startShop runs testdata/hosted in dir, and returns the lines of a location that lead to it.
func (h hosting) startShop(t *testing.T, dir string) string {
	check(t, os.CopyFS(dir, os.DirFS("testdata/hosted")))
	write(t, dir, "journal", "")
	address := freeAddress(t)
	var shop *daemon.Process
	var lines string
	switch h.module {
	case "fastcgi":
		pool := write(t, dir, "fpm.conf", "error_log="+dir+"/fpm.log\n[shop]\npm=static\npm.max_children=3\nlisten="+address+"\n")
		shop = startWorkers(t, nil, lookPath(t, "php-fpm"), "-n", "--nodaemonize", "--allow-to-run-as-root", "--fpm-config", pool)
		lines = debianParams(t, h.module) + "fastcgi_param SCRIPT_FILENAME " + dir + "/index.php; fastcgi_pass "
	case "uwsgi":
		shop = startUWSGI(t, dir, "--socket="+address)
		lines = debianParams(t, h.module) + "uwsgi_pass "
	default:
		shop = startUWSGI(t, dir, "--http-socket="+address)
		lines = "proxy_set_header Host $host; proxy_set_header Site-Address $remote_addr; proxy_set_header Site-Scheme $scheme; proxy_pass http://"
	}
	awaitListener(t, shop, address)
	return h.module + "_buffer_size 8k;" + lines + address + ";"
}

func debianParams(t *testing.T, module string) string {
	return debianFile(t, lookPath(t, "nginx"), "nginx-light", "etc/nginx/"+module+"_params")
}

func startUWSGI(t *testing.T, dir, socket string) *daemon.Process {
	uwsgi := lookPath(t, "uwsgi-core")
	unpacked, _ := filepath.Glob(filepath.Join(filepath.Dir(uwsgi), "../uwsgi-plugin-python3/usr/lib/uwsgi/plugins/python3*"))
	plugin := "python3"
	if len(unpacked) > 0 {
		plugin = unpacked[0]
	}
	return startWorkers(t, []string{"PYTHONHOME=/usr"}, uwsgi, "--plugin", plugin, "--chdir", dir,
		"--wsgi-file", "shop.py", "--threads", "3", "--disable-logging", socket)
}

func awaitListener(t *testing.T, p *daemon.Process, address string) {
	t.Helper()
	await(t, "a listener at "+address, func() bool {
		check(t, p.EndedByItself())
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

// writeCertificate writes a self-signed cert.pem, and its key.pem.
func writeCertificate(t *testing.T, dir, name string) {
	output(t, nil, lookPath(t, "openssl"), "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-subj", "/CN="+name, "-addext", "subjectAltName=DNS:"+name, "-out", dir+"/cert.pem", "-keyout", dir+"/key.pem")
}

// layout is what a site has besides hostedServer. Its texts may use the words of hostedSite.expand.
type layout struct {
	inHTTP, inServer string
	listen           string // a further parameter of each TLS port
}

const hostedServer = `
	listen 127.0.0.1:443 ssl;
	listen [::1]:443 ssl;
	listen 127.0.0.1:PLAIN;
	server_name shop.test www.shop.test;
	root DIR;
	location / { try_files $uri @shop; }
	location @shop { SHOP }
	location ~ \.php$ { SHOP }
	location ~ /\. { deny all; }`

// hostedSite is a site on one host, with a private certificate, to which its owner has added the
// manual's two lines. Paths below /open/ are open.
type hostedSite struct {
	t           *testing.T
	hosting     hosting
	dir, toShop string
	port, plain string // with and without TLS
	gateAddress string
	gate, nginx *daemon.Process
}

func freePort(t *testing.T) string {
	_, port, _ := net.SplitHostPort(freeAddress(t))
	return port
}

func startHostedSite(t *testing.T, h hosting, l layout) *hostedSite {
	s := &hostedSite{t: t, hosting: h, dir: t.TempDir(), port: freePort(t), plain: freePort(t), gateAddress: freeAddress(t)}
	s.toShop = h.startShop(t, s.dir)
	writeCertificate(t, s.dir, "origin.test")
	write(t, s.dir, "ticketing-site.conf", readFile(t, "../include/ticketing-site.conf"))
	s.restartGate("--shop-local")
	s.restartNginx(l)
	return s
}

// expand puts the site's own values in place of the manual's, and of some words in capitals.
func (s *hostedSite) expand(text string) string {
	return strings.NewReplacer(
		":443 ", ":"+s.port+" ", "127.0.0.1:8080", s.gateAddress, "snippets/", s.dir+"/",
		"PLAIN", s.plain, "DIR", s.dir, "SHOP", s.toShop, "MODULE", s.hosting.module,
	).Replace(text)
}

func (s *hostedSite) restartNginx(l layout) {
	if s.nginx != nil {
		s.nginx.Kill()
	}
	server := printed(s.t, proxyReference, "nginx", "ticketing-site.conf") + hostedServer + l.inServer
	server = strings.ReplaceAll(server, " ssl;", " ssl "+l.listen+";")
	text := readFile(s.t, "../include/ticketing-http.conf") +
		"ssl_certificate DIR/cert.pem; ssl_certificate_key DIR/key.pem;" + l.inHTTP + "server {" + server + "}"
	const user = "user root;" // conda-forge's default group may not exist, and a single process changes no user
	s.nginx = runNginxWith(s.t, lookPath(s.t, s.hosting.nginx), user+manualNginxLimits(s.t), s.expand(text))
	for _, address := range []string{"127.0.0.1:" + s.port, "[::1]:" + s.port, "127.0.0.1:" + s.plain} {
		awaitListener(s.t, s.nginx, address)
	}
}

// restartGate starts a gate with a new room, which admits one buyer at a time.
func (s *hostedSite) restartGate(flags ...string) {
	if s.gate != nil {
		s.gate.Kill()
		awaitDisconnected(s.t, s.gateAddress)
	}
	servers := startDoor(s.t, 1)
	common := []string{
		"--listen", s.gateAddress, "--shop", "https://127.0.0.2:" + s.port, "--cookie-domain", "shop.test",
		"--ticketing", servers.Members[0].HTTP, "--open", "/open/",
	}
	s.gate = runGate(s.t, gateEnv(servers), append(common, flags...))
}

// route is a client's way to a site, whichever name its URL has.
type route struct {
	from, to string // IP addresses
	preamble string // of the PROXY protocol
}

var direct = route{from: buyerAddress, to: "127.0.0.1"}

func (r route) dial(ctx context.Context, network, address string) (net.Conn, error) {
	_, port, _ := net.SplitHostPort(address)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(r.from)}}
	conn, err := dialer.DialContext(ctx, network, net.JoinHostPort(r.to, port))
	if err != nil {
		return nil, err
	}
	_, err = io.WriteString(conn, r.preamble)
	return conn, err
}

func (r route) browser(t *testing.T, url string) *gatetest.Browser {
	transport := &http.Transport{
		DialContext: r.dial, DisableKeepAlives: true, ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}
	return &gatetest.Browser{T: t, URL: url, Transport: transport}
}

func (s *hostedSite) stranger(r route) *gatetest.Browser {
	return r.browser(s.t, "https://shop.test:"+s.port)
}

// admit returns a buyer who fills the room.
func (s *hostedSite) admit(headers ...string) *gatetest.Browser {
	s.t.Helper()
	buyer := s.stranger(direct)
	var got gatetest.Response
	await(s.t, "an admission", func() bool {
		got = buyer.Navigate(http.MethodGet, "/", headers...)
		return got.Status != http.StatusTooManyRequests && got.Status != http.StatusServiceUnavailable
	})
	s.seen(got)
	return buyer
}

// sendRaw sends a request line and headers as they are.
func (s *hostedSite) sendRaw(lines ...string) net.Conn {
	plain, err := direct.dial(s.t.Context(), "tcp", ":"+s.port)
	check(s.t, err)
	s.t.Cleanup(func() { _ = plain.Close() })
	conn := tls.Client(plain, &tls.Config{InsecureSkipVerify: true})
	_, err = io.WriteString(conn, strings.Join(lines, "\r\n")+"\r\n\r\n")
	check(s.t, err)
	return conn
}

// shopView is what the shop has seen of a request.
type shopView struct {
	URI, Host, Scheme, Address, Entry string
	Bytes                             int
}

func (s *hostedSite) seen(got gatetest.Response) (view shopView) {
	s.t.Helper()
	if got.Status != http.StatusOK {
		s.t.Fatalf("the shop has not responded: %d %.300s", got.Status, got.Body)
	}
	check(s.t, json.Unmarshal([]byte(got.Body), &view))
	return view
}

// journal has the method and the target of each request that has reached the shop.
func (s *hostedSite) journal() string { return readFile(s.t, s.dir+"/journal") }

// shielded fails the test if a request reaches the shop during f.
func (s *hostedSite) shielded(f func()) {
	s.t.Helper()
	before := s.journal()
	f()
	gatetest.Equal(s.t, "requests that reached the shop", strings.TrimPrefix(s.journal(), before), "")
}
