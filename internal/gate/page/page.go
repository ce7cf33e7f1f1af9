// Package page renders the waiting page and the form for a code, from the templates, texts and
// scripts in its directory, and from the operator's own template.
//
// Operators' templates use the fields and methods of view, so none of those can be renamed.
package page

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"maps"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/internal/gate/queue"
	"github.com/ticketing-go/ticketing/internal/gate/ticket"
)

const (
	defaultLanguage = "en"
	// maxLanguageRanges bounds the work on one Accept-Language header.
	maxLanguageRanges = 32
	// BufferBytes fits the built-in page in every language.
	BufferBytes = 16 << 10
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

	CodeOptional bool   // the form for a code is shown in a room that anyone may join
	RejectedCode string // what the buyer has entered, so that a typo can be corrected

	Room string // its name, if the gate has several
}

// view is the data of the page's template.
type view struct {
	Content

	Title    string
	Language string
	Text     map[string]string
	TextJSON template.JS // Text, encoded once

	Script          *Script
	EarlyScript     *Script // runs before the scripts of a custom template; nil if that has none
	FallbackRefresh int     // seconds until a reload if Script cannot run; 0 for none
}

// Topic returns the name of the heading in Text. Usually that is the state. The page's script has the same rule.
func (v view) Topic() string {
	if v.Place.SharedAddress {
		return "shared_address"
	}
	return v.Place.State
}

// Position returns the buyer's position, counted from 1, or "" if it is unknown.
func (v view) Position() string {
	if v.Place.Ahead == nil {
		return ""
	}
	return strconv.Itoa(*v.Place.Ahead + 1)
}

// Estimate returns the expected wait in words, or "" if it is unknown. The page's script has the same rule.
func (v view) Estimate() string {
	if v.Place.ETA == nil || v.Place.State != queue.StateWaiting {
		return ""
	}
	return v.duration(*v.Place.ETA)
}

// Countdown returns the time until the opening in words, or "". The page's script replaces it with a clock.
func (v view) Countdown() string {
	if v.Place.OpensIn == 0 {
		return ""
	}
	return v.duration(v.Place.OpensIn)
}

// OutlastsCountdown reports whether the sale opens before a page without scripts reloads.
func (v view) OutlastsCountdown() bool {
	return v.Place.State == queue.StateCountdown && v.Place.OpensIn <= v.Place.PollAfter
}

// Opening returns the time of the opening in UTC, or "". The page's script replaces it with the browser's local time.
func (v view) Opening() string {
	if v.Place.OpensAt.IsZero() {
		return ""
	}
	return v.Place.OpensAt.UTC().Format("2006-01-02 15:04 UTC")
}

func (v view) duration(seconds int) string {
	minutes := (seconds + 30) / 60
	switch {
	case seconds < 60:
		return v.Text["soon"]
	case minutes < 120:
		return strings.Replace(v.Text["minutes"], "#", strconv.Itoa(minutes), 1)
	}
	return strings.Replace(v.Text["hours"], "#", strconv.Itoa((minutes+30)/60), 1)
}

// Cause says why the previous place or visit is gone, or returns "".
func (v view) Cause() string {
	if v.Place.Ended == "" {
		return ""
	}
	return cmp.Or(v.Text["ended_"+string(v.Place.Ended)], v.Text["ended_unknown"])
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
		encoded, _ := json.Marshal(text) // cannot fail, and escapes <
		p.languages[language] = view{Title: cmp.Or(title, text["title"]), Language: language, Text: text, TextJSON: template.JS(encoded), Script: waitingScript}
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
		sample := p.languages[defaultLanguage]
		sample.Place = queue.Place{State: queue.StateWaiting, ID: ticket.Visitor{}.Reference(), Ahead: new(1), ETA: new(1), PollAfter: 1}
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

// Page is a rendered page.
type Page struct {
	Body     []byte
	Language string
	Policy   string // for Content-Security-Policy; empty with a custom template
}

// Render uses the language that an Accept-Language header prefers. Only a custom template can fail.
func (p *Renderer) Render(acceptLanguage string, content Content) (Page, error) {
	v := p.languages[p.language(acceptLanguage)]
	v.Content = content
	layout := p.template
	if v.Place.State == queue.StateCode {
		layout = layout.Lookup(queue.StateCode)
		v.Script, v.EarlyScript = formScript, p.earlyScript
	} else if !p.ownRefresh {
		v.FallbackRefresh = v.Place.PollAfter
	}
	body := bytes.NewBuffer(make([]byte, 0, BufferBytes))
	if err := layout.Execute(body, v); err != nil {
		return Page{}, fmt.Errorf("--template: %w", err)
	}
	page := Page{Body: body.Bytes(), Language: v.Language}
	if !p.custom {
		page.Policy = contentPolicy
	}
	return page, nil
}
