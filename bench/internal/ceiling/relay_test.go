package ceiling

import (
	"testing"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// A relay has one key, whatever it is called. The next who asks gets it when it is given back, and when its holder has gone.
func TestRelay(t *testing.T) {
	addr := start(t, Options{Loops: 1, Relay: true})
	ask := func(key string) *frames.Conn {
		c, err := frames.Open(addr, "", []byte(token), limit)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write(frames.AppendAcquire(nil, 0, 1, 7, key)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	last := uint64(0)
	granted := func(c *frames.Conn, key string) {
		t.Helper()
		if r, err := c.Next(limit); err != nil || r.Op != frames.Granted || r.Owner != 7 || r.Token <= last || string(r.Text) != key {
			t.Fatalf("%+v, %v; want a grant of %s above %d", r, err, key, last)
		} else {
			last = r.Token
		}
	}
	first := ask("stalls")
	granted(first, "stalls")
	second := ask("balcony")
	defer second.Close()
	if err := first.ReleaseKey([]byte("stalls"), last, limit); err != nil {
		t.Fatal(err)
	}
	first.Close()
	granted(second, "balcony")
	third := ask("stalls")
	defer third.Close()
	second.Close()
	granted(third, "stalls")
}
