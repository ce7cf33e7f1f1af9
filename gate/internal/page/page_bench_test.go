package page

import (
	"bytes"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func BenchmarkRender(b *testing.B) {
	p, err := NewRenderer("", "")
	gatetest.Must(b, err)
	place := queue.Place{State: queue.StateWaiting, ID: "7K3M-9QXA-B2CD", Ahead: new(4000), ETA: new(800), PollAfter: 60}
	var body bytes.Buffer
	b.ReportAllocs()
	for b.Loop() {
		body.Reset()
		_, err = p.Render(&body, "en-US,en;q=0.9", Content{Place: place, Next: "/tickets", Self: "/tickets"})
		gatetest.Must(b, err)
	}
}
