package gate

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/page"
)

func TestLanguages(t *testing.T) {
	b := newSite(t, 0).gate().waiter()
	for header, language := range map[string]string{
		"": "en", "*": "en", "DE-at": "de", "nl, es;q=0.5, fr; q=0.8": "fr", "ko;q=0, ja;q=0.1": "ja", "es,ko": "es", "ko-KR,en;q=x": "ko",
	} {
		want(t, b.Send("GET", "/", navigate, "Accept-Language: "+header), 429, `<html lang="`+language+`">`)
	}
	want(t, b.Send("GET", "/", navigate, "Accept-Language: de"), 429, "Sie sind in der Warteschlange", "Maschinell übersetzt")
}

func TestCustomPage(t *testing.T) {
	s := newSite(t, 0)
	block := s.gate(func(c *Config) {
		c.Title, c.Template = "Rock & <Roll>", `{{define "logo"}}<img src="/static/logo.png">{{end}}`
	})
	want(t, block.browser().Visit("/"), 429, "<title>Rock &amp; &lt;Roll&gt;</title>", "logo.png", "You are in the queue")

	whole := s.gate(func(c *Config) { c.Template = `<p>Number {{.Position}}</p>{{template "script" .}}` })
	page := whole.browser().Visit("/")
	want(t, page, 429, "<p>Number 2</p>", `"state":"waiting"`)
	equal(t, "has the built-in layout", strings.Contains(page.Body, "<main"), false)
}

func TestPageScriptIsServedByItsHash(t *testing.T) {
	b := newSite(t, 0).gate().waiter()
	body := b.Visit("/").Body
	waitingScript := page.ScriptAt(regexp.MustCompile(page.ScriptDir + `/\w+`).FindString(body))
	equal(t, "names its script", waitingScript != nil && strings.Contains(body, `href="`+waitingScript.Path+`"`), true)
	equal(t, "includes its script", strings.Contains(body, string(waitingScript.Source)), true)
	script := b.Send("GET", waitingScript.Path)
	equal(t, "script", script.Body, string(waitingScript.Source))
	equal(t, "caching", script.Header.Get("Cache-Control"), "max-age=31536000, immutable")
	equal(t, "cookie", script.Header.Get("Set-Cookie"), "")

	other := b.Send("GET", page.ScriptDir+"/0123456789abcdef")
	want(t, other, 404)
	equal(t, "caching of another release's script", other.Header.Get("Cache-Control"), "private, no-store")
}

func TestTemplateDecidesOnRefresh(t *testing.T) {
	s := newSite(t, 0)
	for source, refreshes := range map[string]int{
		`{{define "logo"}}Logo{{end}}`:                                        2,
		`{{define "script"}}<script src="/static/own.js"></script>{{end}}`:    1,
		`{{define "refresh"}}<meta http-equiv="refresh" content="90">{{end}}`: 1,
	} {
		page := s.gate(func(c *Config) { c.Template = source }).browser().Visit("/")
		equal(t, "refreshes with "+source, strings.Count(page.Body, `http-equiv="refresh"`), refreshes)
	}
}

func TestPageStaysSmall(t *testing.T) {
	b := newSite(t, 0).gate().waiter()
	for _, language := range []string{"en", "de", "es", "fr", "ko", "ja"} {
		if size := len(b.Send("GET", "/", navigate, "Accept-Language: "+language).Body); size > 16<<10 {
			t.Errorf("the page in %s has %d bytes", language, size)
		}
	}
}
