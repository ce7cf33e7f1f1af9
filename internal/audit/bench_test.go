package audit

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// BenchmarkPair is a grant and its end: what whoever has the turn pays is without=disk, what the machine pays all of it.
func BenchmarkPair(b *testing.B) {
	for _, disk := range []string{"without", "with"} {
		b.Run("disk="+disk, func(b *testing.B) {
			l := &Log{room: maxWaitingBytes, dir: b.TempDir(), domain: func() string { return "bench" }, log: slog.New(slog.DiscardHandler)}
			g := locktable.GrantEvent{Keys: set("sale/seat-0000001"), Client: "checkout", Waited: 17 * time.Millisecond}
			e := locktable.EndEvent{Keys: g.Keys, Client: "checkout", Held: 1234567 * time.Microsecond}
			b.ReportAllocs()
			for i := range b.N {
				g.Token, g.Micros = locktable.Token(i+1), start+uint64(i)
				e.Token, e.Next, e.Micros = g.Token, g.Token+1, g.Micros+7
				l.Granted(&g)
				l.Ended(&e)
				if i%5000 != 4999 { // a tenth of a second at 50,000 pairs a second
					continue
				}
				if disk == "with" {
					l.write()
				} else {
					for _, events := range l.take() {
						done(events)
					}
				}
			}
		})
	}
}
