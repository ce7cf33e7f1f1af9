package main

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

const (
	// browserConns bounds the requests in flight of a crowd that does not wait for the gate, long polls aside.
	browserConns = 8192
	// browserTimeout outlasts a long poll.
	browserTimeout = 40 * time.Second
	// allPermits is the server's highest capacity, with which only the rate limits a room.
	allPermits = 50_000
)

// chromiumHeader has the headers in which the drill's browsers differ from Chromium.
var chromiumHeader = http.Header{
	"Accept-Encoding": {"gzip, deflate, br, zstd"},
	"User-Agent":      {"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/156.0.0.0 Safari/537.36"},
}

// browsers are those of `ticketing drill` at one gate, with a count of their HTTP bytes.
type browsers struct {
	*crowd.Browsers
	client         *http.Client
	sent, received atomic.Int64
}

// newBrowsers returns browsers that load the shop's page when they are admitted. The caller closes them.
func newBrowsers(gate string, count int) *browsers {
	b := &browsers{}
	// At a gate that has collapsed, unbounded dials would use up the generator's own descriptors.
	transport := &http.Transport{DialContext: b.dial, MaxConnsPerHost: browserConns, MaxIdleConnsPerHost: browserConns, DisableCompression: true}
	b.client = &http.Client{Transport: transport, Timeout: browserTimeout}
	b.Browsers = crowd.NewBrowsers(b.client, count)
	b.Pages = []*url.URL{{Scheme: "http", Host: gate, Path: gatePage}}
	b.Header = chromiumHeader
	b.Enter = true
	return b
}

func (b *browsers) close() { b.client.CloseIdleConnections() }

func (b *browsers) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := crowd.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return countedConn{conn, b}, nil
}

type countedConn struct {
	net.Conn
	of *browsers
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.of.received.Add(int64(n))
	return n, err
}

func (c countedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.of.sent.Add(int64(n))
	return n, err
}
