package gate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/pace"
)

func TestObserveTellsWebhooksApartAmongAssets(t *testing.T) {
	s := newSite(t, 0)
	b := s.gate(func(c *Config) { c.Mode = Observe }).browser()
	for i := range 20 {
		b.Send("GET", fmt.Sprintf("/media/%d/a.png?v%d=1", i, i))
		b.Send("GET", fmt.Sprintf("/%d.css", i), "Sec-Fetch-Dest: style")
		b.Send("GET", checkRoute, "X-Forwarded-Method: GET", fmt.Sprintf("X-Forwarded-Uri: /media/%d.js", i))
		b.Send("POST", fmt.Sprintf("/?wc-api=hush&id=%d", i))
	}
	b.Send("POST", "/?listener=hush")
	b.Send("GET", "/?callback=hush")
	b.Send("GET", "/monitored")
	for line, count := range map[string]int{
		`request="GET /media/*"`: 1, `request="GET /*.css"`: 1, "parameters=wc-api,id cause=": 1, "parameters=listener cause=": 1,
		"parameters=callback cause=": 1, "WARN": 3, "would refuse": 6, "hush": 0,
	} {
		s.wantLog(line, count)
	}
}

func TestParameterNames(t *testing.T) {
	for query, names := range map[string]string{
		"": "", "b=1&a=2&b=3": "b,a", "a=1;b=2": "a", "stripe-hook": "stripe-hook", "items%5B0%5D=1": "items%5B0%5D", "key2=&&": "*",
		"9f86d081884c7d65": "*", "c2VjcmV0IQ==": "*", "a=1&jo@example.com=1": "a,*", strings.Repeat("n", 41) + "=1": "*",
		"a=1&b=1&c=1&d=1&e=1&f=1&g=1&h=1&i=1&j=1&k=1": "a,b,c,d,e,f,g,h,i,j,...",
	} {
		equal(t, query, parameterNames(query), names)
	}
}

func FuzzParameterNames(f *testing.F) {
	f.Add("a=1&b", "c", "x=y;z")
	f.Fuzz(func(t *testing.T, before, name, value string) {
		if strings.Contains(value, "&") || strings.Trim(value, "=") == "" {
			return
		}
		prefix := before + "&" + name + "="
		names := parameterNames(prefix + value)
		equal(t, "the names with another value", names, parameterNames(prefix+"other"))
		equal(t, "printable", strings.ContainsFunc(names, func(c rune) bool { return c <= ' ' || c > '~' }), false)
	})
}

func TestLiveGateLogsRefusedPostsWithoutATicket(t *testing.T) {
	const message = "refused a request without a ticket"
	s := newSite(t, 0)
	g := s.gate()
	want(t, g.waiter().Send("POST", "/cart", fetch), 429)
	want(t, g.browser().Send("GET", "/api"), 429)
	want(t, g.browser().Send("OPTIONS", "/api"), 429)
	s.wantLog(message, 0)

	for range 3 {
		want(t, g.browser().Send("POST", "/?wc-api=hush"), 429)
		want(t, g.browser().Send("POST", "/return", navigate, crossSite), 303)
		want(t, g.browser().Send("GET", refuseRoute, "X-Forwarded-Method: POST", "X-Forwarded-Uri: /ipn"), 429)
	}
	for line, count := range map[string]int{message: 3, "parameters=wc-api": 1, "POST /return": 1, "POST /ipn": 1, "hush": 0} {
		s.wantLog(line, count)
	}

	for i := range 3 * maxSampledLines {
		g.browser().Send("POST", fmt.Sprint("/flood/", i))
	}
	s.wantLog(message, maxSampledLines+1)
	s.advance(pace.WarnInterval)
	g.browser().Send("POST", "/late")
	s.wantLog("POST /late", 1)
}
