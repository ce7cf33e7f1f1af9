//go:build systemd

package deploy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/visitor"
)

// This file has a live shop on nginx with PHP-FPM, and its visitors.

const (
	siteURL    = "https://tickets.example.com"
	siteConfig = "/etc/nginx/sites-enabled/shop"
	siteCert   = "/usr/local/share/ca-certificates/shop.crt"

	// orderPath is the only path at which the shop checks the entry.
	orderPath = "/order"
)

// siteScript gives the site a public address, which exists only in the container.
const siteScript = `
	ip address replace 203.0.113.1/24 dev lo
	echo 203.0.113.1 tickets.example.com >>/etc/hosts
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop \
		-addext subjectAltName=DNS:tickets.example.com -keyout /etc/ssl/private/shop.key -out ` + siteCert + `
	update-ca-certificates
	rm -rf /var/www/shop
	install -D -m 644 site/index.php /var/www/shop/index.php
	cp site/nginx.conf ` + siteConfig + `
	systemctl start nginx "$(basename /lib/systemd/system/php*-fpm.service)"`

// startSite serves the shop, without a gate, until the test ends.
func startSite(t *testing.T) {
	shell(t, "cp -a /etc/nginx /etc/nginx.original")
	t.Cleanup(func() { shell(t, "systemctl stop nginx; rm -r /etc/nginx; mv /etc/nginx.original /etc/nginx") })
	shell(t, siteScript)
}

// awaitReload waits until nginx has replaced the workers that it had before reload.
func awaitReload(t *testing.T, reload func()) {
	t.Helper()
	workers := strings.Fields(run(t, "pgrep", "--parent", property(t, "nginx", "MainPID")))
	reload()
	for _, pid := range workers {
		await(t, "an old worker of nginx exits", func() bool { return !exists("/proc/" + pid) })
	}
}

// customer is a browser at the site's public address. A request that fails has the status 0, and the
// error as its body.
type customer struct{ visitor.Browser }

// newCustomer returns a browser without cookies at the address 203.0.113.host.
func newCustomer(t *testing.T, host byte) *customer {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(read(t, siteCert))
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(203, 0, 113, host)}}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &customer{visitor.Browser{Client: &http.Client{Transport: transport, Timeout: time.Minute}}}
}

// The hosts of newCustomer differ, so that strangers do not use up the places of a buyer's address.
const (
	buyerHost    = 10
	strangerHost = 11
)

func orFailure(response visitor.Response, err error) visitor.Response {
	if err != nil {
		return visitor.Response{Body: err.Error()}
	}
	return response
}

func (c *customer) load(path string) visitor.Response {
	request, _ := http.NewRequest(http.MethodGet, siteURL+path, http.NoBody) // both are valid
	return orFailure(c.Navigate(request))
}

func (c *customer) post(path string, form url.Values) visitor.Response {
	request, _ := http.NewRequest(http.MethodPost, siteURL+path, strings.NewReader(form.Encode())) // both are valid
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return orFailure(c.Send(request))
}

// awaitShop reloads the waiting page until it is the shop's. Any other response fails the test.
func (c *customer) awaitShop(t *testing.T) {
	t.Helper()
	const patience = 3 * time.Minute // after a closing, the queue waits a minute for strangers who have left
	for deadline := time.Now().Add(patience); ; <-time.After(100 * time.Millisecond) {
		page := c.load("/")
		if page.Body == "the shop" {
			return
		}
		if page.Status != http.StatusTooManyRequests || time.Now().After(deadline) {
			t.Fatalf("the customer gets %d with the place %+v: %.200s", page.Status, page.Place(), page.Body)
		}
	}
}

func (c *customer) awaitState(t *testing.T, state string) (p visitor.Place) {
	t.Helper()
	await(t, "the customer's page says "+state, func() bool {
		p = c.load("/").Place()
		return p.State == state
	})
	return p
}

// expectEntry posts to a path, which must reach PHP with this kind of Ticketing-Entry.
func (c *customer) expectEntry(t *testing.T, path, want string) visitor.Response {
	t.Helper()
	response := c.post(path, nil)
	got, _, _ := strings.Cut(response.Header.Get("Shop-Saw-Entry"), ";")
	if response.Body != "the shop" || got != want {
		t.Fatalf("POST %s: got %d with the entry %q, want %q: %s", path, response.Status, got, want, response.Body)
	}
	return response
}

// newStaff returns a customer who has entered the code of the first staff link.
func newStaff(t *testing.T) *customer {
	code := regexp.MustCompile(`#([\w-]+)`).FindSubmatch(read(t, gateDir+"/staff.csv"))[1]
	c := newCustomer(t, buyerHost)
	c.post("/.gate/code", url.Values{"code": {string(code)}})
	return c
}

// sendStrangers tries to reach the shop until stop is called, and once more then. No try may succeed.
func sendStrangers(t *testing.T) (stop func()) {
	stranger := newCustomer(t, strangerHost)
	refusals := 0
	try := func() {
		for _, path := range []string{"/", "/checkout", "/index.php", "/index.php/checkout"} {
			stranger.Cookie = ""
			for _, response := range []visitor.Response{stranger.post(path, nil), stranger.load(path)} {
				if response.Body == "the shop" {
					t.Errorf("a stranger has reached %s as %q", path, response.Header.Get("Shop-Saw-Entry"))
				}
				if response.Status == http.StatusTooManyRequests {
					refusals++
				}
			}
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var crowd sync.WaitGroup
	t.Cleanup(crowd.Wait)
	crowd.Go(func() { // until stop, or the end of the test
		for ; ctx.Err() == nil; <-time.After(20 * time.Millisecond) {
			try()
		}
	})
	return func() {
		cancel()
		crowd.Wait()
		try()
		t.Logf("the gate refused %d requests of strangers", refusals)
		if refusals == 0 {
			t.Error("no stranger has reached the gate")
		}
	}
}
