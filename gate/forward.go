package gate

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/load"
	"github.com/ticketing-go/ticketing/gate/internal/page"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

const (
	copyBufferBytes = 16 << 10
	// awaitedBodyBytes exceeds what Caddy and Traefik buffer of a response, and drop in silence if the rest breaks.
	awaitedBodyBytes = 8 << 10
)

var (
	copyBuffers bufferPool
	// silence replaces ReverseProxy's log, which would have each download that a client abandons.
	silence = log.New(io.Discard, "", 0)
)

// exchange is a request that is being forwarded. The shop may act on it, so no response of the gate may now invite a repeat or blame
// the sender, and the connection may not close without a response, on which browsers repeat a POST.
type exchange struct {
	*request
	verdict verdict
	cancel  context.CancelFunc
	stopCut func() bool // nil until cutAtStop
}

func (q *request) forward(v verdict) {
	conn := http.NewResponseController(q.w)
	if errors.Is(conn.SetWriteDeadline(time.Time{}), net.ErrClosed) {
		return // the connection was evicted as idle while its header arrived, so the client will retry
	}
	ctx, cancel := context.WithCancel(context.WithValue(q.r.Context(), attemptsKey{}, new(int)))
	defer cancel()
	r := q.r.WithContext(ctx)
	body := q.body()
	if body != nil {
		body.readAhead(1)
		if body.failed.Load() {
			q.reject(http.StatusBadRequest, load.ErrUpload.Error())
			return
		}
		r.Body = io.NopCloser(body) // a failing transport would close it, and drainBody could not read the rest
	}

	x := &exchange{request: q, verdict: v, cancel: cancel}
	if q.isSafe() && q.kind() != pageLoad {
		x.cutAtStop()
	}
	aborted := true
	defer func() {
		if x.stopCut != nil {
			x.stopCut()
		}
		if body != nil && !body.complete.Load() {
			body.discard()
			_ = body.Close()
		}
		if aborted { // ReverseProxy has panicked on a broken response, whose start net/http would drop
			_ = conn.Flush()
		}
	}()
	proxy := httputil.ReverseProxy{
		Rewrite: x.rewrite, ModifyResponse: x.receive, ErrorHandler: x.fail,
		Transport: x.transport(), BufferPool: &copyBuffers, ErrorLog: silence,
	}
	proxy.ServeHTTP(finalOnly{q.w}, r)
	aborted = false
}

// finalOnly drops the shop's interim responses, such as 103 Early Hints. nginx 1.22 takes one for the final response, and waits
// for the connection to close. ReverseProxy writes a 101 to the hijacked connection, and net/http sends its own 100 to a client
// that expects one, so neither passes here.
type finalOnly struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (w finalOnly) WriteHeader(status int) {
	if status >= http.StatusOK {
		w.ResponseWriter.WriteHeader(status)
	}
}

// Unwrap lets http.ResponseController flush and hijack the connection.
func (w finalOnly) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// transport returns the transport for a request to the shop, which times it if it is an admitted buyer's. Assets are served quickly
// even by an overloaded shop, and would hide its state.
func (x *exchange) transport() http.RoundTripper {
	plain := x.entrance.shop.transport
	if x.verdict != passAdmitted || x.isAsset() {
		return plain
	}
	return x.room.load.Transport(plain, x.visitor.ID)
}

// cutAtStop ends the exchange soon after the gate begins to stop.
func (x *exchange) cutAtStop() {
	if x.stopCut == nil {
		x.stopCut = context.AfterFunc(x.entrance.draining, func() { time.AfterFunc(streamGrace, x.cancel) })
	}
}

// rewrite leaves path and query as the client sent them.
func (x *exchange) rewrite(p *httputil.ProxyRequest) {
	shop, header := x.entrance.shop, p.Out.Header
	p.Out.URL.Scheme, p.Out.URL.Host = shop.scheme, shop.authority
	p.Out.URL.RawQuery = p.In.URL.RawQuery // ReverseProxy drops parameters that Go cannot parse
	if shop.host != "" {
		p.Out.Host = shop.host
	}
	delete(header, ticketHeader)
	delete(header, originHeader)
	x.entrance.proxies.describeClient(p)
	entry := x.entry(x.verdict)
	setEntry(p.Out, entry)
	x.setSignature(header, entry)
	x.countReturn(header)
	if shop.local {
		p.Out = x.addressLocally(p.Out)
	}

	// The transport resends a POST without a body if it finds one of these keys. Header names ignore case, but its lookup does not.
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} {
		if values, ok := header[name]; ok {
			delete(header, name)
			header[strings.ToLower(name)] = values
		}
	}
}

