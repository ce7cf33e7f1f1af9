package load

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"
)

// HTTP is a Speaker of HTTP/1.1 that keeps one request in flight on each connection. Responses must have a Content-Length.
type HTTP struct {
	// Request returns the n-th request, counted from 0.
	Request func(n int) (method, path, body string)
	Status  int // expected of every response; 503 is retried, and any other status fails the run
	Count   int // of requests in all; 0: unlimited
	// Batch is the number of operations in each request, if it is a batch. Status then applies to each of them.
	Batch int
	// Cookie, if not nil, returns the Cookie header of the n-th request.
	Cookie func(n int) string

	talk           *Talk
	headers        string
	inFlight       [][]byte // by connection
	sent, answered int
}

// Connect opens the connections. The caller closes the Talk, and drives it with either Talk.Run or Advance.
func (h *HTTP) Connect(target Target, conns int) (_ *Talk, err error) {
	h.headers = httpHeaders(target)
	h.inFlight = make([][]byte, conns)
	target.Greet = noGreeting
	h.talk, err = TalkTo(target, conns, h)
	return h.talk, err
}

// Advance sends requests until done returns true, which it calls every few milliseconds with the number of responses so far.
func (h *HTTP) Advance(limit time.Duration, done func(answered int) bool) error {
	if h.sent == 0 {
		h.Begin(h.talk)
	}
	err := h.talk.send()
	for deadline := time.Now().Add(limit); err == nil && !done(h.answered); err = h.talk.talk(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: %d responses to %d requests", ErrStalled, h.answered, h.sent)
		}
	}
	return err
}

// Begin sends the first request on each connection.
func (h *HTTP) Begin(t *Talk) {
	for conn := range h.inFlight {
		h.next(t, conn)
	}
}

func (h *HTTP) next(t *Talk, conn int) {
	if h.Count > 0 && h.sent == h.Count {
		return
	}
	method, path, body := h.Request(h.sent)
	headers := h.headers
	if h.Cookie != nil {
		headers += "Cookie: " + h.Cookie(h.sent) + "\r\n"
	}
	h.sent++
	h.inFlight[conn] = appendRequest(h.inFlight[conn][:0], method, path, headers, body)
	t.Say(conn, h.inFlight[conn])
}

// Heard consumes a complete response and sends the next request.
func (h *HTTP) Heard(t *Talk, conn int, buf []byte) (int, error) {
	status, size, err := httpResponse(buf)
	if size == 0 {
		return 0, err
	}
	if h.Batch > 0 && status == http.StatusOK {
		status = h.statusOfBatch(buf[:size])
	}
	switch status {
	case http.StatusServiceUnavailable:
		t.Say(conn, h.inFlight[conn])
	case h.Status:
		h.answered++
		t.Done(conn, max(1, h.Batch))
		h.next(t, conn)
	default:
		return 0, fmt.Errorf("want status %d, got %.500q", h.Status, buf)
	}
	return size, nil
}

// statusOfBatch returns Status if every operation has it, or else 503 if that explains the rest, or else 0.
func (h *HTTP) statusOfBatch(response []byte) int {
	count := func(status int) int { return bytes.Count(response, fmt.Appendf(nil, `{"status":%d`, status)) }
	switch expected := count(h.Status); {
	case expected == h.Batch:
		return h.Status
	case expected+count(http.StatusServiceUnavailable) == h.Batch:
		return http.StatusServiceUnavailable
	}
	return 0
}

func noGreeting(net.Conn) error { return nil }

func httpHeaders(target Target) string {
	headers := "Host: " + target.Addr + "\r\n"
	if len(target.Token) > 0 {
		headers += "Authorization: Bearer " + string(target.Token) + "\r\n"
	}
	return headers
}

func appendRequest(buf []byte, method, path, headers, body string) []byte {
	return fmt.Appendf(buf, "%s %s HTTP/1.1\r\n%sContent-Length: %d\r\n\r\n%s", method, path, headers, len(body), body)
}

// httpResponse returns the status and the size in bytes of the first response in buf. The size is 0 until the response is complete.
func httpResponse(buf []byte) (status, size int, err error) {
	head, body, complete := bytes.Cut(buf, []byte("\r\n\r\n"))
	if !complete {
		return 0, 0, nil
	}
	status = numberBetween(head, " ", " ")
	length := numberBetween(head, "Content-Length: ", "\r")
	if status == http.StatusNoContent {
		length = 0
	}
	if length < 0 {
		return 0, 0, fmt.Errorf("want a Content-Length, got %.500q", buf)
	}
	if len(body) < length {
		return 0, 0, nil
	}
	return status, len(buf) - len(body) + length, nil
}

// numberBetween returns the number from the first start to the next end or the end of text, or -1.
func numberBetween(text []byte, start, end string) int {
	_, text, _ = bytes.Cut(text, []byte(start))
	text, _, _ = bytes.Cut(text, []byte(end))
	n, err := strconv.Atoi(string(text))
	if err != nil {
		return -1
	}
	return n
}
