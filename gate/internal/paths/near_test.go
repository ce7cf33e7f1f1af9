package paths

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func rulesWith(t *testing.T, opts Options) *Rules {
	t.Helper()
	rules, err := Compile(opts)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func (p *Rules) opensTarget(method, target string) bool {
	path, query, _ := strings.Cut(target, "?")
	_, open := p.Opening(method, &url.URL{Path: path, RawQuery: query})
	return open
}

func TestNoSimilarRequestMatchesAPattern(t *testing.T) {
	rules := rulesWith(t, Options{Open: []string{`POST|PUT /hook$`, `/a$|/ping$`, `/\?pay=1$`}, Done: `/thanks$`})
	seeds.Only(t, "the path", "/hook", func(path string) bool { return rules.opensTarget("POST", path) })
	seeds.Only(t, "the second alternative", "/ping", func(path string) bool { return rules.opensTarget("GET", path) })
	seeds.Only(t, "the query", "/?pay=1", func(target string) bool { return rules.opensTarget("GET", target) })
	seeds.Only(t, "the method", "POST", func(method string) bool { return rules.opensTarget(method, "/hook") })
	seeds.Only(t, "the end of a visit", "/thanks", func(path string) bool { return rules.IsDone(&url.URL{Path: path}) })
	for _, method := range []string{"GET", "HEAD", "PATCH", "POST|PUT"} {
		if rules.opensTarget(method, "/hook") {
			t.Errorf("%s is open", method)
		}
	}
}

func TestAProtectedPathIsProtectedInAnyCase(t *testing.T) {
	rules := rulesWith(t, Options{Protect: []string{`/first$`, `/sale$`}})
	seeds.OnlyInAnyCase(t, "the path", "sale", func(path string) bool { return !rules.opensTarget("GET", "/"+path) },
		".", "/sale", "/xsale", "/x/sale") // these are not clean
}

func TestEachSpellingAndLineOfARoutingHeaderClosesAnOpenPath(t *testing.T) {
	rules := rulesWith(t, Options{Open: []string{`POST /hook$`}})
	closes := func(name string, values ...string) bool {
		return rules.ClosingHeader("POST", &url.URL{Path: "/hook"}, http.Header{"Accept": {"*/*"}, http.CanonicalHeaderKey(name): values}) != ""
	}
	for harmless, names := range map[string][]string{
		"POST":  {"x-http-method-override", "x-http-method", "x-method-override"},
		"/hook": {"x-original-url", "x-original-uri", "x-rewrite-url", "path-info"},
	} {
		for _, name := range names {
			seeds.Only(t, name, harmless, func(value string) bool { return !closes(name, value) })
			if !closes(name, harmless, "/order") || !closes(name, "/order", harmless) || !closes(strings.ReplaceAll(name, "-", "_"), "/order") {
				t.Errorf("a second line or an underscore hides %s", name)
			}
		}
	}
	for _, name := range []string{"script-name", "x-script-name", "script_name", "x_script_name"} {
		if !closes(name, "/hook") {
			t.Errorf("%s leaves the path open", name)
		}
	}
}

// Each case has an open request, in which brackets mark a part that only its exact spelling opens.
func TestNoSimilarPathIsOpenInAPreset(t *testing.T) {
	for preset, targets := range map[string][]string{
		"pretix": {
			"/[static]/a/b/c/d", "/[media]/a/b/c/d", "/[.well-known]/a/b/c/d", "/[control]/a/b/c/d", "/[download]/a/b/c/d", "/[api]/a/b/c/d",
			"/[_stripe]/a/b/c/d", "/[_paypal]/a/b/c/d", "/[healthcheck]", "/[metrics]", "/[redirect]", "/[site.webmanifest]",
			"/org/event/[favicon.ico]", "/org/event/[theme.css]", "/org/event/[order]/ABC12/secret/", "/org/event/[ticket]/ABC12/secret/",
			"/org/event/[stripe]/return/", "/org/event/stripe/[webhook]/", "/org/event/[auth]/", "/org/event/[resend]", "/org/event/[waitinglist]",
		},
		"woocommerce": {
			"/[wp-content]/a", "/[wp-includes]/a", "/[.well-known]/a", "/[favicon.ico]", "/[wp-admin]", "/[wp-login.php]", "/[wp-cron.php]",
			"/de/[wp-json]/a", "/de/[wc-api]/a", "/?[wc-api]=a", "/a/b/c/[order-received]/1", "/a/b/c/[order-pay]/1", "/?[wc-ajax]=ppc-a",
			"/?[download_file]=1",
		},
	} {
		rules := rulesWith(t, Options{Preset: preset})
		for _, target := range targets {
			before, rest, _ := strings.Cut(target, "[")
			part, after, _ := strings.Cut(rest, "]")

			// A slash makes other segments, which may well be open.
			seeds.Only(t, target, part, func(text string) bool {
				return !strings.Contains(text, "/") && rules.opensTarget("GET", before+text+after)
			})
			if deep := "/1/2/3/4" + before + part + after; rules.opensTarget("GET", deep) {
				t.Errorf("%s is open", deep)
			}
		}
	}
}

func TestAnOverrideOfTheMethodIsFoundInEachPosition(t *testing.T) {
	rules := rulesWith(t, Options{Open: []string{`GET /feed$`}})
	for name, closes := range map[string]bool{
		"_method": true, "_METHOD": true, "%5Fmethod": true, ".method": true, "+_method": true, "_method[]": true,
		"method": false, "_methods": false, "payment_method": false, "a=_method": false,
	} {
		for _, query := range []string{name + "=POST", "a=1&" + name + "=POST", "a=1&" + name + "=POST&b=%"} {
			if rules.opensTarget("GET", "/feed?"+query) == closes {
				t.Errorf("%s: open %t", query, closes)
			}
		}
	}
}

func TestAnEncodedSlashOpensNothingInEitherCase(t *testing.T) {
	rules := rulesWith(t, Options{Open: []string{`/static/`}})
	for target, want := range map[string]bool{"/static%2Fa": false, "/static%2fa": false, "/static/a%2Fb": true, "/static/a%2fb": true} {
		u, err := url.ParseRequestURI(target)
		if err != nil {
			t.Fatal(err)
		}
		if _, open := rules.Opening("GET", u); open != want {
			t.Errorf("%s: open %t", target, open)
		}
	}
}
