package admin

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// overPipe returns a connection to new pages, which is plain, secure or a member's. Its pipe has no
// buffer, so a client that does not read blocks the server at once.
func overPipe(t *testing.T, way string) net.Conn {
	p, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	pipes := newVisits()
	p.ln.Close()
	p.ln.Listener = pipes
	ca := authority.New()
	cfg := Config{Token: []byte(adminToken), Log: slog.New(slog.DiscardHandler)}
	if strings.Contains(way, "TLS") {
		cfg.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair("node")}, SessionTicketsDisabled: true}
	}
	p.Serve(&pageSource{}, cfg)

	near, far := net.Pipe()
	t.Cleanup(func() {
		near.Close()
		p.Stop(t.Context())
	})
	near.SetDeadline(time.Now().Add(time.Hour))
	if way == "member" {
		p.Visit(far)
		return near
	}
	pipes.take(far)
	if way == "TLS" {
		return tls.Client(near, &tls.Config{RootCAs: ca.Roots(), ServerName: "127.0.0.1"})
	}
	return near
}

func TestASilentClientIsDroppedInEveryState(t *testing.T) {
	const request = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n"
	const release = "POST /keys/k/release HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + adminToken + "\r\nContent-Length: 9\r\n\r\n"
	everyWay := []string{"plain", "TLS", "member"}
	for state, c := range map[string]struct {
		ways  []string
		sent  string
		limit time.Duration
	}{
		"before a request":   {append(everyWay, "before TLS"), "", readTime},
		"within a handshake": {[]string{"before TLS"}, "\x16\x03\x01\x02\x00", readTime},
		"within a header":    {everyWay, request, readTime},
		"within a body":      {everyWay, release + "{", readTime},
		"between requests":   {everyWay, request + "\r\n", idleTime},
	} {
		for _, way := range c.ways {
			synctest.Test(t, func(t *testing.T) {
				conn, began := overPipe(t, way), time.Now()
				if c.sent != "" {
					io.WriteString(conn, c.sent)
				}
				io.Copy(io.Discard, conn)
				if took := time.Since(began); took < c.limit || took > c.limit+time.Second {
					t.Errorf("%s, %s: closed after %v, want %v", way, state, took, c.limit)
				}
			})
		}
	}
}

func TestAClientThatDoesNotReadIsDropped(t *testing.T) {
	for _, way := range []string{"plain", "member"} {
		for _, path := range []string{"/status", "/keys", "/watch", "/live"} {
			synctest.Test(t, func(t *testing.T) {
				conn := overPipe(t, way)
				io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "+adminToken+"\r\n\r\n")
				time.Sleep(writeTime + time.Second)
				if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
					t.Errorf("%s, %s: read %d bytes, %v", way, path, n, err)
				}
			})
		}
	}
}

func TestAnEndlessHeaderIsRejected(t *testing.T) {
	for _, way := range []string{"plain", "member"} {
		synctest.Test(t, func(t *testing.T) {
			conn := overPipe(t, way)
			go io.WriteString(conn, "GET /healthz HTTP/1.1\r\nX: "+strings.Repeat("x", 2*maxHeaderBytes)) // ends with the pipe
			response, _ := io.ReadAll(conn)
			if !strings.HasPrefix(string(response), "HTTP/1.1 431") {
				t.Errorf("%s: got %q", way, response)
			}
			time.Sleep(time.Second) // the server lingers before it closes
		})
	}
}
