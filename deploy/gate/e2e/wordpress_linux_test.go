//go:build wordpress

package e2e

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	shopURL  = "https://shop.example.com"
	formType = "Content-Type: application/x-www-form-urlencoded"
)

// fromOutside stays in the network that scripts/wordpress has made.
var fromOutside = route{from: "203.0.113.50", to: "203.0.113.1"}

// administer runs commands in deploy/gate, where they can use the functions of testdata/wordpress/host.sh.
func administer(t *testing.T, commands string) {
	t.Helper()
	if os.Getenv("TICKETING_DISPOSABLE_SYSTEM") == "" {
		t.Fatal("this test changes /etc; run it with scripts/wordpress")
	}
	output(t, nil, "bash", "-ec", "cd ..; . e2e/testdata/wordpress/host.sh\n"+commands)
}

func TestWordPressOnNginx(t *testing.T) {
	administer(t, "install_wordpress; serve_with_nginx")
	const top = "server { # the shop\n"
	before := readFile(t, "/etc/nginx/sites-enabled/shop")
	reload := func(site string) {
		write(t, "/etc/nginx/sites-enabled", "shop", site)
		administer(t, "nginx -t; reload_nginx")
	}
	w := startWordPressGate(t)
	administer(t, "cp include/ticketing-http.conf /etc/nginx/conf.d/; cp include/ticketing-site.conf /etc/nginx/snippets/")
	reload(strings.Replace(before, top, top+printed(t, proxyReference, "nginx", "ticketing-site.conf"), 1))
	w.checkGated()

	reload(before)
	w.checkUngated()
}

func TestWordPressOnApache(t *testing.T) {
	administer(t, "install_wordpress; serve_with_apache")
	w := startWordPressGate(t)
	administer(t, printed(t, proxyReference, "sh", "conf-available"))
	// Apache does not have the second name, and so serves it from its first site, which is the shop.
	administer(t, "sed 's/server_name blog.example.com/& stray.example.com/' apache/ticketing-other-site.conf >/etc/nginx/conf.d/blog.conf")
	administer(t, printed(t, proxyReference, "sh", "a2enconf"))
	w.checkGated()
	administer(t, "/etc/letsencrypt/renewal-hooks/deploy/ticketing-nginx")

	administer(t, printed(t, proxyReference, "sh", "a2disconf"))
	w.checkUngated()
}

// wordPress is the site of testdata/wordpress, with a room for one buyer.
type wordPress struct {
	*site
	staffFile string
}

func startWordPressGate(t *testing.T) wordPress {
	w := wordPress{site: &site{t: t, servers: startDoor(t, 1)}, staffFile: writeStaff(t)}
	const form = "weblog_title=Gigs&user_name=owner&admin_password=secret&admin_password2=secret&admin_email=owner@example.com"
	w.wantPage(w.visitor().Post("/wp-admin/install.php?step=2", form, formType), "Success!")
	w.checkUngated()
	runGate(t, gateEnv(w.servers), []string{
		"--listen", "127.0.0.1:8080", "--shop", "https://127.0.0.2", "--shop-local", "--cookie-domain", "shop.example.com",
		"--preset", "woocommerce", "--staff", w.staffFile, "--ticketing", w.servers.Members[0].HTTP,
	})
	return w
}

func (w wordPress) visitor() *gatetest.Browser { return fromOutside.browser(w.t, shopURL) }

func (w wordPress) wantPage(got gatetest.Response, text string) {
	w.t.Helper()
	if got.Status != http.StatusOK || !strings.Contains(got.Body, text) {
		w.t.Fatalf("want a page with %q, got %d %v %.2000s", text, got.Status, got.Header, got.Body)
	}
}

func (w wordPress) checkUngated() { w.wantPage(w.visitor().Visit("/?p=1"), "Hello world!") }

// checkGated uses a comment in place of an order, because Debian has no WooCommerce.
func (w wordPress) checkGated() {
	t := w.t
	buyer := w.enterByOtherName()
	w.wantPage(buyer.Visit("/?p=1"), "Hello world!")
	w.wantRoom(1, 0)
	gatetest.Equal(t, "the buyer's comment", comment(buyer, "Admitted").Status, http.StatusFound)

	w.checkStrangers()
	w.checkOwner()
	w.wantPage(fromOutside.browser(t, "https://blog.example.com").Send(http.MethodGet, "/index.php", claiming(forgedAddress)...), fromOutside.from)
	w.wantPage(fromOutside.browser(t, "http://shop.example.com").Visit("/.well-known/acme-challenge/token"), "proof")
	w.checkReport()
}