// receive adapts the shop's response.
func (x *exchange) receive(response *http.Response) error {
	if x.redirectsToItself(response) {
		return errRedirectLoop
	}
	header := response.Header
	x.endAtThanks(response)
	x.endVisits(header) // the shop has acted, even if its body then breaks
	if x.lacksWayBack(response) {
		return errNoWayBack
	}
	streams := isStream(response)
	if streams {
		if err := x.countAsStream(); err != nil {
			return err
		}
		discourageBuffering(response)
	}
	x.announceClose(response)
	if x.isSafe() || streams {
		x.cutAtStop()
	} else if err := awaitBody(response); err != nil {
		return err
	}
	if streams && x.verdict == passAdmitted {
		stop := context.AfterFunc(x.removal(), x.cancel)
		context.AfterFunc(response.Request.Context(), func() { stop() })
	}
	x.w.Header()["Content-Type"] = nil // otherwise net/http guesses one where the shop sent none
	delete(header, stateHeader)
	if response.StatusCode/100 == 3 {
		x.noteRedirect(header.Get("Location"))
		x.leaveRedirectToScript(response)
	}
	if x.verdict != passOpen {
		x.markPrivate(response)
		x.addTicket(header)
	}
	return nil
}

// removal returns a context that ends when an operator removes the admitted client, or revokes its staff code.
func (q *request) removal() context.Context {
	if q.staff {
		return q.room.queue.Revocation(q.visitor)
	}
	return q.room.queue.Removal(q.visitor)
}

// awaitBody fails if a response breaks early, while the gate can still tell the buyer what has happened. One of unknown length may
// report progress, and proxies flush each part of it, so its first byte is enough.
func awaitBody(response *http.Response) error {
	if response.ContentLength == 0 {
		return nil
	}
	size := int(max(1, min(response.ContentLength, awaitedBodyBytes)))
	body := bufio.NewReaderSize(response.Body, size)
	_, err := body.Peek(size)
	response.Body = struct {
		io.Reader
		io.Closer
	}{body, response.Body}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (x *exchange) noteRedirect(location string) {
	target, err := url.Parse(location)
	if location == "" || err != nil {
		return
	}
	target = x.url.ResolveReference(target)
	if x.verdict == passGuest && !x.isSafe() {
		x.room.guests.expectResult(x.request, target.RequestURI(), x.entrance.cfg.Now())
	}
	if x.verdict == passAdmitted || x.mode == Observe {
		x.warnOfSibling(strings.ToLower(target.Hostname()))
	}
}

// fail responds when the shop did not. The page never reloads itself, which could repeat a POST.
func (x *exchange) fail(_ http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, errTooManyStreams) {
		x.overloaded()
		return
	}
	if errors.Is(err, errRedirectLoop) {
		x.reportLoop(err)
		return
	}
	if errors.Is(err, errNoWayBack) {
		x.redirect(http.StatusFound, x.entrance.area.HomePage())
		return
	}
	if !errors.Is(err, load.ErrUpload) && r.Context().Err() == nil {
		x.entrance.metrics.shopErrors.Inc()
		x.entrance.faults.Warn("the shop does not respond", "error", x.entrance.shop.explain(err))
	}
	switch x.kind() {
	case pageLoad:
		x.writePage(http.StatusBadGateway, page.Content{Place: queue.Place{State: queue.StateShopDown}, Next: x.url.RequestURI()})
	case formSubmission:
		x.writePage(http.StatusBadGateway, page.Content{Place: queue.Place{State: queue.StateShopDown}, Next: x.referringPage()})
	default:
		x.allowReading()
		x.writeProblem(http.StatusBadGateway, queue.StateShopDown, "the shop does not respond, but may have acted on the request")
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
