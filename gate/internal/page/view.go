package page

import (
	"cmp"
	"encoding/json"
	"html/template"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

// longWaitSeconds is the wait from which it is told in days, as in script/clock.js.
const longWaitSeconds = 72 * 3600

// view is the data of the page's template. Operators' templates use its fields, so none can be renamed.
//
// It repeats the fields of Content, because a template is slow to find those of an embedded struct.
// TestAViewHasEveryFieldOfItsContent keeps the two alike.
type view struct {
	// The same for all buyers of one language:
	Title    string
	Language string
	Text     map[string]string
	TextJSON template.JS // Text, encoded once

	Script          *Script
	ScriptText      template.JS // the part of TextJSON that Script uses
	formText        template.JS // ScriptText of the form for codes
	EarlyScript     *Script     // runs before the scripts of a custom template; nil if that has none
	FallbackRefresh int         // seconds until a reload if Script cannot run; 0 for none

	// Content, and each of its fields:
	Content      Content
	Place        queue.Place
	Next, Self   string
	Unsent       bool
	Resume       string
	CodeOptional bool
	RejectedCode string
	Room         string

	// Each of these is "" if it is unknown or does not apply. The page's script has the same rules.
	Topic     string // the name of the heading in Text; usually the state
	Heading   string
	Advice    string
	Action    string // the label of the link to Next
	Position  string // counted from 1
	Estimate  string // the expected wait in words
	Countdown string // the time until the opening in words, which the script replaces with a clock
	Opening   string // its time in UTC, which the script replaces with the browser's local time
	Cause     string // why the previous place or visit is gone

	OutlastsCountdown bool // the sale opens before a page without scripts reloads
}

// newView returns what the pages of one language share.
func newView(title, language string, text map[string]string) view {
	forScript := maps.Clone(text)
	maps.DeleteFunc(forScript, func(name, _ string) bool { return isUnusedByScript(name) })
	forForm := map[string]string{}
	for _, name := range []string{"code", "code_advice", "closed", "closed_advice"} {
		forForm[name] = text[name]
	}
	return view{
		Title: cmp.Or(title, text["title"]), Language: language, Text: text, TextJSON: encodeText(text),
		Script: waitingScript, ScriptText: encodeText(forScript), formText: encodeText(forForm),
	}
}

// isUnusedByScript reports a text that the waiting page never changes, or that belongs to another page or to the dialog.
func isUnusedByScript(name string) bool {
	for _, prefix := range []string{"code_", "notice_", queue.StateDone, queue.StateShopDown} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return slices.Contains([]string{
		"title", "translated", "unsent", "unsent_advice", "pending", "opens", "opening", "estimate", "progress", "reference",
	}, name)
}

func encodeText(text map[string]string) template.JS {
	encoded, _ := json.Marshal(text) // cannot fail, and escapes <
	return template.JS(encoded)
}

// with returns a copy of v for one request.
func (v view) with(c Content) *view {
	v.Content = c
	v.Place = c.Place
	v.Next, v.Self = c.Next, c.Self
	v.Unsent = c.Unsent
	v.Resume = c.Resume
	v.CodeOptional = c.CodeOptional
	v.RejectedCode = c.RejectedCode
	v.Room = c.Room
	v.chooseWords(c.Place)
	v.formatFigures(c.Place)
	return &v
}

func (v *view) chooseWords(p queue.Place) {
	v.Topic = p.State
	if p.SharedAddress {
		v.Topic = "shared_address"
	}
	v.Heading = v.Text[v.Topic]
	v.Advice = v.Text[v.Topic+"_advice"]
	if v.Unsent && v.Topic == queue.StateWaiting {
		v.Advice = v.Text["unsent_advice"]
	}
	v.Action = v.Text[p.State+"_action"]
	if p.Ended != "" {
		v.Cause = cmp.Or(v.Text["ended_"+string(p.Ended)], v.Text["ended_unknown"])
	}
	v.OutlastsCountdown = p.State == queue.StateCountdown && p.OpensIn <= p.PollAfter
}

func (v *view) formatFigures(p queue.Place) {
	if p.Ahead != nil {
		v.Position = strconv.Itoa(*p.Ahead + 1)
	}
	if p.ETA != nil && p.State == queue.StateWaiting {
		v.Estimate = v.duration(*p.ETA)
	}
	if p.OpensIn != 0 {
		v.Countdown = v.duration(p.OpensIn)
	}
	if !p.OpensAt.IsZero() {
		v.Opening = p.OpensAt.UTC().Format("2006-01-02 15:04 UTC")
	}
}

func (v *view) duration(seconds int) string {
	minutes := (seconds + 30) / 60
	hours := (minutes + 30) / 60
	switch {
	case seconds < 60:
		return v.Text["soon"]
	case minutes < 120:
		return strings.Replace(v.Text["minutes"], "#", strconv.Itoa(minutes), 1)
	case seconds < longWaitSeconds:
		return strings.Replace(v.Text["hours"], "#", strconv.Itoa(hours), 1)
	}
	return strings.Replace(v.Text["days"], "#", strconv.Itoa((hours+12)/24), 1)
}
