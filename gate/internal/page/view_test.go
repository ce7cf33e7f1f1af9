package page

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func render(t *testing.T, custom string, content Content) string {
	p, err := NewRenderer("Gig", custom)
	gatetest.Must(t, err)
	var body bytes.Buffer
	_, err = p.Render(&body, "en", content)
	gatetest.Must(t, err)
	return body.String()
}

// fullContent has a value in every field.
func fullContent() Content {
	return Content{
		Place: queue.Place{
			State: queue.StateWaiting, ID: "ref", Ahead: new(4), ETA: new(600), OpensIn: 30, OpensAt: time.Unix(0, 0), Ended: "removed", PollAfter: 7,
		},
		Next: "/next", Self: "/self", Unsent: true, Resume: "/resume", CodeOptional: true, RejectedCode: "<code>", Room: "rock",
	}
}

func TestAViewHasEveryFieldOfItsContent(t *testing.T) {
	v := reflect.ValueOf(*view{}.with(fullContent()))
	for field, want := range reflect.ValueOf(fullContent()).Fields() {
		if want.IsZero() {
			t.Errorf("fullContent lacks a value for %s", field.Name)
		}
		got := v.FieldByName(field.Name)
		if !got.IsValid() || !reflect.DeepEqual(got.Interface(), want.Interface()) {
			t.Errorf("a template does not get Content.%s by its own name", field.Name)
		}
	}
}

func TestCustomTemplatesKeepTheirNames(t *testing.T) {
	for names, want := range map[string]string{
		`{{.Title}} {{.Language}} {{.Text.waiting}} {{.FallbackRefresh}}`:               "Gig en You are in the queue 7",
		`{{.Place.ID}} {{.Next}} {{.Self}} {{.Unsent}} {{.CodeOptional}} {{.Room}}`:     "ref /next /self true true rock",
		`{{.RejectedCode}} {{.Content.Next}} {{.Content.Place.ID}}`:                     "&lt;code&gt; /next ref",
		`{{.Topic}} {{.Position}} {{.Estimate}}, {{.Countdown}}, {{.Opening}}`:          "waiting 5 about 10 min, under 1 min, 1970-01-01 00:00 UTC",
		`{{eq .Cause .Text.ended_removed}} {{with .Place}}{{$.Position}}{{end}}`:        "true 5",
		`{{and .TextJSON .Script.Source .Script.Path (not .EarlyScript)}} {{.Heading}}`: "true You are in the queue",
	} {
		gatetest.Equal(t, names, render(t, names, fullContent()), want)
	}
}

func TestAPageWithoutScriptsWarnsOfTheStartThatItWillMiss(t *testing.T) {
	for opensIn, want := range map[int]bool{60: true, 61: false} {
		body := render(t, "", Content{Place: queue.Place{State: queue.StateCountdown, OpensIn: opensIn, PollAfter: 60}})
		gatetest.Equal(t, "says that a reload does not help", strings.Contains(body, "<noscript><p>Your place appears"), want)
	}
}
