package server

import (
	"reflect"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// The cells of a ring are reused, so a field that a request leaves unset would be another client's.
func TestNoRequestInheritsFromTheLastInItsCell(t *testing.T) {
	const cells = 2
	requests := []codec.Request{
		{Op: codec.Acquire, Client: "web", ID: 1, Lease: time.Second, Key: []byte("a-longer-key")},
		{
			Op: codec.Acquire, Client: "web2", ID: 2, Flags: codec.Placed | codec.Timed, Wait: time.Minute, Lease: time.Hour,
			Age: time.Second, Place: 7, Set: []byte("\x01a\x01b"),
		},
		{Op: codec.Acquire, Client: "we", ID: 3, Flags: codec.Placed, Key: []byte("a")},
		{Op: codec.Release, Client: "app", ID: 4, Token: 8, Flags: codec.AsSet, Set: []byte("\x01c\x01d")},
		{Op: codec.Release, Client: "-", Flags: codec.ByKey, Key: []byte("a-long")},
		{Op: codec.Extend, Client: "shop", Token: 9, Lease: time.Minute, Key: []byte("b")},
	}
	for i, first := range requests {
		for j, second := range requests {
			h := newSizedHost(1, cells, cells)
			for range cells {
				passThroughRing(t, h, eventloop.NewSessionID(0, i, 1), first)
			}
			passThroughRing(t, h, eventloop.NewSessionID(0, j, 2), second)
		}
	}
}

// passThroughRing checks what the lock table would get for a request of a loop.
func passThroughRing(t *testing.T, h *host, s eventloop.SessionID, r codec.Request) {
	t.Helper()
	if !h.Request(s, &r) {
		t.Fatal("the ring has no room")
	}
	cells := h.links[0].requests
	cells.Publish()
	defer cells.Free()
	cell := cells.Next()

	keys, session, flags := r.Set, locktable.Session(s), locktable.Flags(r.Flags)
	if keys == nil {
		keys = append([]byte{byte(len(r.Key))}, r.Key...)
	}
	var got, want any
	if r.Op == codec.Acquire {
		got = cell.acquire(&locktable.Acquire{})
		want = &locktable.Acquire{
			Session: session, ID: r.ID, Keys: keys, Flags: flags, Client: r.Client, Wait: r.Wait, Lease: r.Lease, Place: r.Place, Age: r.Age,
		}
	} else {
		got = cell.release(&locktable.Release{})
		want = &locktable.Release{Session: session, ID: r.ID, Keys: keys, Flags: flags, Client: r.Client, Token: locktable.Token(r.Token)}
	}
	if !reflect.DeepEqual(got, want) || cell.lease != r.Lease {
		t.Errorf("got %+v with a lease of %v, want %+v", got, cell.lease, want)
	}
}
