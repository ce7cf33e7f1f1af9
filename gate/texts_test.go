package gate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

func textsTemplate(content string) string { return `{{define "texts"}}` + content + `{{end}}` }

func TestTheManualsTextsRewordAndAddALanguage(t *testing.T) {
	page, err := markdown.Read(referencePage)
	must(t, err)
	var source string
	for _, block := range page.Blocks {
		if strings.Contains(block.Code, `{{define "texts"}}`) {
			source = block.Code
		}
	}
	b := newSite(t, 0).gate(func(c *Config) { c.Template = source }).waiter()
	want(t, b.Visit("/"), 429, "You are in line")
	want(t, b.Send("GET", "/", navigate, "Accept-Language: it-CH"), 429, `<html lang="it">`, "Sei in coda", "Your position")
	want(t, b.Send("GET", textsRoute, "Accept-Language: it"), 200, "Sei in coda")
	for language, hasNote := range map[string]bool{"de": false, "fr": true} {
		body := b.Send("GET", "/", navigate, "Accept-Language: "+language).Body
		equal(t, "the note in "+language, strings.Contains(body, "<p>Maschinell") || strings.Contains(body, "<p>Traduction"), hasNote)
	}
}

func TestOwnTextsStayText(t *testing.T) {
	const markup = `</script><img src=x>&amp;`
	source := textsTemplate(fmt.Sprintf(`{"waiting": {"en": %q}, "title": {"en": %[1]q}, "progress": {"en": "\" onfocus=\"x"}}`, markup))
	page := newSite(t, 0).gate(func(c *Config) { c.Template = source }).browser().Visit("/")
	want(t, page, 429, `<h1 id="heading">&lt;/script&gt;&lt;img src=x&gt;&amp;amp;</h1>`, `aria-label="&#34; onfocus=&#34;x"`)
	equal(t, "has the markup", strings.Contains(page.Body, "<img src=x"), false)
}

func TestABlockOfTextsInAnotherFormOnlyWarns(t *testing.T) {
	for _, content := range []string{"", "<p>Welcome</p>", `{"waiting": "Wait"}`, `{"waiting": {"en": "{{.Room}}"}}`} {
		t.Run(content, func(t *testing.T) {
			s := newSite(t, 0)
			g := s.gate(func(c *Config) { c.Template = textsTemplate(content) })
			want(t, g.browser().Visit("/"), 429, "You are in the queue")
			s.awaitLog("the block texts of --template is ignored")
		})
	}
}

func TestATemplateKeepsItsOwnUseOfTheNameTexts(t *testing.T) {
	source := textsTemplate("<p>Welcome</p>") + `{{define "logo"}}{{template "texts" .}}{{end}}`
	want(t, newSite(t, 0).gate(func(c *Config) { c.Template = source }).browser().Visit("/"), 429, "<p>Welcome</p>")
}