// enterByOtherName needs a real cookie jar, which keeps hosts apart.
func (w wordPress) enterByOtherName() *gatetest.Browser {
	buyer := w.visitor()
	jar, err := cookiejar.New(nil)
	check(w.t, err)
	client := http.Client{Jar: jar, Transport: buyer.Transport, Timeout: patience}
	await(w.t, "an admission", func() bool {
		page, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, "https://www.shop.example.com/", nil)
		check(w.t, err)
		page.Header.Set("Sec-Fetch-Mode", "navigate")
		response, err := client.Do(page)
		check(w.t, err)
		defer response.Body.Close()
		buyer.Cookie = response.Request.Header.Get("Cookie")
		return response.StatusCode == http.StatusOK
	})
	return buyer
}

func (w wordPress) checkReport() {
	trust := []string{"SSL_CERT_FILE=/etc/letsencrypt/live/shop.example.com/fullchain.pem"}
	report := output(w.t, trust, program(w.t, buildCLI), "gate", "check", shopURL+"/", "--code-file", w.staffFile)
	for _, text := range []string{"ok    plugin", "ok    bypass", "shows no key", "failures: 0, warnings: 1"} {
		if !strings.Contains(string(report), text) {
			w.t.Errorf("the site check does not say %q:\n%s", text, report)
		}
	}
}

func comment(b *gatetest.Browser, author string) gatetest.Response {
	form := fmt.Sprintf("comment_post_ID=1&author=%[1]s&email=%[1]s@example.com&comment=%[1]s", author)
	return b.Post("/wp-comments-post.php", form, append(claiming(forgedAddress), formType)...)
}

func (w wordPress) checkStrangers() {
	for _, r := range []route{fromOutside, {from: "::1", to: "::1"}, {from: "127.0.0.1", to: "127.0.0.1"}, {from: "127.0.0.1", to: "127.0.0.2"}} {
		for _, url := range []string{shopURL, "https://stray.example.com", "https://203.0.113.1", "http://shop.example.com", "http://203.0.113.1"} {
			got := comment(r.browser(w.t, url), "Stranger")
			waits := got.Status == http.StatusTooManyRequests && got.FromGate()
			if !waits && got.Header.Get("Location") != shopURL+"/wp-comments-post.php" {
				w.t.Errorf("a stranger at %s by %v: %d %v", url, r, got.Status, got.Header)
			}
		}
	}
	const link = "/a%20b/?p=1&q=%26"
	plain := fromOutside.browser(w.t, "http://shop.example.com")
	gatetest.Equal(w.t, "a link without TLS", plain.Send(http.MethodGet, link).Header.Get("Location"), shopURL+link)

	banned := route{from: "203.0.113.66", to: fromOutside.to}.browser(w.t, shopURL)
	gatetest.Equal(w.t, "a banned address", banned.Send(http.MethodGet, "/wp-login.php", claiming(forgedAddress)...).Status, http.StatusForbidden)

	comments := output(w.t, nil, "mariadb", "-N", "shop", "-e", "SELECT comment_author, comment_author_IP FROM wp_comments WHERE comment_ID > 1")
	gatetest.Equal(w.t, "the comments", string(comments), "Admitted\t"+fromOutside.from+"\n")
}

// checkOwner signs in while the room is full.
func (w wordPress) checkOwner() {
	owner := w.visitor()
	gatetest.Equal(w.t, "a directory", owner.Send(http.MethodGet, "/wp-admin").Header.Get("Location"), shopURL+"/wp-admin/")
	w.wantPage(owner.Visit("/wp-admin/"), "loginform")
	owner.Post("/wp-login.php", "log=owner&pwd=secret", formType)
	w.wantPage(owner.Visit("/wp-admin/edit-comments.php"), fromOutside.from)

	nonce := owner.Visit("/wp-admin/admin-ajax.php?action=rest-nonce").Body
	w.wantPage(owner.Visit("/wp-json/wp-site-health/v1/tests/loopback-requests?_wpnonce="+nonce), `"status":"good"`)
}
