package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestIncludeSells(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{listen: "http2"})
		first, second := s.admit(), s.stranger(direct)
		s.shielded(func() {
			await(t, "a place", func() bool { return second.Visit("/").Place().State == "waiting" })
			for _, uri := range []string{"/order", "/index.php", "/shop.py"} {
				gatetest.Equal(t, "a waiting buyer at "+uri, second.Post(uri, "seat=1").Status, http.StatusTooManyRequests)
			}
		})

		const link = "/gig/a%20b%2Fc//d?seat=1&x=%26"
		seen := s.seen(first.Visit(link))
		if seen.URI != link || seen.Scheme != "https" || seen.Address != buyerAddress || !strings.HasPrefix(seen.Entry, "admitted; ") {
			t.Errorf("the shop sees %+v", seen)
		}
		first.URL = "https://www.shop.test:" + s.port
		gatetest.Equal(t, "the other name is kept", strings.HasPrefix(s.seen(first.Visit("/")).Host, "www.shop.test"), true)

		s.seen(first.Post("/order?end", "seat=1"))
		await(t, "the next admission", func() bool { return second.Poll().State == "admitted" })
		s.seen(second.Visit("/"))
	})
}

// ownSettings would each break the site or the room if they applied before the gate too.
var ownSettings = layout{
	inHTTP: `
		limit_req_zone $arg_limited zone=requests:1m rate=1r/m;
		limit_conn_zone $arg_limited zone=connections:1m;
		MODULE_cache_path pages keys_zone=pages:1m;
		proxy_buffers 16 16k;
		proxy_temp_file_write_size 16k;
		error_page 404 429 /sorry;`,
	inServer: `
		access_log DIR/access.log;
		limit_req zone=requests;
		limit_conn connections 1;
		proxy_hide_header X-Frame-Options;
		add_header X-Frame-Options DENY;
		proxy_intercept_errors on;
		MODULE_cache pages;
		MODULE_cache_key $request_uri;
		deny 127.0.0.66;
		rewrite ^/old$ /new permanent;
		location = /sorry { return 200 sorry; }
		location /cached { MODULE_cache_valid 1h; SHOP }
		location /upload { client_max_body_size 4m; SHOP }
		location /local { allow 127.0.0.0/29; deny all; SHOP }
		location /private { internal; SHOP }
		location /folder { }`,
}

func TestIncludeKeepsTheSitesSettings(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, ownSettings)
		buyer := s.admit()
		get := func(uri string) gatetest.Response { return buyer.Send(http.MethodGet, uri) }
		check(t, os.Mkdir(s.dir+"/folder", 0o700))

		gatetest.Equal(t, "an added header", fmt.Sprint(get("/logged").Header["X-Frame-Options"]), "[DENY]")
		gatetest.Equal(t, "a rewrite", get("/old").Header.Get("Location"), buyer.URL+"/new")
		gatetest.Equal(t, "a directory", get("/folder").Header.Get("Location"), buyer.URL+"/folder/")
		gatetest.Equal(t, "an internal location, and an error page", get("/private").Body, "sorry")
		gatetest.Equal(t, "a page for localhost", get("/local").Status, http.StatusForbidden)
		gatetest.Equal(t, "within the limits", get("/?limited=1").Status, http.StatusOK)
		gatetest.Equal(t, "beyond them", get("/?limited=1").Status, http.StatusServiceUnavailable)
		gatetest.Equal(t, "lines in the log", strings.Count(readFile(t, s.dir+"/access.log"), "/logged"), 1)

		banned := s.stranger(route{from: "127.0.0.66", to: direct.to})
		gatetest.Equal(t, "a banned address", banned.Visit("/open/").Status, http.StatusForbidden)

		file := strings.Repeat("x", 2<<20)
		gatetest.Equal(t, "an upload", s.seen(buyer.Post("/upload", file)).Bytes, len(file))
		gatetest.Equal(t, "one that is too large", buyer.Post("/", file).Status, http.StatusRequestEntityTooLarge)

		s.seen(get("/cached"))
		s.shielded(func() {
			s.seen(get("/cached"))
			stranger := s.stranger(direct)
			await(t, "a place at the cached page", func() bool { return stranger.Visit("/cached").Place().State == "waiting" })
			s.seen(get("/cached"))
		})
	})
}

