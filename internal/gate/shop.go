package gate

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	shopDialTimeout = 5 * time.Second
	// flushTimeout bounds how long a client may take to accept the last few kilobytes of a forwarded response.
	flushTimeout = time.Minute
	// shopIdleTimeout is below the keep-alive time of common servers (2 s in gunicorn). A POST that is sent on a connection while the
	// shop closes it fails, and must not be repeated.
	shopIdleTimeout        = time.Second
	maxIdleShopConnections = 1024
	copyBufferBytes        = 32 << 10
)

// shop forwards requests.
type shop struct {
	origin        *url.URL
	open, private *httputil.ReverseProxy
}

// ParseShop parses the origin of a shop. It accepts HOST:PORT for http. Errors do not quote text, which may hold a password.
func ParseShop(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Hostname() == "", u.Scheme != "http" && u.Scheme != "https":
		return nil, errors.New("--shop must be an http or https URL, such as http://127.0.0.1:8345")
	case u.User != nil, u.Path != "" && u.Path != "/", u.RawQuery != "", u.Fragment != "":
		return nil, fmt.Errorf("--shop takes only scheme, host and port, as in %s://%s; --protect limits the room to a path", u.Scheme, u.Host)
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

func newShop(address string, failed func(http.ResponseWriter, *http.Request, error)) (*shop, error) {
	origin, err := ParseShop(address)
	if err != nil {
		return nil, err
	}
	s := &shop{origin: origin}
	s.open = &httputil.ReverseProxy{
		Rewrite:      s.rewrite,
		ErrorHandler: failed,
		ErrorLog:     log.New(io.Discard, "", 0), // it would log each download that a client abandons
		BufferPool:   &bufferPool{},
		Transport: &http.Transport{
			DialContext:         (&net.Dialer{Timeout: shopDialTimeout}).DialContext,
			TLSHandshakeTimeout: shopDialTimeout,
			IdleConnTimeout:     shopIdleTimeout,
			MaxIdleConnsPerHost: maxIdleShopConnections,
			DisableCompression:  true,
		},
	}
	s.private = new(*s.open)
	s.private.ModifyResponse = markPrivate
	return s, nil
}

func (s *shop) forward(w http.ResponseWriter, r *http.Request, body *upload, v verdict) {
	w.Header()["Content-Type"] = nil // otherwise net/http guesses one where the shop sent none
	proxy := s.open
	if v == passPrivate {
		proxy = s.private
	}
	if body != nil {
		r = new(*r) // net/http needs its own body back
		r.Body = body
	}
	proxy.ServeHTTP(w, r)

	// Once the handler returns, net/http flushes the response and discards the rest of the request, without a deadline.
	conn := http.NewResponseController(w)
	_ = conn.SetWriteDeadline(time.Now().Add(flushTimeout))
	if body != nil && !body.complete.Load() {
		_ = conn.SetReadDeadline(time.Now().Add(discardTimeout))
		_ = body.Close()
	}
}

// rewrite leaves Host, path and query as the browser sent them.
func (s *shop) rewrite(p *httputil.ProxyRequest) {
	p.Out.URL.Scheme, p.Out.URL.Host = s.origin.Scheme, s.origin.Host
	p.Out.URL.RawQuery = p.In.URL.RawQuery // ReverseProxy drops parameters that Go cannot parse
	trusted := fromPrivatePeer(p.In)
	if !trusted {
		for name := range p.Out.Header {
			if describesPeer(name) {
				delete(p.Out.Header, name)
			}
		}
	}
	p.SetXForwarded()
	if trusted {
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
			if values, ok := p.In.Header[name]; ok {
				p.Out.Header[name] = values
			}
		}
	}
}

// describesPeer reports whether a shop may trust a header to come from a proxy.
func describesPeer(name string) bool {
	name = cgiName(name)
	return strings.HasPrefix(name, "x-forwarded-") || name == "x-real-ip"
}

// cgiName normalizes a header's name. CGI and WSGI read an underscore as a hyphen.
func cgiName(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }

// markPrivate keeps shared caches from serving a protected page to those who wait. The shop's other directives stay.
func markPrivate(response *http.Response) error {
	header := response.Header
	control := "private"
	for _, line := range header["Cache-Control"] {
		for directive := range strings.SplitSeq(line, ",") {
			directive = strings.TrimSpace(directive)
			name, _, _ := strings.Cut(directive, "=")
			switch strings.ToLower(name) {
			case "", "public", "private", "s-maxage":
			default:
				control += ", " + directive
			}
		}
	}
	header["Cache-Control"] = []string{control}
	for _, override := range []string{"Cdn-Cache-Control", "Cloudflare-Cdn-Cache-Control", "Surrogate-Control", "X-Accel-Expires"} {
		delete(header, override)
	}
	return nil
}

var errUpload = errors.New("malformed or incomplete request body")

// upload tells a client's faults from the shop's.
type upload struct {
	io.ReadCloser
	complete atomic.Bool
}

// newUpload returns nil for a request without a body.
func newUpload(r *http.Request) *upload {
	if r.ContentLength == 0 {
		return nil
	}
	return &upload{ReadCloser: r.Body}
}

// Read implements io.Reader.
func (u *upload) Read(b []byte) (int, error) {
	// The transport reads once more after the last byte. By then net/http may have closed the body to send the shop's response, which
	// an error would cut short.
	if u.complete.Load() {
		return 0, io.EOF
	}
	n, err := u.ReadCloser.Read(b)
	switch {
	case errors.Is(err, io.EOF):
		u.complete.Store(true)
	case err != nil:
		return n, errUpload
	}
	return n, err
}

// shopFailed responds when the shop did not. The page never reloads itself, which could repeat a POST.
func (g *Gate) shopFailed(w http.ResponseWriter, r *http.Request, err error) {
	q := g.newRequest(w, r)
	if errors.Is(err, errUpload) || r.Context().Err() != nil {
		q.writeProblem(http.StatusBadRequest, "invalid", errUpload.Error())
		return
	}
	g.metrics.shopErrors.Inc()
	g.shopFaults.warn(&g.cfg, "the shop does not respond", err)
	switch q.kind() {
	case pageLoad:
		g.pages.write(&q, http.StatusBadGateway, view{Place: place{State: stateShopDown}, Next: r.URL.RequestURI()})
	case formSubmission:
		g.pages.write(&q, http.StatusBadGateway, view{Place: place{State: stateShopDown}, Next: q.referringPage()})
	default:
		q.writeProblem(http.StatusBadGateway, stateShopDown, "the shop does not respond")
	}
}

type bufferPool struct{ pool sync.Pool }

// Get implements httputil.BufferPool.
func (p *bufferPool) Get() []byte {
	if buffer, ok := p.pool.Get().(*[copyBufferBytes]byte); ok {
		return buffer[:]
	}
	return make([]byte, copyBufferBytes)
}

// Put implements httputil.BufferPool.
func (p *bufferPool) Put(buffer []byte) { p.pool.Put((*[copyBufferBytes]byte)(buffer)) }
