package clientsuite

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// The proxy turns each call of a stream into the single request that it stands for, so every scenario and fault applies to streams too.

const (
	streamPath     = "/v1/stream"
	streamProtocol = "ticketing-stream"
)

// way is how a client's calls travel.
type way int

const (
	withoutStreams way = iota // the client has none
	onStreams
	singly // the proxy refuses streams
)

// name returns the name of a test that is played this way.
func (w way) name(test string) string {
	if w == singly {
		return test + "-singly"
	}
	return test
}

// upgrade returns how the proxy treats a request for a stream.
func (w way) upgrade() fault {
	if w == singly {
		return page(http.StatusUpgradeRequired, "")
	}
	return acceptStream
}

var callNumber = regexp.MustCompile(`^\{"n": ?[1-9]\d{0,14},`)

// routes has the single request of each operation.
var routes = map[string]struct{ method, path string }{
	"create": {http.MethodPut, "/v1/reservations/%s"},
	"wait":   {http.MethodPost, "/v1/reservations/%s/wait"},
	"read":   {http.MethodGet, "/v1/reservations/%s"},
	"renew":  {http.MethodPost, "/v1/reservations/%s/renew"},
	"delete": {http.MethodDelete, "/v1/reservations/%s"},
	"map":    {http.MethodGet, mapsPath + "/%s"},
}

// onUpgrade applies a fault to every later request for a stream. Other rules do not apply to those requests.
func (p *proxy) onUpgrade(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upgrade = f
}

// upgrades returns the requests for a stream so far. The record of a stream ends when that is closed.
func (p *proxy) upgrades() []record {
	p.mu.Lock()
	defer p.mu.Unlock()
	var found []record
	for _, r := range p.openings {
		found = append(found, *r)
	}
	return found
}

// singles returns the requests of a kind that have not come on a stream.
func (p *proxy) singles(k kind) []record {
	return slices.DeleteFunc(p.seen(k), func(r record) bool { return r.streamed })
}

func (p *proxy) serveUpgrade(w http.ResponseWriter, r *http.Request) {
	p.streams.Add(1)
	defer p.streams.Done()
	asks := strings.EqualFold(r.Header.Get("Connection"), "Upgrade") && r.Header.Get("Upgrade") == streamProtocol
	if !asks || r.Method != http.MethodGet || r.Proto != "HTTP/1.1" {
		p.t.Errorf("H27: %s %s with Connection %q and Upgrade %q opens no stream", r.Method, r.Proto, r.Header.Get("Connection"), r.Header.Get("Upgrade"))
	}
	x := &exchange{proxy: p, w: w, request: r, record: describe(r)}
	defer x.end()
	p.mu.Lock()
	p.openings = append(p.openings, x.record)
	treat := p.upgrade
	p.mu.Unlock()
	treat(x)
}

// stream is the proxy's end of a stream.
type stream struct {
	opening *exchange
	conn    net.Conn
	ctx     context.Context // ends with conn
	hangUp  context.CancelFunc
	calls   sync.WaitGroup

	mu   sync.Mutex                    // also for writes
	open map[string]context.CancelFunc // by number
}

// acceptStream serves a stream until it ends.
func acceptStream(x *exchange) {
	conn, input, err := http.NewResponseController(x.w).Hijack()
	if err != nil {
		return
	}
	if input.Reader.Buffered() > 0 {
		x.proxy.t.Error("H27: the client sent a call before the 101")
	}
	s := &stream{opening: x, conn: conn, open: map[string]context.CancelFunc{}}
	s.ctx, s.hangUp = context.WithCancel(x.request.Context())
	defer s.calls.Wait()
	defer s.hangUp()
	context.AfterFunc(s.ctx, func() { conn.Close() })
	x.note(func(r *record) { r.status = http.StatusSwitchingProtocols })
	s.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + streamProtocol + "\r\n\r\n")
	for lines := bufio.NewReader(conn); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		if err := s.start(line); err != nil {
			x.proxy.t.Errorf("H27: the line %q %v", line, err)
			return
		}
	}
}