// loginWall admits requests with the header "Member: yes".
const loginWall = `
	auth_request /member;
	error_page 401 = @sign_in;
	location = /member { internal; if ($http_member = yes) { return 204; } return 401 no; }
	location @sign_in { return 302 https://login.test/; }`

func TestIncludeKeepsALogin(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{inServer: loginWall + "location /open/webhook { auth_request off; SHOP }"})
		buyer := s.admit("Member: yes")
		s.shielded(func() {
			gatetest.Equal(t, "without a login", buyer.Send(http.MethodGet, "/").Header.Get("Location"), "https://login.test/")
		})
		gatetest.Equal(t, "a poll", buyer.Poll().State, "admitted")
		s.seen(s.stranger(direct).Post("/open/webhook", "paid=1"))

		write(t, s.dir, "users", "a:{PLAIN}b\n")
		s.restartNginx(layout{inServer: "auth_basic members; auth_basic_user_file DIR/users;"})
		gatetest.Equal(t, "without a password", buyer.Visit("/").Header.Get("WWW-Authenticate"), `Basic realm="members"`)
		s.seen(buyer.Send(http.MethodGet, "/", "Authorization: Basic YTpi"))
	})
}

func TestNginxKeepsALoginBeforeAShopWithAPort(t *testing.T) {
	for _, name := range []string{"in front", "reserved"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const ownRoutes = "location ^~ /.gate/ {" // startSite asks for one without a login
			s := startEmptySale(t, inNginxSite(nginxFronts[name], "", loginWall).edited(ownRoutes, ownRoutes+"auth_request off;"))
			for _, method := range []string{http.MethodGet, http.MethodPost} {
				gatetest.Equal(t, method, s.inside.Send(method, "/").Header.Get("Location"), "https://login.test/")
			}
			await(t, "a member in the shop", func() bool { return shows(s.inside.Navigate(http.MethodGet, "/", "Member: yes"), "Shop") })
		})
	}
}

func TestIncludeRepeatsNoOrder(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{inServer: `
			proxy_next_upstream error timeout non_idempotent;
			recursive_error_pages on;
			error_page 500 502 503 504 = @shop;
			mirror /copy;
			location = /copy { internal; return 204; }`})
		buyer := s.admit()
		for _, method := range []string{http.MethodPost, http.MethodGet} {
			conn := s.sendRaw(method+" /order?hold HTTP/1.1", "Host: shop.test", "Cookie: "+buyer.Cookie, "Content-Length: 0")
			await(t, "the payment", func() bool { return strings.Contains(s.journal(), method+" /order") })
			s.gate.Kill()
			gatetest.Equal(t, "the status", readResponse(t, conn).Status, http.StatusBadGateway)
			awaitDisconnected(t, s.gateAddress)
			s.shielded(func() {
				gatetest.Equal(t, "a page without a gate", buyer.Visit("/").Status, http.StatusServiceUnavailable)
				gatetest.Equal(t, "an order without a gate", buyer.Post("/order", "seat=1").Status, http.StatusBadGateway)
			})
			s.restartGate("--shop-local")
			buyer = s.admit()
		}
		write(t, s.dir, "proceed", "")
		gatetest.Equal(t, "orders", strings.Count(s.journal(), "/order"), 2)
	})
}

func TestForwardAuthTellsFastCGIAndUWSGITheEntry(t *testing.T) {
	for line := range strings.Lines(printed(t, proxyReference, "nginx", "HTTP_TICKETING_ENTRY")) {
		module, _, _ := strings.Cut(line, "_")
		t.Run(module, func(t *testing.T) {
			t.Parallel()
			wantInFile(t, "../nginx.conf", line)
			toShop := hosting{module: module}.startShop(t, t.TempDir())
			s := startEmptySale(t, forwardAuthFronts["nginx"].edited("proxy_pass http://127.0.0.1:8345;", line+toShop))
			var seen shopView
			check(t, json.Unmarshal([]byte(s.stranger(t).Post("/webhook", "paid=1").Body), &seen))
			gatetest.Equal(t, "the entry", seen.Entry, "open")
		})
	}
}
