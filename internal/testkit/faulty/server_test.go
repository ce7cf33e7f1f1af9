package faulty

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lni/goutils/leaktest"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const acquire = "A\x05\x1e\x00\x00\x00\x00\x00\x00\x00\x4dseat-12\n"

// play serves a script to one connection that logs in, sends what is given, and reads to the end.
func play(t *testing.T, script, send string) (got string, seen []Event) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := Serve(l, "secret", func(e Event) { seen = append(seen, e) })
	defer func() {
		s.Close()
		for i := range seen {
			seen[i].Millis = 0
		}
	}()
	for line := range strings.Lines(script) {
		if err := s.Do(line); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	c, err := net.Dial("tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(realtime.Hang))
	challenge := make([]byte, len("sha256 AAAAAAAA\n"))
	if _, err := io.ReadFull(c, challenge); err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256([]byte("secret" + string(challenge[7:15])))
	io.WriteString(c, base64.RawURLEncoding.EncodeToString(sum[:])+"\n"+send)
	all, _ := io.ReadAll(c) // an RST ends it too
	return string(all), seen
}

func TestScript(t *testing.T) {
	defer leaktest.AfterTest(t)()
	const grant = "A\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x4dseat-12\n"
	for _, c := range []struct{ script, send, want string }{
		{"on acquire seat-12: delay 1ms; granted token=7; cut", acquire, grant},
		{"on acquire: granted token=7 first=9; cut", acquire, grant[:9]},
		{"on acquire: granted token=7 each=1ms; cut", acquire, grant},
		{"on acquire: granted token=7; granted token=7; reset", acquire, grant + grant},
		{"on acquire other: cut\non acquire x2: busy\non acquire: timeout; cut", acquire + acquire + acquire,
			"B\x00\x00\x00\x00\x00\x00\x00\x4dseat-12\nB\x00\x00\x00\x00\x00\x00\x00\x4dseat-12\nT\x00\x00\x00\x00\x00\x00\x00\x4dseat-12\n"},
		{`on acquire: raw "Z:;#\x00"; moved 10.0.0.1:5225; notice a:1; error no_leader; keepalive; cut # done`, acquire,
			"Z:;#\x00M10.0.0.1:5225\nLa:1\nEno_leader\n\n"},
		{"on acquire@5: cut", acquire, ""},
		{"on release: not-held; cut", "R\x00\x00\x00\x00\x00\x00\x00\x0ak\n", "N\x00\x00\x00\x00\x00\x00\x00\x0ak\n"},
		{"", "X\x00\x00\x00\x00\x00\x00\x00\x0a\x05k\n", "Ebad_op\n"},
		{"places on\non extend: extended; cut", "X\x00\x00\x00\x00\x00\x00\x00\x0a\x05k\n", "X\x00\x00\x00\x00\x00\x00\x00\x0ak\n"},
		{"places on\non join: queued place=3 ahead=2; granted token=7 age=5; cut",
			"J\x05\x1e\x00\x02\x00\x00\x00\x00\x00\x00\x00\x4d\x00\x00\x00\x00\x00\x00\x00\x00k\n",
			"Q\x00\x00\x00\x00\x00\x00\x00\x4d\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x02k\n" +
				"G\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x4d\x00\x05k\n"},
		{"", "Q", ""},
	} {
		if got, _ := play(t, c.script, c.send); got != c.want {
			t.Errorf("%s: %q, want %q", c.script, got, c.want)
		}
	}
}

func TestEvents(t *testing.T) {
	_, seen := play(t, "on acquire: cut", "\n"+acquire)
	want := []Event{
		{Event: "listening", Text: seen[0].Text}, {Event: "connect", Conn: 1}, {Event: "login", Conn: 1, Text: "right"},
		{Event: "keepalive", Conn: 1}, {Event: "acquire", Conn: 1, Wait: 5, Lease: 30, Owner: 77, Key: "seat-12"},
		{Event: "closed", Conn: 1},
	}
	a, _ := json.Marshal(seen)
	b, _ := json.Marshal(want)
	if string(a) != string(b) {
		t.Errorf("saw %s\nwant %s", a, b)
	}
}

func TestLinesThatAreNone(t *testing.T) {
	s := &Server{}
	for _, line := range []string{
		"do it", "on", "on acquire busy", "on dinner: busy", "on acquire: eat", "on acquire: delay", "on acquire: delay soon",
		"on acquire@x: cut", "on acquire a b: cut", "on acquire: granted token=-1", "on acquire: granted size=1",
		`on acquire: raw "open`, "places maybe", "answer busy", "on acquire conn=a: cut",
	} {
		if err := s.Do(line); err == nil {
			t.Errorf("%s: no error", line)
		}
	}
	if err := s.Do("  # nothing"); err != nil {
		t.Error(err)
	}
}