// start begins or cancels the call of a line.
func (s *stream) start(line []byte) error {
	var fields callFields
	if !callNumber.Match(line) || json.Unmarshal(line, &fields) != nil {
		return fmt.Errorf("is no JSON object that matches %s", callNumber)
	}
	number, op := fields.take("n"), fields.take("op")
	s.mu.Lock()
	defer s.mu.Unlock()
	cancel, isOpen := s.open[number]
	_, isKnown := routes[op]
	switch {
	case op == "cancel" && isOpen:
		cancel()
	case op == "cancel":
	case isOpen:
		return fmt.Errorf("repeats the open number %s", number)
	case !isKnown:
		return fmt.Errorf("has the unknown operation %q", op)
	default:
		ctx, cancel := context.WithCancel(s.ctx)
		s.open[number] = cancel
		request := fields.request(ctx, op)
		request.Header.Set("Authorization", s.opening.request.Header.Get("Authorization"))
		s.calls.Go(func() { // ends with ctx
			defer cancel()
			s.serve(number, request)
		})
	}
	return nil
}

func (s *stream) serve(number string, request *http.Request) {
	defer func() {
		switch cause := recover(); {
		case cause == nil:
		case cause != http.ErrAbortHandler: //nolint:errorlint // a panic's value is not wrapped
			panic(cause)
		case request.Context().Err() == nil: // otherwise the fault stays silent
			s.hangUp()
		}
	}()
	response := httptest.NewRecorder()
	s.opening.proxy.serve(response, request, s)
	line, isWhole := replyLine(number, response)
	if !isWhole {
		s.truncate()
		return
	}
	s.mu.Lock()
	delete(s.open, number)
	s.mu.Unlock()
	s.write(line)
}

func (s *stream) write(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn.Write([]byte(text))
}

func (s *stream) sayBye() { s.write(`{"n":0,"bye":true}` + "\n") }

// truncate sends the start of a line, and ends the stream.
func (s *stream) truncate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn.Write([]byte(`{"n":1,"status":200,"ser`))
	s.conn.Close()
}

// callFields are the fields of a call's line.
type callFields map[string]json.RawMessage

// take removes a field, and returns its value as text. That is empty if the field is absent.
func (f callFields) take(name string) string {
	text := string(f[name])
	json.Unmarshal(f[name], &text) // anything but a string stays as it is
	delete(f, name)
	return text
}

// request returns the single request that a call stands for.
func (f callFields) request(ctx context.Context, op string) *http.Request {
	target := fmt.Sprintf(routes[op].path, url.PathEscape(f.take("id")))
	query := url.Values{}
	for _, name := range []string{"serial", "wait"} {
		if f[name] != nil {
			query.Set(name, f.take(name))
		}
	}
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	header := http.Header{"Content-Type": {"application/json"}}
	if f.take("leave") == "true" {
		header.Set("Ticketing-Leave", "true")
	}
	if f["max_wait"] != nil {
		header.Set("Ticketing-Max-Wait", f.take("max_wait"))
	}
	var body []byte
	if len(f) > 0 {
		body, _ = json.Marshal(f)
	}
	header.Set("Content-Length", strconv.Itoa(len(body)))
	request := httptest.NewRequestWithContext(ctx, routes[op].method, target, bytes.NewReader(body))
	request.Header = header
	return request
}

// replyLine returns the line that stands for a response, unless that is truncated JSON. A proxy's page leaves only its status.
func replyLine(number string, response *httptest.ResponseRecorder) (line string, isWhole bool) {
	header, body := response.Header(), response.Body.Bytes()
	fields := map[string]json.RawMessage{}
	isJSON := strings.Contains(strings.ToLower(header.Get("Content-Type")), "json")
	if err := json.Unmarshal(body, &fields); err != nil && isJSON && len(body) > 0 {
		return "", false
	}
	delete(fields, "status")
	if ended := header.Get("Ticketing-Ended"); ended != "" {
		fields["ended"], _ = json.Marshal(ended)
	}
	if seconds, err := strconv.Atoi(header.Get("Retry-After")); err == nil {
		fields["retry_after_seconds"], _ = json.Marshal(seconds)
	}
	line = fmt.Sprintf(`{"n":%s,"status":%d`, number, response.Code)
	if len(fields) == 0 {
		return line + "}\n", true
	}
	rest, _ := json.Marshal(fields)
	return line + "," + string(rest[1:]) + "\n", true
}
