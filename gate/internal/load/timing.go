package load

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// ErrUpload is the error with which a request's body says that its sender is at fault.
var ErrUpload = errors.New("malformed or incomplete request body")

// timedTransport measures a visit's request, from the end of its body to the response's headers. A shop may stream a page while it
// renders it, so the waits for a page's body count too.
type timedTransport struct {
	next  http.RoundTripper
	meter *meter
	visit uint64
}

// RoundTrip implements http.RoundTripper.
func (t timedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	hasBody := r.Body != nil && r.Body != http.NoBody
	request := t.meter.begin(t.visit, hasBody)
	if hasBody {
		r = new(*r)
		r.Body = timedUpload{ReadCloser: r.Body, request: request}
	}
	response, err := t.next.RoundTrip(r)
	switch {
	case err != nil:
		t.meter.finish(request, blame(r.Context(), err))
	case response.StatusCode >= http.StatusInternalServerError, response.StatusCode == http.StatusTooManyRequests:
		t.meter.finish(request, failed)
	case hasPageBody(response):
		request.pause()
		request.page = timedPage{source: response.Body, ctx: r.Context(), request: request}
		response.Body = &request.page
	default:
		t.meter.finish(request, responded)
	}
	return response, err
}

// blame returns the outcome of a request with that context, which has ended with err.
func blame(ctx context.Context, err error) outcome {
	if ctx.Err() != nil || errors.Is(err, ErrUpload) {
		return abandoned
	}
	return failed
}

func hasPageBody(response *http.Response) bool {
	mediaType, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
	hasBody := response.Body != http.NoBody && response.StatusCode != http.StatusSwitchingProtocols
	return hasBody && strings.EqualFold(strings.TrimSpace(mediaType), "text/html")
}

// timing is the stopwatch of one request. It runs while the gate waits for the shop, and not while it waits for the buyer.
type timing struct {
	meter *meter
	visit uint64
	page  timedPage // saves an allocation

	mu        sync.Mutex
	uploading bool          // neither the request's body has ended, nor the response begun
	since     time.Time     // zero while the stopwatch is paused
	before    time.Duration // until the latest pause
}

// sent notes the end of the request's body.
func (t *timing) sent() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.uploading {
		t.uploading = false
		t.since = t.meter.now()
	}
}

func (t *timing) pause() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.before = t.ageLocked(t.meter.now())
	t.uploading = false
	t.since = time.Time{}
}

func (t *timing) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since = t.meter.now()
}

func (t *timing) age(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ageLocked(now)
}

func (t *timing) ageLocked(now time.Time) time.Duration {
	if t.since.IsZero() {
		return t.before
	}
	return t.before + max(now.Sub(t.since), 0)
}

// timedUpload is the body of a timed request.
type timedUpload struct {
	io.ReadCloser
	request *timing
}

// Read implements io.Reader.
func (u timedUpload) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	if errors.Is(err, io.EOF) {
		u.request.sent()
	}
	return n, err
}

// timedPage is the body of a page. One goroutine reads and closes it.
type timedPage struct {
	source   io.ReadCloser
	ctx      context.Context // of the request
	request  *timing
	finished bool
}

// Read implements io.Reader.
func (p *timedPage) Read(b []byte) (int, error) {
	p.request.resume()
	n, err := p.source.Read(b)
	switch {
	case err == nil:
		p.request.pause()
	case errors.Is(err, io.EOF):
		p.finish(responded)
	default:
		p.finish(blame(p.ctx, err))
	}
	return n, err
}

// Close implements io.Closer.
func (p *timedPage) Close() error {
	p.finish(abandoned)
	return p.source.Close()
}

func (p *timedPage) finish(how outcome) {
	if !p.finished {
		p.finished = true
		p.request.meter.finish(p.request, how)
	}
}
