package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

const streamPath = "/v1/stream"

// relay returns a URL that leads through the tap to a member, until ctx ends. A client with the tap as its transport would open no stream.
func (t *tap) relay(ctx context.Context, member string) (string, error) {
	listener, err := net.Listen("tcp", daemon.Loopback(0))
	if err != nil {
		return "", err
	}
	server := &http.Server{
		BaseContext: func(net.Listener) context.Context { return ctx }, // its end also closes the streams
		Handler: &httputil.ReverseProxy{
			Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: member}) },
			Transport: t, ErrorLog: log.New(io.Discard, "", 0),
		},
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }() // ends with ctx
	return "http://" + listener.Addr().String(), nil
}

// upgrade opens a stream on a connection of its own, because a member serves no later request of that connection directly.
func (t *tap) upgrade(req *http.Request) (*http.Response, error) {
	t.upgrades.Add(1)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if conn, ok := resp.Body.(io.ReadWriteCloser); ok {
		resp.Body = t.watch(conn)
	}
	return resp, nil
}

// tappedStream is a connection to a member that records each call as a request of its own. A canceled call counts until its reply.
type tappedStream struct {
	io.ReadWriteCloser
	tap            *tap
	calls, replies []byte // the start of a line

	mu   sync.Mutex
	open map[uint64]history.Request // by number; nil after Close
}

func (t *tap) watch(conn io.ReadWriteCloser) *tappedStream {
	t.streams.Add(1)
	return &tappedStream{ReadWriteCloser: conn, tap: t, open: map[uint64]history.Request{}}
}

// Write notes the calls before the member can see them.
func (s *tappedStream) Write(p []byte) (int, error) {
	s.calls = eachLine(append(s.calls, p...), s.begin)
	return s.ReadWriteCloser.Write(p)
}

// Read records the replies before the client can see them.
func (s *tappedStream) Read(p []byte) (int, error) {
	n, err := s.ReadWriteCloser.Read(p)
	s.replies = eachLine(append(s.replies, p[:n]...), s.finish)
	return n, err
}

// Close records the open calls as unanswered.
func (s *tappedStream) Close() error {
	err := s.ReadWriteCloser.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		return err
	}
	for _, q := range s.open {
		q.Return = s.tap.rec.Now()
		s.tap.record(q)
	}
	s.open = nil
	s.tap.streams.Add(-1)
	return err
}

func (s *tappedStream) begin(line []byte) {
	var call struct {
		N uint64
		operation
	}
	if err := json.Unmarshal(line, &call); err != nil {
		s.tap.rec.Stray(fmt.Sprintf("the drill cannot read its own call %s: %v", line, err))
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if call.Op != "cancel" && s.open != nil {
		s.open[call.N] = s.tap.request(call.operation, history.Window{From: s.tap.rec.Now()})
	}
}

func (s *tappedStream) finish(line []byte) {
	var reply struct {
		N   uint64
		Bye bool
	}
	_ = json.Unmarshal(line, &reply) // then it answers no call
	s.mu.Lock()
	defer s.mu.Unlock()
	q, isOpen := s.open[reply.N]
	switch {
	case isOpen:
		delete(s.open, reply.N)
		q.Return = s.tap.rec.Now()
		resultOf(line).describe(&q, s.tap.rec)
		s.tap.record(q)
		s.tap.streamed.Add(1)
	case !reply.Bye && s.open != nil:
		s.tap.rec.Stray(fmt.Sprintf("a line of a stream answers no call: %s", line))
	}
}

// eachLine passes the whole lines of text to use, and returns the rest.
func eachLine(text []byte, use func(line []byte)) (rest []byte) {
	for {
		line, after, isWhole := bytes.Cut(text, []byte("\n"))
		if !isWhole {
			return text
		}
		use(line)
		text = after
	}
}
