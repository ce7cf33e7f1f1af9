package page

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestEveryTextIsTranslated(t *testing.T) {
	p, err := NewRenderer("", "")
	gatetest.Must(t, err)
	gatetest.Equal(t, "languages", len(p.languages), 6)
	for language, v := range p.languages {
		for name, text := range v.Text {
			gatetest.Equal(t, language+" lacks "+name, text == "", language == "en" && name == "translated")
		}
		for _, state := range []string{
			queue.StateWaiting, queue.StateCountdown, queue.StatePaused, queue.StateClosed, queue.StateOutage, queue.StateFull,
			queue.StateLost, queue.StateAdmitted, queue.StateCookies, queue.StateDone, queue.StateShopDown,
		} {
			gatetest.Equal(t, language+" describes "+state, v.Text[state] != "" && v.Text[state+"_advice"] != "", true)
		}
	}
}

func textsTemplate(content string) string { return `{{define "texts"}}` + content + `{{end}}` }

func TestMistakesInOwnTexts(t *testing.T) {
	for content, says := range map[string]string{
		`{"wating": {"en": "Wait"}}`:        `no text "wating"`,
		`{"waiting": {"pt-BR": "Aguarde"}}`: "without a region",
		`{"admitted": {"en": ""}}`:          "admitted must not be empty",
		`{"minutes": {"en": "minutes"}}`:    "needs a #",
	} {
		_, err := NewRenderer("", textsTemplate(content))
		gatetest.Equal(t, fmt.Sprint(err, " says ", says), strings.Contains(fmt.Sprint(err), says), true)
	}
}

func FuzzOwnTexts(f *testing.F) {
	f.Add(`{"waiting": {"en": "<b>", "it": "Attendi"}, "translated": {"de": ""}}`)
	f.Add(`{"waiting": null}`)
	f.Fuzz(func(t *testing.T, content string) {
		texts, _ := loadTexts(textsTemplate(content)) // none after an error
		for language, text := range texts {
			gatetest.Equal(t, language+" is complete", len(text) == len(texts[defaultLanguage]) && text[queue.StateAdmitted] != "", true)
		}
	})
}
