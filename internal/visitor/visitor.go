// Package visitor is a simulated browser at a gate, for tests, drills and benchmarks. It keeps cookies and follows redirects.
package visitor

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const (
	maxRedirects = 10
	maxCookies   = 16
	maxBodyBytes = 4 << 20

	ownRoutes = "/.gate/"
)

// ErrBadRedirect means that a redirect has no valid target, leads to another host, or is one too many.
var ErrBadRedirect = errors.New("bad redirect")

// Browser sends its cookies to every address, so that it can move between the gates of a room. It is not safe for concurrent use.
type Browser struct {
	Client *http.Client // its CheckRedirect is ignored
	Cookie string       // as in a Cookie header
}

// Send adds the cookies to a request, and stores those of the response. It follows no redirect.
func (b *Browser) Send(r *http.Request) (Response, error) {
	if b.Cookie != "" {
		r.Header.Add("Cookie", b.Cookie)
	}
	client := *b.Client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := client.Do(r)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = response.Body.Close() }()
	for _, cookie := range response.Cookies() {
		b.keep(cookie)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBodyBytes))
	return Response{Status: response.StatusCode, Header: response.Header, Body: string(body)}, err
}

func (b *Browser) keep(cookie *http.Cookie) {
	prefix := cookie.Name + "="
	pairs := slices.DeleteFunc(strings.Split(b.Cookie, "; "), func(pair string) bool {
		return pair == "" || strings.HasPrefix(pair, prefix)
	})
	if cookie.MaxAge >= 0 && len(pairs) < maxCookies {
		pairs = append(pairs, prefix+cookie.Value)
	}
	b.Cookie = strings.Join(pairs, "; ")
}

// Navigate sends a request as a page load, and follows its redirects with GET.
func (b *Browser) Navigate(r *http.Request) (Response, error) {
	return b.follow(r, func(Response, *url.URL, *url.URL) bool { return false })
}

// Join is like Navigate, but takes a place without loading a page from the shop: it follows only the gate's redirects, and not the
// one that admits. A response that is not FromGate means that the page is unprotected, or that the browser was inside already.
func (b *Browser) Join(r *http.Request) (last Response, admitted bool, err error) {
	last, err = b.follow(r, func(redirect Response, from, to *url.URL) bool {
		viaOwnRoute := strings.HasPrefix(from.Path, ownRoutes) || strings.HasPrefix(to.Path, ownRoutes)
		admitted = redirect.FromGate() && !viaOwnRoute && to.Host == from.Host
		return admitted || !redirect.FromGate()
	})
	return last, admitted, err
}

// follow returns the first response that is no redirect, or at which to stop.
func (b *Browser) follow(r *http.Request, stop func(redirect Response, from, to *url.URL) bool) (Response, error) {
	header := r.Header.Clone()
	if header.Get("Sec-Fetch-Mode") == "" {
		header.Set("Sec-Fetch-Mode", "navigate")
	}
	for range maxRedirects {
		r.Header = header.Clone()
		response, err := b.Send(r)
		if err != nil || response.Status/100 != 3 {
			return response, err
		}
		location := response.Header.Get("Location")
		next, err := r.URL.Parse(location)
		if err != nil || location == "" {
			return response, fmt.Errorf("%w: to %.200q", ErrBadRedirect, location)
		}
		if stop(response, r.URL, next) {
			return response, nil
		}
		if next.Host != r.URL.Host {
			return response, fmt.Errorf("%w: to %.200q", ErrBadRedirect, location)
		}
		r, err = http.NewRequestWithContext(r.Context(), http.MethodGet, next.String(), http.NoBody)
		if err != nil {
			return response, err
		}
	}
	return Response{}, fmt.Errorf("%w: more than %d in a row", ErrBadRedirect, maxRedirects)
}
