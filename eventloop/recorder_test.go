package eventloop

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// recorder is a fakeHost that also records every field of the requests that it takes.
type recorder struct {
	*fakeHost

	recordMu sync.Mutex
	records  []string
}

// Request implements Host.
func (h *recorder) Request(s SessionID, r *codec.Request) bool {
	h.recordMu.Lock()
	defer h.recordMu.Unlock()
	if !h.fakeHost.Request(s, r) {
		return false
	}
	h.records = append(h.records, describeRequest(*r))
	return true
}

func (h *recorder) taken() []string {
	h.recordMu.Lock()
	defer h.recordMu.Unlock()
	return slices.Clone(h.records)
}

func describeRequest(r codec.Request) string {
	key, set := r.Key, r.Set
	r.Key, r.Set = nil, nil
	return fmt.Sprintf("%q %q %+v", key, set, r)
}

// dialect is both sides of a wire.
type dialect struct {
	server codec.Wire
	client codec.ClientWire
}

var (
	placesDialect = dialect{codec.V1Places, codec.ClientV1Places}
	dialects      = map[string]dialect{
		"1": placesDialect, "3": {codec.V3, codec.ClientV3}, "0.3": {codec.V03, codec.ClientV03}, "0.1": {codec.V01, codec.ClientV01},
	}
)

func (d dialect) encode(requests ...codec.Request) (frames []byte) {
	for _, r := range requests {
		frames = d.client.AppendRequest(frames, &r)
	}
	return frames
}

// recorded returns what a recorder would have if each request had come alone, under the given name.
func (d dialect) recorded(t *testing.T, name string, requests ...codec.Request) (records []string) {
	t.Helper()
	for _, sent := range requests {
		var r codec.Request
		n, err := d.server.Decode(d.encode(sent), &r)
		if n == 0 || err != nil {
			t.Fatalf("%s is no frame: %v", describeRequest(sent), err)
		}
		r.Client = name
		if r.Op != codec.KeepAlive {
			records = append(records, describeRequest(r))
		}
	}
	return records
}

// recordedRig is a rig with one loop, whose Host records requests and answers none.
type recordedRig struct {
	*rig
	dialect
	host *recorder
}

func startRecorded(t *testing.T, d dialect, secure bool, clients ...Client) recordedRig {
	host := &recorder{}
	r := start(t, func(c *Config, h *fakeHost) {
		h.mute = true
		host.fakeHost = h
		c.Host, c.Loops, c.Clients = host, 1, clients
		c.Listeners[0].Wire = d.server
		c.Identity = func() (uint8, uint8, [32]byte, bool) { return 0, 255, codec.SingleFingerprint(), true }
		if secure {
			c.TLS = serverConfig
		}
	})
	return recordedRig{r, d, host}
}

// greeted returns a new connection, and the answer to its challenge.
func (r recordedRig) greeted(token []byte) (c *client, answer []byte) {
	r.t.Helper()
	c = r.raw()
	var challenge codec.Challenge
	for received := []byte{}; ; {
		b, err := c.in.ReadByte()
		if err != nil {
			r.t.Fatalf("the challenge ends after %q: %v", received, err)
		}
		received = append(received, b)
		if n, _ := r.client.DecodeChallenge(received, &challenge); n > 0 {
			return c, r.client.AppendLogin(nil, token, &challenge)
		}
	}
}

func (r recordedRig) login(token []byte) *client {
	r.t.Helper()
	c, answer := r.greeted(token)
	c.send(answer)
	return c
}

// awaitTaken waits until the Host has taken that many requests in all.
func (r recordedRig) awaitTaken(count int) {
	r.t.Helper()
	until(r.t, "the requests", 5*time.Second, func() bool { return len(r.host.taken()) >= count })
}

func (r recordedRig) wantTaken(want []string) {
	r.t.Helper()
	if got := r.host.taken(); !slices.Equal(got, want) {
		r.t.Fatalf("the Host took:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// keyed returns r with one key, or with a set of several.
func keyed(r codec.Request, keys ...string) codec.Request {
	if len(keys) == 1 {
		r.Key = []byte(keys[0])
		return r
	}
	var set bytes.Buffer
	for _, key := range keys {
		set.WriteByte(byte(len(key)))
		set.WriteString(key)
	}
	r.Set = set.Bytes()
	return r
}

// Requests without their keys. No two have the same value in a field.
var (
	anAcquire = codec.Request{Op: codec.Acquire, ID: 11, Wait: 2 * time.Second, Lease: 3 * time.Second}
	aRelease  = codec.Request{Op: codec.Release, ID: 12, Token: 21}
	aRenewal  = codec.Request{Op: codec.Extend, Token: 22, Lease: 4 * time.Second}
	aJoin     = codec.Request{Op: codec.Acquire, Flags: codec.Placed, ID: 13, Wait: 5 * time.Second, Lease: 6 * time.Second, Age: time.Second, Place: 31}
	anAttempt = codec.Request{Op: codec.Acquire, Flags: codec.Placed, ID: 14, Lease: 7 * time.Second}
	aCallOff  = codec.Request{Op: codec.Acquire, Flags: codec.Placed, ID: 15}
	aTimed    = codec.Request{Op: codec.Acquire, Flags: codec.Placed | codec.Timed, ID: 16, Wait: 8 * time.Second, Lease: 9 * time.Second, Place: 32}

	webClient = Client{Token: twoTokens[0], Name: "web", Prefixes: []string{"also/", "own/"}}
)
