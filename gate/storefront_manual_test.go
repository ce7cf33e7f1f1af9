package gate

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// TestManualsExchangeForApps sends the printed requests, and expects the printed responses. A placeholder stands for the value that the
// gate first sends in its place.
func TestManualsExchangeForApps(t *testing.T) {
	manual, err := os.ReadFile("../docs/STOREFRONTS.md")
	must(t, err)
	blocks := regexp.MustCompile("(?s)```http\n(.*?)```").FindAllStringSubmatch(string(manual), -1)
	equal(t, "printed messages", len(blocks), 8)

	s := newSite(t, 1)
	s.shopURL = serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(http.StatusCreated)
		_, _ = w.Write(body)
	}))
	g := s.gate()
	want(t, g.browser().Visit("/"), http.StatusCreated)
	g.waiter()

	values := placeholders{}
	for i := 0; i < len(blocks); i += 2 {
		r := printedRequest(t, values.fill(blocks[i][1]), g.url)
		if r.URL.RawQuery == "wait" {
			s.server.SetSemaphore("door", 3)
		}
		response, err := http.DefaultClient.Do(r)
		must(t, err)
		values.wantPrinted(t, response, blocks[i+1][1])
		response.Body.Close()
	}
}

type placeholders map[string]string

func (p placeholders) fill(text string) string {
	for name, value := range p {
		text = strings.ReplaceAll(text, name, value)
	}
	return text
}

func (p placeholders) learn(name, value string) {
	if name != "" && value != "" && p[name] == "" {
		p[name] = value
	}
}

func splitMessage(text string) (head *bufio.Reader, body string) {
	lines, body, _ := strings.Cut(text, "\n\n")
	return bufio.NewReader(strings.NewReader(lines + "\n\n")), body
}

func printedRequest(t *testing.T, text, gate string) *http.Request {
	head, body := splitMessage(text)
	r, err := http.ReadRequest(head)
	must(t, err)
	r.URL, err = url.Parse(gate + r.RequestURI)
	must(t, err)
	r.RequestURI = ""
	if body != "" {
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
	}
	return r
}

func (p placeholders) wantPrinted(t *testing.T, got *http.Response, text string) {
	head, body := splitMessage(text)
	printed, err := http.ReadResponse(head, nil)
	must(t, err)
	defer printed.Body.Close()
	equal(t, "status", got.Status, printed.Status)
	p.learn(printed.Header.Get(ticketHeader), got.Header.Get(ticketHeader))
	equal(t, "has a ticket", got.Header.Get(ticketHeader) != "", printed.Header.Get(ticketHeader) != "")
	for name := range printed.Header {
		equal(t, name, got.Header.Get(name), p.fill(printed.Header.Get(name)))
	}

	var gotJSON, printedJSON map[string]any
	must(t, json.NewDecoder(got.Body).Decode(&gotJSON))
	reference, _ := gotJSON["id"].(string)
	p.learn("7K3M-9QXA-B2CD", reference)
	must(t, json.Unmarshal([]byte(p.fill(body)), &printedJSON))
	if !reflect.DeepEqual(gotJSON, printedJSON) {
		t.Errorf("got %v, but the manual prints %v", gotJSON, printedJSON)
	}
}
