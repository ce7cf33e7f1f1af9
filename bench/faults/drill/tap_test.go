package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// cannedServer answers with its body, or fails if that is empty.
type cannedServer struct {
	status int
	body   string
}

func (s cannedServer) RoundTrip(*http.Request) (*http.Response, error) {
	if s.body == "" {
		return nil, errors.New("connection reset")
	}
	return &http.Response{StatusCode: s.status, Body: io.NopCloser(strings.NewReader(s.body))}, nil
}

func TestTapRecordsEachOperation(t *testing.T) {
	const batch = `[{"op":"create","id":"a","semaphore":"door"},{"op":"delete","id":"b","serial":"4"}]`
	for name, c := range map[string]struct {
		path, body string
		server     cannedServer
		want       []string
		strays     int
	}{
		"single": {"/v1/reservations/a/wait?serial=7", "", cannedServer{404, `{"code":"not_found","ended":"idle"}`}, []string{"wait a 7: ended idle 0"}, 0},
		"batch": {
			batchPath, batch, cannedServer{200, `[{"status":202,"state":"waiting","serial":"9"},{"status":204,"ended":"released"}]`},
			[]string{"put a 0: waiting  9", "delete b 4: ended released 0"}, 0,
		},
		"lost batch":     {batchPath, batch, cannedServer{}, []string{"put a 0: unreported  0", "delete b 4: unreported  0"}, 0},
		"missing result": {batchPath, batch, cannedServer{200, `[{"status":204}]`}, []string{"put a 0: unreported  0", "delete b 4: unreported  0"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			rec := history.NewRecorder(0)
			client := &http.Client{Transport: &tap{next: c.server, rec: rec, purchases: map[string]*purchase{}}}
			resp, err := client.Post("http://127.0.0.1"+c.path, "application/json", strings.NewReader(c.body))
			if err == nil {
				passedOn, _ := readResponse(resp)
				if string(passedOn.body) != c.server.body {
					t.Errorf("the client read %q", passedOn.body)
				}
			}
			got := recorded(rec)
			if strays := rec.History().Strays; !slices.Equal(got, c.want) || len(strays) != c.strays {
				t.Errorf("got %q and strays %q, want %q and %d", got, strays, c.want, c.strays)
			}
		})
	}
}

func recorded(rec *history.Recorder) (requests []string) {
	for _, q := range rec.History().Requests {
		requests = append(requests, fmt.Sprintf("%s %s %d: %s %s %d", q.Verb, q.Cart.ID, q.Target, q.State, q.Cause, q.Serial))
	}
	return requests
}

// cannedStream discards the calls.
type cannedStream struct{ io.ReadCloser }

func (cannedStream) Write(p []byte) (int, error) { return len(p), nil }

func TestTapRecordsEachCallOfAStream(t *testing.T) {
	const calls = `{"n":1,"op":"create","id":"a","semaphore":"door"}
{"n":2,"op":"delete","id":"b","serial":"4"}
{"n":3,"op":"wait","id":"c","serial":"5","wait":1}
{"n":3,"op":"cancel"}
`
	const replies = `{"n":2,"status":204,"ended":"released"}
{"n":0,"bye":true}
{"n":1,"status":202,"state":"waiting","serial":"9"}
{"n":1,"status":202,"state":"waiting","serial":"9"}
{"n":3,"status":2`
	rec := history.NewRecorder(0)
	stream := (&tap{rec: rec, purchases: map[string]*purchase{}}).watch(cannedStream{io.NopCloser(iotest.OneByteReader(strings.NewReader(replies)))})
	io.Copy(stream, iotest.OneByteReader(strings.NewReader(calls)))
	if passedOn, _ := io.ReadAll(stream); string(passedOn) != replies {
		t.Errorf("the client read %q", passedOn)
	}
	stream.Close()
	got := recorded(rec)
	slices.Sort(got)
	want := []string{"delete b 4: ended released 0", "put a 0: waiting  9", "wait c 5: unreported  0"}
	if strays := rec.History().Strays; !slices.Equal(got, want) || len(strays) != 1 {
		t.Errorf("got %q and strays %q, want %q and the repeated reply", got, strays, want)
	}
}
