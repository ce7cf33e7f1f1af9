package httpapi

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// script is what a caller sends on one connection.
type script struct {
	secured bool
	pieces  []string
	pauses  []time.Duration // before each piece
	leaves  bool            // it closes its side at the end
}

func bare(line string, headers ...string) string {
	return line + " HTTP/1.1\r\nHost: localhost\r\n" + strings.Join(append(headers, ""), "\r\n") + "\r\n"
}

func withBody(line, body string, headers ...string) string {
	return bare(line, append(headers, fmt.Sprint("Content-Length: ", len(body)))...) + body
}

const (
	putA    = "PUT /v1/reservations/a"
	getA    = "GET /v1/reservations/a"
	someKey = `{"keys":["k"]}`
)

// ordinaryRequests are served directly, and keep their connection open.
var ordinaryRequests = []string{
	withBody(putA, someKey),
	withBody(putA+"?wait=1", `{"semaphore":"s"}`, "Connection: Keep-Alive"),
	withBody(putA, someKey+strings.Repeat(" ", 2*smallBodyBytes)),
	withBody(putA, `{"keys":[]}`),
	withBody("PATCH /v1/reservations/a", someKey),
	withBody("POST /v1/reservations/a/wait?wait=1", ""),
	withBody("POST /v1/reservations/a/renew", "") + "\r\n",
	withBody("POST /v1/keys/lookup", `{"keys":["k"]}`),
	withBody("POST /v1/batch", "["+strings.Repeat(`{"op":"x"},`, 99)+`{"op":"delete","id":"a"}]`),
	bare(getA, "Accept: text/html", "Accept: */*"),
	bare(getA, "Cookie: "+strings.Repeat("x", maxHeaderBytes/2)),
	bare(getA, strings.Repeat("a:b\r\n", http.DefaultMaxHeaderValueCount)+"a:b"),
	bare(getA, "Origin: https://elsewhere.example"),
	bare("DELETE /v1/reservations/a?serial=7"),
	bare("GET /v1/semaphores/s"),
	bare("GET /v1/openapi.json"),
	bare("GET /readyz"),
	bare("TRACE //nowhere/../"),
	"GET /readyz HTTP/1.1\nHost: localhost\n\n",
}

// otherRequests are complete too, but each is left to http.Server or ends its connection.
var otherRequests = []string{
	bare(getA, "Connection: close"),
	bare(getA, "Connection: keep-alive", "Connection: close"),
	bare(getA, "Connection: x close"),
	bare(getA, "Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c"),
	bare(getA, "Host: again"),
	bare(getA, "Bad Name: x"),
	bare(getA, "Name: \x00"),
	bare(getA, "Cookie: "+strings.Repeat("x", maxHeaderBytes+1000)),
	bare(getA, "Cookie: "+strings.Repeat("x", 3*maxHeaderBytes)),
	bare("HEAD /v1/reservations/a"),
	bare("OPTIONS *"),
	bare("CONNECT localhost:1"),
	bare("GET http://localhost/readyz"),
	bare(putA, "Transfer-Encoding: chunked") + "5\r\n" + someKey[:5] + "\r\n9\r\n" + someKey[5:] + "\r\n0\r\n\r\n",
	bare(putA, "Transfer-Encoding: chunked", "Content-Length: 3") + "e\r\n" + someKey + "\r\n0\r\nTrailer: x\r\n\r\n",
	bare(putA, "Transfer-Encoding: chunked") + "zz\r\n",
	bare(putA, "Transfer-Encoding: gzip"),
	bare(putA, "Content-Length: 1", "Content-Length: 2"),
	bare(putA, "Content-Length: -1"),
	withBody(putA, someKey, "Expect: 100-continue"),
	withBody(putA, someKey, "Expect: more"),
	withBody(putA, someKey, "Origin: https://elsewhere.example"),
	withBody(putA, strings.Repeat(" ", maxBodyBytes+1)),
	withBody("GET /readyz", "unread"),
	"GET /readyz HTTP/1.0\r\n\r\n",
	"GET /readyz HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
	"GET /readyz HTTP/1.1\r\n\r\n",
	"GET /readyz HTTP/1.1\r\nHost: a b\r\n\r\n",
	"GET /readyz HTTP/2.0\r\nHost: localhost\r\n\r\n",
	"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
	"\r\n\r\n\r\n",
}

var lastRequest = bare("GET /readyz", "Connection: close")

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// someRequests returns a few whole requests, of which most are ordinary.
func someRequests(random *rand.Rand) (text string) {
	for range 1 + random.IntN(5) {
		if random.IntN(4) == 0 {
			text += pick(random, otherRequests)
		} else {
			text += pick(random, ordinaryRequests)
		}
	}
	return text
}

// damage replaces or cuts a few bytes of text, or all that follow.
func damage(random *rand.Rand, text string) string {
	inserts := []string{"", " ", "\t", "\r", "\n", "\r\n", "\x00", "\xff", ":", "/", "%", "0", "?", "\r\nContent-Length: 14"}
	at := random.IntN(min(len(text), 300))
	if random.IntN(3) == 0 {
		return text[:at]
	}
	return text[:at] + pick(random, inserts) + text[at+random.IntN(2):]
}

// newScript splits text at random. No sum of its pauses equals a time limit, so no race decides.
func newScript(random *rand.Rand, text string) script {
	s := script{secured: random.IntN(3) == 0, leaves: random.IntN(2) == 0}
	pauses := []time.Duration{0, 0, 0, 0, 0, 0, 0, 0, 7 * time.Millisecond, 3001 * time.Millisecond, 100_003 * time.Millisecond}
	for text != "" {
		n := min(len(text), 1+random.IntN(pick(random, []int{4, 100, len(text), 2 * len(text)})))
		if random.IntN(2) == 0 { // callers often write a request, or its header, at once
			n = strings.Index(text+"\r\n\r\n", "\r\n\r\n") + len("\r\n\r\n")
			n = min(n, len(text))
		}
		s.pieces = append(s.pieces, text[:n])
		s.pauses = append(s.pauses, pick(random, pauses))
		text = text[n:]
	}
	return s
}
