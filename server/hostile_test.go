package server

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// heap is what is in use after a collection.
func heap() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// forge asks for a release as somebody who may not: none of it may succeed.
func forge(t *testing.T, s *Server, body string) {
	t.Helper()
	client := http.Client{Timeout: clusterLimit}
	defer client.CloseIdleConnections()
	for _, a := range []struct{ host, token, body string }{
		{"localhost", "", body}, {"localhost", "wrong", body}, {"evil.example", "wrong", body}, {"localhost", adminToken, strings.Repeat("x", 1<<20)},
	} {
		req, err := http.NewRequest("POST", "http://"+s.admin.Addr()+"/keys/stuck/release", strings.NewReader(a.body))
		if err != nil {
			t.Fatal(err)
		}
		req.Host = a.host
		req.Header.Set("Authorization", "Bearer "+a.token)
		resp, err := client.Do(req)
		if err != nil { // a connection that is cut in the middle of a body is an answer too
			continue
		}
		if resp.StatusCode == http.StatusOK {
			t.Fatalf("with Host %s and token %q: %s", a.host, a.token, resp.Status)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
	}
}

// The admin side under attack: no token, wrong ones, a foreign Host, huge bodies, and 10,000 readers of streams who take nothing.
// Nothing changes, memory stays bounded, clients are served, and the operator still gets in.
func TestAdminUnderAttack(t *testing.T) {
	cfg, _, err := settings.Load(nil, []string{"BIND=127.0.0.1:0", "ADMIN_BIND=127.0.0.1:0", "ADMIN_TOKEN=" + adminToken, "EVENT_LOOPS=1"})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Start(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	c := talkTo(t, s, codec.ClientV1, s.settings.Bind)
	c.send(c.wire.AppendAcquire(nil, 1, 1, 250, []byte("stuck")))
	token := c.want(codec.Granted, 1)
	id := uint64(2)
	served := func() { // a client notices nothing
		t.Helper()
		c.acquire(id, "k")
		c.send(c.wire.AppendRelease(nil, 0, c.want(codec.Granted, id), []byte("k")))
		c.want(codec.Released, 0)
		id++
	}
	before := heap()
	body := fmt.Sprintf(`{"token":%d,"why":"x"}`, token)
	for range 200 {
		forge(t, s, body)
		served()
	}
	var slow []net.Conn // the last of them; the server has closed most others
	readers := 10000
	if testing.Short() {
		readers = 1500
	}
	for i := range readers {
		conn, err := net.Dial("tcp", s.admin.Addr())
		if err != nil {
			t.Fatalf("reader %d: %v", i, err)
		}
		fmt.Fprint(conn, "GET /watch HTTP/1.1\r\nHost: localhost\r\n\r\n")
		if slow = append(slow, conn); len(slow) > 500 {
			slow[0].Close()
			slow = slow[1:]
		}
		if i%100 == 0 {
			served()
		}
	}
	if grown := heap() - before; grown > 64<<20 {
		t.Errorf("the attack costs %d MiB", grown>>20)
	}
	var k struct{ Token uint64 }
	if status := adminOf(t, s, "GET", "/keys/stuck", &k); status != http.StatusOK || k.Token != token {
		t.Errorf("the operator gets %d and token %d, want token %d", status, k.Token, token)
	}
	for _, conn := range slow {
		conn.Close()
	}
	await(t, "the operator to be let in after wrong tokens from this address", func() bool {
		tick := time.NewTimer(200 * time.Millisecond)
		defer tick.Stop()
		<-tick.C
		return adminOf(t, s, "POST", "/keys/stuck/release", nil, body) == http.StatusOK
	})
}
