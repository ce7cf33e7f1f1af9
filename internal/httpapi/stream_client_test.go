package httpapi

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// testStream is the client of a stream.
type testStream struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
	last int // the highest number that call has used
}

func dialPlain(t *testing.T, address string) net.Conn {
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	must(t, err)
	return conn
}

func openStream(t *testing.T, address, token string) *testStream {
	t.Helper()
	return upgrade(t, dialPlain(t, address), token)
}

func upgrade(t *testing.T, conn net.Conn, token string) *testStream {
	t.Helper()
	t.Cleanup(func() { conn.Close() })
	s := &testStream{t: t, conn: conn}
	s.send("GET /v1/stream HTTP/1.1\r", "Host: localhost\r", "Authorization: Bearer "+token+"\r", "Connection: Upgrade\r", "Upgrade: ticketing-stream\r", "\r")
	return awaitUpgrade(t, conn)
}

// awaitUpgrade reads the response to a request for a stream.
func awaitUpgrade(t *testing.T, conn net.Conn) *testStream {
	t.Helper()
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	s := &testStream{t: t, conn: conn, in: bufio.NewReader(conn)}
	response, err := http.ReadResponse(s.in, nil)
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatal(response.Status)
	}
	return s
}

func (s *testStream) send(lines ...string) {
	s.t.Helper()
	_, err := io.WriteString(s.conn, strings.Join(lines, "\n")+"\n")
	must(s.t, err)
}

func (s *testStream) next() (reply fields) {
	s.t.Helper()
	line, err := s.in.ReadBytes('\n')
	must(s.t, err)
	must(s.t, json.Unmarshal(line, &reply))
	return reply
}

// call sends an operation of a batch, and returns its result.
func (s *testStream) call(operation string) fields {
	s.t.Helper()
	s.last++
	s.send(numbered(s.last, operation))
	for {
		reply := s.next()
		if reply["n"] == float64(s.last) {
			delete(reply, "n")
			return reply
		}
	}
}

func numbered(n int, operation string) string { return fmt.Sprintf(`{"n":%d,%s`, n, operation[1:]) }

func cancellation(n int) string { return numbered(n, `{"op":"cancel"}`) }

// expect reads one line for each wanted "NUMBER STATUS", "NUMBER STATUS STATE" or "bye", in any order.
func (s *testStream) expect(wanted ...string) {
	s.t.Helper()
	got := map[string]bool{}
	for range wanted {
		reply := s.next()
		got[fmt.Sprint(reply["n"], reply["status"])] = true
		got[fmt.Sprint(reply["n"], reply["status"], " ", reply["state"])] = true
		got["bye"] = got["bye"] || reply["bye"] == true
	}
	for _, want := range wanted {
		if !got[want] {
			s.t.Fatalf("got %v, want %q", got, want)
		}
	}
}

func (s *testStream) expectEnd() {
	s.t.Helper()
	rest, err := io.ReadAll(s.in)
	if len(rest) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		s.t.Fatalf("got %q and %v, want the end of the stream", rest, err)
	}
}
