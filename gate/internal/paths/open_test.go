package paths

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func wantOpen(t *testing.T, opts Options, requests map[string]bool) {
	t.Helper()
	p, err := Compile(opts)
	gatetest.Must(t, err)
	for request, open := range requests {
		method, target, _ := strings.Cut(request, " ")
		if p.closes(method, target) == open {
			t.Errorf("%q, %s: open is %t", opts.Open, request, !open)
		}
	}
}

func TestOpenPatternsWithMethods(t *testing.T) {
	wantOpen(t, Options{Open: []string{"GET /static/|/media/", "POST /hook$", "GET|POST  /return", "HEAD /$", "/any"}}, map[string]bool{
		"GET /static/a": true, "HEAD /static/a": true, "POST /static/a": false, "get /static/a": false, "POST /media/a": false, "GET /media/a": true,
		"POST /hook": true, "GET /hook": false, "POST /hook?id=1": true, "POST /return": true, "HEAD /return": true, "PUT /return": false,
		"HEAD /": true, "GET /": false, "PROPFIND /any": true, "GET /any?_method=POST": true,
		"GET /static/a?_method=POST": false, "GET /static/a?v=1&%5Fmethod=POST": false, "GET /static/a?+.method=POST": false,
		"GET /static/a?%5Fmethod%00%zz=POST": false, "GET /static/a?%zz=1": true,
		"POST /hook?payment_method=card&method=1&_methods=1": true,
	})
}

func TestMisplacedMethodsAreRejected(t *testing.T) {
	for problem, opts := range map[string]Options{
		"unknown method GTE":             {Open: []string{"GTE /static/"}},
		"can never match":                {Open: []string{"get /static/"}},
		"is empty":                       {Open: []string{"GET "}},
		"from its leading /":             {Open: []string{"GET static/"}},
		"only --open takes a method":     {Protect: []string{"POST /cart"}},
		`--done "GET /thanks" can never`: {Done: "GET /thanks"},
	} {
		_, err := Compile(opts)
		gatetest.Equal(t, fmt.Sprint(err, " says ", problem), err != nil && strings.Contains(err.Error(), problem), true)
	}
}

func TestFinalDollarMatchesTheWholeQuery(t *testing.T) {
	for source, requests := range map[string]map[string]bool{
		`/[?]wc-api=[^&]*$`:       {"POST /?wc-api=card": true, "POST /?wc-api=card&add-to-cart=1": false, "POST /": false, "POST /%3Fwc-api=card": false},
		`/news(\?page=\d+)?$`:     {"GET /news": true, "GET /news?page=2": true, "GET /news?wc-ajax=checkout": false, "GET /news?page=2&a=1": false},
		`/img/.*([?]v=[0-9]+)?$`:  {"GET /img/a": true, "GET /img/a?v=1": true, "GET /img/a?buy=1": false, "GET /img/a?buy=1&?v=1": false},
		`/[^?]*[.]css[?]?$`:       {"GET /a.css": true, "GET /a.css?": true, "GET /a.css?buy=1": false, "GET /cart?a.css": false},
		`(?i)/go[?&]to=/a\?b$`:    {"GET /GO?to=/a?b": true, "GET /go?to=/a?bc": false},
		`/static/|/[?]listener=$`: {"GET /static/a?v=1": true, "GET /?listener=": true, "GET /?listener=a": false},
		`POST /[?]hook$`:          {"POST /?hook": true, "GET /?hook": false},

		// These lack a literal ? or a final $.
		`/hook$`:               {"POST /hook?id=1": true},
		`/hooks?$`:             {"POST /hook?id=1": true},
		`/[?]price=\$`:         {"GET /?price=$1&a=1": true},
		`/(news$|[?]wc-api=a)`: {"GET /news?a=1": true, "GET /?wc-api=a&b=1": true},
	} {
		wantOpen(t, Options{Open: []string{source}}, requests)
	}
}

func TestProtectIgnoresTheQueryDespiteAFinalDollar(t *testing.T) {
	wantOpen(t, Options{Protect: []string{`/gig([?]a=1)?$`}}, map[string]bool{"GET /gig?b=2": false, "GET /news": true})
}

func TestProtectIgnoresCase(t *testing.T) {
	p, err := Compile(Options{Protect: []string{"/gig/|/tour/", "/seat/[^a-z]"}, Open: []string{"/gig/poster"}})
	gatetest.Must(t, err)
	for path, open := range map[string]bool{
		"/GIG/cart": false, "/Tour/": false, "/seat/A": false, "/gig/POSTER": false, "/gig/poster": true, "/seat/a": true, "/About/": true,
	} {
		gatetest.Equal(t, path+" is open", !p.closes("GET", path), open)
	}
}

