package gatetest

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"
)

const (
	maxRedirects   = 10
	requestTimeout = time.Minute
)

// transport keeps no connection. With http.DefaultTransport, any httptest.Server that closes can break a request of a parallel test.
var transport = &http.Transport{DisableKeepAlives: true}

// Browser sends the requests of a browser that keeps cookies. Any failure of a request ends the test.
type Browser struct {
	T      testing.TB
	URL    string // of the gate or its front proxy; change it to move the browser to another gate
	Cookie string // as in a Cookie header
}

// Response is a response with its body.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// Place is the JSON of a poll, which the waiting page also embeds.
type Place struct {
	State, ID, Reason, Ended string
	Ahead                    *int
	OpensIn                  int `json:"opens_in_seconds"`
	PollAfter                int `json:"poll_after_seconds"`
	Long                     bool
}

var embeddedPlace = regexp.MustCompile(`id="place">(.*?)</script>`)

// Place returns the place in a poll's response or in a waiting page. It is zero for any other response.
func (r Response) Place() (p Place) {
	text := r.Body
	if m := embeddedPlace.FindStringSubmatch(text); m != nil {
		text = m[1]
	}
	_ = json.Unmarshal([]byte(text), &p) // leaves it zero
	return p
}

// Send sends one request with headers of the form "Name: value", and follows no redirect. A POST has no body.
func (b *Browser) Send(method, uri string, headers ...string) Response {
	b.T.Helper()
	r, err := http.NewRequest(method, b.URL+uri, http.NoBody)
	if err != nil {
		b.T.Fatal(err)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	if b.Cookie != "" {
		r.Header.Add("Cookie", b.Cookie)
	}
	client := http.Client{
		Transport: transport, Timeout: requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(r)
	if err != nil {
		b.T.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		b.T.Fatal(err)
	}
	for _, cookie := range response.Cookies() {
		b.keep(cookie)
	}
	return Response{response.StatusCode, response.Header, string(body)}
}

func (b *Browser) keep(cookie *http.Cookie) {
	var pairs []string
	for pair := range strings.SplitSeq(b.Cookie, "; ") {
		if pair != "" && !strings.HasPrefix(pair, cookie.Name+"=") {
			pairs = append(pairs, pair)
		}
	}
	b.Cookie = strings.Join(append(pairs, cookie.Name+"="+cookie.Value), "; ")
}

// Navigate sends a navigation, and follows its redirects with GET.
func (b *Browser) Navigate(method, uri string, headers ...string) Response {
	b.T.Helper()
	headers = append(headers, "Sec-Fetch-Mode: navigate")
	for range maxRedirects {
		response := b.Send(method, uri, headers...)
		if response.Status/100 != 3 {
			return response
		}
		method, uri = http.MethodGet, response.Header.Get("Location")
	}
	b.T.Fatalf("too many redirects, last to %s", uri)
	return Response{}
}

// Visit loads a page.
func (b *Browser) Visit(uri string) Response {
	b.T.Helper()
	return b.Navigate(http.MethodGet, uri)
}

// Poll polls as the waiting page does.
func (b *Browser) Poll() Place {
	b.T.Helper()
	return b.Send(http.MethodPost, "/.gate/poll").Place()
}
