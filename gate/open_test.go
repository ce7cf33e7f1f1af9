package gate

import "testing"

func TestMethodOfTheClientDecides(t *testing.T) {
	s := newSite(t, 0)
	b := s.gate(func(c *Config) { c.Open = []string{"GET /static/", "POST /webhook$", "/any"} }).browser()
	want(t, b.Send("GET", "/static/shop.css", "X-HTTP-Method-Override: GET"), 200)
	want(t, b.Send("POST", "/any", "X-HTTP-Method-Override: PUT"), 200)
	want(t, b.Send("POST", "/static/shop.css"), 429)
	want(t, b.Send("GET", "/static/shop.css", "X_HTTP_Method_Override: POST"), 429)
	want(t, b.Send("POST", "/webhook", "X-Original-URL: /static/"), 429)
	want(t, b.Send("GET", checkRoute, "X-Forwarded-Method: POST", "X-Forwarded-Uri: /webhook"), 200)
	want(t, b.Send("GET", checkRoute, "X-Forwarded-Method: POST", "X-Forwarded-Uri: /static/"), 429)
}

func TestWhichOpenPatternsWarn(t *testing.T) {
	s := newSite(t, 0)
	s.gate(func(c *Config) {
		c.Open = []string{`GET /static/`, `POST /[?]wc-api=[^&]*$`, `/.*[?]v=1$`, `GET|POST /return`}
	})
	s.wantLog("WARN", 0)
	s.gate(func(c *Config) { c.Open = []string{`GET /`, `/[?]wc-api=.*$`, `GET /a|POST /b`} })
	for _, warning := range []string{"matches every path", "further parameters pass too", "only at the start"} {
		s.wantLog(warning, 1)
	}
}

func TestPatternsThatSystemdHasChanged(t *testing.T) {
	s := newSite(t, 0)
	b := s.gate(func(c *Config) {
		c.UnitFlags = `--protect '/tickets\b' --protect=/gig\\b --open GET\ /tickets/logo\.png --open /tickets/\d+$ --title 'It\'s on'`
		c.Protect, c.Open = []string{`/ticketsb`, `/gig\b`}, []string{"GET /tickets/logo.png", "/tickets/d+$"}
	}).browser()
	for uri, status := range map[string]int{
		"/tickets": 429, "/ticketsb": 200, "/gig/1": 429, "/gigs": 200,
		"/tickets/logo.png": 200, "/tickets/logo/png": 429, "/tickets/12": 200, "/tickets/dd": 429,
	} {
		want(t, b.Send("GET", uri, fetch), status)
	}
	s.wantLog("WARN", 0)
}

func TestWooCommercePresetWarns(t *testing.T) {
	s := newSite(t, 0)
	s.gate(func(c *Config) { c.Preset = "woocommerce" })
	s.wantLog("unsafe without the plugin", 1)
}
