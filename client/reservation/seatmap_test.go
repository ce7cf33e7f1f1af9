package reservation

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

func wantStates(t *testing.T, m *SeatMap, want string) {
	t.Helper()
	if got, err := m.States(t.Context()); got != want || err != nil {
		t.Errorf("got %d letters %.20q and %v, want %d letters %.20q", len(got), got, err, len(want), want)
	}
}

func testSeatMap(t *testing.T, node *daemon.Process, streaming *Client) {
	names := []string{"좌석", `a"b`, "free"}
	for i := range 4000 { // escapes make these more than 1 MiB
		names = append(names, fmt.Sprint(i, strings.Repeat("\x01", 60)))
	}
	create(t, streaming, "cart", keys("좌석", names[len(names)-1]))
	create(t, streaming, "waiter", Request{Keys: []string{"좌석", `a"b`}, Queue: new(true)})
	want := "hq" + strings.Repeat("f", len(names)-3) + "h"
	single := connect(t, node.HTTP, Options{Token: node.Token, Transport: newTransport(nil)})
	coalescing := connect(t, node.HTTP, Options{Token: node.Token, Coalesce: true})
	for _, c := range []*Client{streaming, single, coalescing} {
		m := c.SeatMap(names)
		wantStates(t, m, want)
		wantStates(t, m, want)
		m.parts[1].id.Store(new("forgotten"))
		wantStates(t, m, want)
		wantStates(t, c.SeatMap(nil), "")
		is(t, ErrInvalid, failure(c.SeatMap([]string{"a b"}).States(t.Context())))
		is(t, ErrInvalid, failure(c.SeatMap([]string{"\xff"}).States(t.Context())))
	}
}

func TestAForeignPageOrAWrongLengthIsNoMap(t *testing.T) {
	for _, body := range []string{`{}`, `<html>`, `{"states":"ff"}`, `{"id":"a","states":"f"}`, `{"id":"a","states":"fff"}`} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		if got, err := connect(t, server.URL, Options{}).SeatMap([]string{"a", "b"}).States(t.Context()); err == nil {
			t.Errorf("%s gave %q", body, got)
		}
		server.Close()
		if err := (&mapBody{keys: 2}).decodeLine(`{"n":1,"status":200,` + body[1:]); err == nil {
			t.Errorf("%s is accepted on a stream", body)
		}
	}
}

func TestCallersWaitForThePostOfAForgottenMap(t *testing.T) {
	const callers = 20
	var posts atomic.Int64
	var refused sync.WaitGroup
	refused.Add(callers)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == mapsPath+"/old" {
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"code":"unknown_map"}`)
			refused.Done()
			return
		}
		if r.Method == http.MethodPost {
			posts.Add(1)
			refused.Wait()
		}
		_, _ = io.WriteString(w, `{"id":"new","states":"f"}`)
	}))
	defer server.Close()
	m := connect(t, server.URL, Options{Transport: newTransport(nil)}).SeatMap([]string{"a"})
	m.parts[0].id.Store(new("old"))
	var all sync.WaitGroup
	for range callers {
		all.Go(func() { wantStates(t, m, "f") })
	}
	all.Wait()
	if posts.Load() != 1 {
		t.Errorf("the keys were posted %d times", posts.Load())
	}
}

func FuzzPlainMap(f *testing.F) {
	const usual = `"status":200,"id":"9f","states":"fhq"}`
	if !(&mapBody{keys: 3}).readPlain(usual, `"status":200,`, "}") {
		f.Error("the usual reply is not plain")
	}
	f.Add(usual)
	f.Add(`"status":200,"id":"9f","states":"f\n"}`)
	f.Add(`"status":200,"id":"9f","states":"f","x":"q"}`)
	f.Fuzz(func(t *testing.T, fields string) {
		var want mapBody
		if json.Unmarshal([]byte("{"+fields), &want) != nil || strings.ToValidUTF8(fields, "") != fields {
			return
		}
		for want.keys = range len(fields) {
			got := mapBody{keys: want.keys}
			if got.readPlain(fields, `"status":200,`, "}") && got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
	})
}