func TestOpenMeansOnlyWhatThePatternSays(t *testing.T) {
	p, err := Compile(Options{Open: []string{`/static/`, `/\?wc-api=`, `/hook$`, `/img/[^/]+\.png$`, `/files/(.*\.css$|get[?]id=)`}})
	gatetest.Must(t, err)
	for target, open := range map[string]bool{
		"/?wc-api=stripe": true, "/?wc-api=stripe&add-to-cart=1": true, "/": false, "/?a=1&wc-api=": false, "/%3Fwc-api=": false,
		"/hook?id=1": true, "/img/a?.png": false, "/files/a.css?v=1": true, "/files/cart?a.css": false, "/files/get?id=1": true,
		"/static/a%2Fb": true, "/static%2Fa": false, "/static%2fa": false, "/img/a%2Fb.png": false, "/img%2Fb.png": false,
	} {
		gatetest.Equal(t, target+" is open", !p.closes("GET", target), open)
	}
}

// FuzzOpenPatterns compares any pattern with what the regular expression alone says.
func FuzzOpenPatterns(f *testing.F) {
	f.Add(`POST /[?]wc-api=[^&]*$`, "POST", "/?wc-api=a&b")
	f.Add(`/img/.*(\?v=\d+)?$`, "GET", "/img/a%3Fv=1?v=2")
	f.Add(`GET|PUT (?i)/a[^/]+[?&]b|/c$`, "HEAD", "/A?x?b")
	f.Add(`/a\b[?]\x00?$`, "GET", "/a?")
	f.Fuzz(func(t *testing.T, source, method, target string) {
		writtenForms(target, "--open", []string{source})
		p, err := Compile(Options{Open: []string{source}})
		if err != nil || p.closes(method, target) {
			return
		}
		methods, rest := cutMethods(source)
		listed := strings.Contains(strings.Join(methods, " ")+" ", method+" ") || method == http.MethodHead
		gatetest.Equal(t, "the method is listed", methods == nil || listed, true)

		u, err := url.ParseRequestURI(target)
		gatetest.Must(t, err)
		if namesWholeQuery(rest) && !strings.Contains(u.Path, "?") && !strings.Contains(rest, "\x00") && !strings.Contains(rest, `\0`) && !strings.Contains(rest, `\x`) {
			subject := u.Path
			if u.RawQuery != "" {
				subject += "?" + u.RawQuery
			}
			gatetest.Equal(t, "matches "+subject, regexp.MustCompile(`^(?:`+rest+`)`).MatchString(subject), true)
		}
	})
}

// FuzzPaths checks that no way of reading an open path leads outside the open directory, or into the protected one.
func FuzzPaths(f *testing.F) {
	for _, target := range []string{
		"/static/a.css", "/static/", "/static/../gig/", "/static/%2e%2e/gig/", "/static/%252e%252e/gig/", "/static/..%2fgig/", `/static/..\gig/`,
		"/static/..;x/gig/", "//gig/", "/./gig/", "/;x/gig/", "/gig;x/", "/gig%252f", "/static/%00", "/x?/static/", "http://host/static/", "/\t/host", "*",
		"/static%2Fx", "/gig%2fx", "/?wc-api=1", "/%3Fwc-api=", "/gig/?a.css",
	} {
		f.Add(target)
	}
	open, err := Compile(Options{Open: []string{"/static/"}})
	gatetest.Must(f, err)
	protect, err := Compile(Options{Protect: []string{"/gig/"}})
	gatetest.Must(f, err)
	query, err := Compile(Options{Open: []string{`/(\?wc-api=|.*\.css$)`}})
	gatetest.Must(f, err)
	f.Fuzz(func(t *testing.T, target string) {
		u, err := url.ParseRequestURI(target)
		if err != nil || !WellFormed(target, u) {
			return
		}
		isWebhook := u.Path == "/" && strings.HasPrefix(u.RawQuery, "wc-api=")
		if !query.closes("GET", target) && !isWebhook && !strings.HasSuffix(u.Path, ".css") {
			t.Fatalf("%q is open by its query", target)
		}
		segmented, _ := url.PathUnescape(keepSlashes.Replace(cmp.Or(u.RawPath, u.EscapedPath())))
		for _, reading := range append(readings(u.Path), segmented) {
			if !open.closes("GET", target) && !strings.HasPrefix(reading, "/static/") {
				t.Fatalf("%q is open, but can mean %q", target, reading)
			}
			if !protect.closes("GET", target) && strings.HasPrefix(reading, "/gig/") {
				t.Fatalf("%q is unprotected, but can mean %q", target, reading)
			}
		}
	})
}

// readings returns what various servers make of a decoded path.
func readings(decoded string) []string {
	segments := strings.Split(decoded, "/")
	for i := range segments {
		segments[i], _, _ = strings.Cut(segments[i], ";")
	}
	all := []string{decoded, strings.ReplaceAll(decoded, `\`, "/"), strings.Join(segments, "/")}
	if twice, err := url.PathUnescape(decoded); err == nil {
		all = append(all, twice)
	}
	for i, reading := range all {
		all[i] = path.Clean(reading)
		if strings.HasSuffix(reading, "/") {
			all[i] += "/"
		}
	}
	return all
}
