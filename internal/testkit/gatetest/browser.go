package gatetest

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/visitor"
)

const requestTimeout = time.Minute

// transport keeps no connection. With http.DefaultTransport, any httptest.Server that closes can break a request of a parallel test.
var transport = &http.Transport{DisableKeepAlives: true}

// Browser is a visitor.Browser for tests. Any failure of a request ends the test.
type Browser struct {
	T      testing.TB
	URL    string // of the gate or its front proxy; change it to move the browser to another gate
	Cookie string // as in a Cookie header

	Transport *http.Transport // nil for one that keeps no connection
}

// Response is a response with its body.
type Response = visitor.Response

// Place is the JSON of a poll, which the waiting page also embeds.
type Place = visitor.Place

// Send sends one request with headers of the form "Name: value", and follows no redirect. A POST has no body.
func (b *Browser) Send(method, uri string, headers ...string) Response {
	b.T.Helper()
	return b.do((*visitor.Browser).Send, method, uri, "", headers)
}

// Navigate sends a navigation, and follows its redirects with GET.
func (b *Browser) Navigate(method, uri string, headers ...string) Response {
	b.T.Helper()
	return b.do((*visitor.Browser).Navigate, method, uri, "", headers)
}

// Post is Send with a body.
func (b *Browser) Post(uri, body string, headers ...string) Response {
	b.T.Helper()
	return b.do((*visitor.Browser).Send, http.MethodPost, uri, body, headers)
}

// SendCode posts a code to the gate, and follows no redirect.
func (b *Browser) SendCode(code string, headers ...string) Response {
	b.T.Helper()
	headers = append([]string{"Content-Type: application/x-www-form-urlencoded"}, headers...)
	return b.do((*visitor.Browser).Send, http.MethodPost, "/.gate/code", url.Values{"code": {code}}.Encode(), headers)
}

func (b *Browser) do(send func(*visitor.Browser, *http.Request) (Response, error), method, uri, body string, headers []string) Response {
	b.T.Helper()
	r, err := http.NewRequest(method, b.URL+uri, strings.NewReader(body))
	if err != nil {
		b.T.Fatal(err)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	sent := b.Cookie
	browser := visitor.Browser{Client: &http.Client{Transport: cmp.Or(b.Transport, transport), Timeout: requestTimeout}, Cookie: sent}
	response, err := send(&browser, r)
	if err != nil {
		b.T.Fatal(err)
	}
	if browser.Cookie != sent { // concurrent requests that get no cookie write nothing
		b.Cookie = browser.Cookie
	}
	return response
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
