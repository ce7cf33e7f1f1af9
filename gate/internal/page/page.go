// Package page renders the waiting page and the form for a code, from the templates, texts and
// scripts in its directory, and from the operator's own template.
package page

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"maps"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

const (
	defaultLanguage = "en"
	// maxLanguageRanges bounds the work on one Accept-Language header.
	maxLanguageRanges = 32
	// contentPolicy applies to the built-in page. A custom one may load a logo or a font.
	contentPolicy = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline' 'self'; connect-src 'self'; img-src data:"
)

var (
	//go:embed page.html
	pageSource string
	//go:embed code.html
	codeSource string
)

// Content is what differs from one request to the next.
type Content struct {
	Place  queue.Place
	Next   string // the page of the shop to continue with
	Self   string // this page without its fragment, with which a refresh would only scroll
	Unsent bool   // a form was refused
	Resume string // in the state done: the waiting page that leads to the thank-you URL

	CodeOptional bool   // the form for a code is shown in a room that anyone may join
	RejectedCode string // what the buyer has entered, so that a typo can be corrected

	Room string // its name, if the gate has several
}

// Renderer renders the pages of one room. It is safe for concurrent use.
type Renderer struct {
	template    *template.Template
	custom      bool
	earlyScript *Script         // as in view
	ownRefresh  bool            // the custom template decides how a page without scripts reloads
	languages   map[string]view // each with its title and texts
}

// NewRenderer takes the source of a template that replaces the page or redefines its blocks, or "".
func NewRenderer(title, custom string) (*Renderer, error) {
	texts, err := loadTexts(custom)
	if err != nil {
		return nil, err
	}
	p := &Renderer{custom: custom != "", languages: map[string]view{}}
	for language, text := range texts {
		p.languages[language] = newView(title, language, text)
	}

	p.template = template.Must(template.New("page").Parse(pageSource))
	template.Must(p.template.Parse(codeSource))
	if strings.Contains(strings.ToLower(custom), "<script") {
		p.earlyScript = linkScript
	}
	refresh := p.template.Lookup("refresh").Tree
	var rendered bytes.Buffer
	_, err = p.template.Parse(custom)
	p.ownRefresh = p.template.Lookup("refresh").Tree != refresh
	if err == nil { // html/template finds most mistakes only when it runs
		place := queue.Place{State: queue.StateWaiting, ID: ticket.Visitor{}.Reference(), Ahead: new(1), ETA: new(1), PollAfter: 1}
		sample := p.languages[defaultLanguage].with(Content{Place: place})
		err = p.template.Execute(&rendered, sample)
		err = cmp.Or(err, p.template.ExecuteTemplate(io.Discard, queue.StateCode, sample))
	}
	if err != nil {
		return nil, fmt.Errorf("--template: %w", err)
	}
	if len(bytes.TrimSpace(rendered.Bytes())) == 0 {
		return nil, errors.New("--template renders an empty page: any text outside {{define}}, even an HTML comment, replaces the built-in one")
	}
	return p, nil
}

// language returns the supported language that an Accept-Language header prefers.
func (p *Renderer) language(header string) string {
	best, bestWeight := defaultLanguage, 0.0
	for _, item := range strings.SplitN(header, ",", maxLanguageRanges) {
		tag, parameter, _ := strings.Cut(item, ";")
		language, _, _ := strings.Cut(strings.ToLower(strings.TrimSpace(tag)), "-")
		weight := 1.0
		if number, ok := strings.CutPrefix(strings.TrimSpace(parameter), "q="); ok {
			weight, _ = strconv.ParseFloat(number, 64) // 0 if malformed
		}
		if _, supported := p.languages[language]; supported && weight > bestWeight {
			best, bestWeight = language, weight
		}
	}
	return best
}

// Texts returns the texts in the language that an Accept-Language header prefers, for gate.js.
func (p *Renderer) Texts(acceptLanguage string) map[string]string {
	v := p.languages[p.language(acceptLanguage)]
	texts := maps.Clone(v.Text)
	texts["title"], texts["language"] = v.Title, v.Language
	return texts
}

// Page has the headers of a rendered page.
type Page struct {
	Language string
	Policy   string // for Content-Security-Policy; empty with a custom template
}

// Render writes a page to body, in the language that an Accept-Language header prefers. Only a custom template can fail.
func (p *Renderer) Render(body *bytes.Buffer, acceptLanguage string, content Content) (Page, error) {
	v := p.languages[p.language(acceptLanguage)].with(content)
	layout := p.template
	if v.Place.State == queue.StateCode {
		layout = layout.Lookup(queue.StateCode)
		v.Script, v.ScriptText, v.EarlyScript = formScript, v.formText, p.earlyScript
	} else if !p.ownRefresh {
		v.FallbackRefresh = v.Place.PollAfter
	}
	if err := layout.Execute(body, v); err != nil {
		return Page{}, fmt.Errorf("--template: %w", err)
	}
	page := Page{Language: v.Language}
	if !p.custom {
		page.Policy = contentPolicy
	}
	return page, nil
}
