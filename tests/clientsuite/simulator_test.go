package clientsuite

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// script is a simulator's input: one scoped hold, and the server's replies. Times are in seconds.
type script struct {
	Queue    bool    `json:"queue"`
	Idle     float64 `json:"idle"`     // 0: the client's default
	Deadline float64 `json:"deadline"` // 0: none
	Block    float64 `json:"block"`    // how long the block runs
	Linger   float64 `json:"linger"`   // from the return of the hold to the closing of the client
	Replies  replies `json:"replies"`
}

// replies are used in order, and the last of each kind repeats.
type replies map[kind][]reply

type reply struct {
	After      float64 `json:"after"`
	Status     int     `json:"status"`
	RetryAfter string  `json:"retry_after"`
	Body       string  `json:"body"`
}

// event is a request or a step of the hold, as a simulator reports it.
type event struct {
	What kind    `json:"what"`
	At   float64 `json:"at"`
	Wait float64 `json:"wait"` // the parameter of a request
}

// The events that are not requests.
const (
	blockBegan   kind = "held"
	holdReturned kind = "returned"
	clientClosed kind = "closed"
)

// simulate plays the scripts with a client's simulator, and returns the events of each.
func simulate(t *testing.T, c client, build string, scripts []script) [][]event {
	played := make([][]event, len(scripts))
	if c.name == "go" {
		for i, s := range scripts {
			synctest.Test(t, func(t *testing.T) { played[i] = simulateGo(t, s) })
		}
		return played
	}
	var input bytes.Buffer
	for _, s := range scripts {
		must(t, json.NewEncoder(&input).Encode(s))
	}
	cmd := shell("exec "+c.simulate, build)
	cmd.Stdin = &input
	cmd.Stderr = t.Output()
	output, err := cmd.Output()
	must(t, err)
	lines := json.NewDecoder(bytes.NewReader(output))
	for i := range played {
		must(t, lines.Decode(&played[i]))
	}
	return played
}

// simulateGo must run in a synctest bubble, which is why the Go client has no simulator program.
func simulateGo(t *testing.T, s script) []event {
	server := &scriptedServer{began: time.Now(), left: maps.Clone(s.Replies)}
	c, err := reservation.New("127.0.0.1:1", reservation.Options{Transport: server})
	must(t, err)
	ctx := t.Context()
	if s.Deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, seconds(s.Deadline))
		defer cancel()
	}
	block := func(context.Context, *reservation.Reservation) error {
		server.note(blockBegan, 0)
		time.Sleep(seconds(s.Block))
		return nil
	}
	request := reservation.Request{Keys: []string{"a"}, Queue: &s.Queue, Idle: seconds(s.Idle)}
	_ = c.Hold(ctx, request, block) // the scenarios check outcomes
	server.note(holdReturned, 0)
	time.Sleep(seconds(s.Linger))
	c.Close()
	server.note(clientClosed, 0)
	return slices.Clone(server.events)
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// scriptedServer is the Go client's transport in a simulation.
type scriptedServer struct {
	began time.Time

	mu     sync.Mutex
	left   replies
	events []event
}

func (s *scriptedServer) note(what kind, wait float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, event{What: what, At: time.Since(s.began).Seconds(), Wait: wait})
}

func (s *scriptedServer) take(k kind) reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.left[k][0]
	if len(s.left[k]) > 1 {
		s.left[k] = s.left[k][1:]
	}
	return next
}

func (s *scriptedServer) RoundTrip(r *http.Request) (*http.Response, error) {
	k, _ := classify(r)
	wait, _ := strconv.ParseFloat(r.URL.Query().Get("wait"), 64) // 0 if absent
	s.note(k, wait)
	next := s.take(k)
	linger(r.Context(), seconds(next.After))
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	header := http.Header{"Retry-After": {next.RetryAfter}}
	return &http.Response{StatusCode: next.Status, Header: header, Body: io.NopCloser(strings.NewReader(next.Body))}, nil
}
