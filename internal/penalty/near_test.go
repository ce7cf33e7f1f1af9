package penalty

import (
	"net/netip"
	"testing"
	"time"
)

func TestAPenaltyCoversExactlyItsAddressOrNetwork(t *testing.T) {
	for guesser, neighbors := range map[string]map[string]bool{
		"192.0.2.2":        {"192.0.2.2": true, "::ffff:192.0.2.2": true, "192.0.2.3": false, "192.0.2.1": false, "64.0.2.2": false, "::192.0.2.2": false},
		"::ffff:192.0.2.2": {"192.0.2.2": true, "::ffff:192.0.2.3": false, "::1": false},
		"2001:db8:0:2::": {
			"2001:db8:0:2:ffff:ffff:ffff:ffff": true, "2001:db8:0:2::1%eth0": true,
			"2001:db8:0:3::": false, "2001:db8:0:1:ffff:ffff:ffff:ffff": false, "a001:db8:0:2::": false,
		},
	} {
		book := NewBook()
		for range free + 1 {
			book.Failed(netip.MustParseAddr(guesser), time.Second)
		}
		for neighbor, want := range neighbors {
			addr := netip.MustParseAddr(neighbor)
			held, waits := book.Hold(addr, time.Second) > 0, book.Wait(addr, time.Second) > 0
			if held != want || waits != want {
				t.Errorf("after %s, %s is held back: %t, and waits: %t", guesser, neighbor, held, waits)
			}
		}
	}
}
