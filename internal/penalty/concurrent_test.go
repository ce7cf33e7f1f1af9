package penalty

import (
	"bytes"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestConcurrentFailuresAllCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const addresses = 2000
		address := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }
		var lines bytes.Buffer
		var told atomic.Int64
		book, log := NewBook(), NewFailureLog(slog.New(slog.NewTextHandler(&lines, nil)), "lock")
		var guessers sync.WaitGroup
		for range free + 1 {
			guessers.Go(func() { // ends after its guesses
				for i := range addresses {
					book.Wait(address(i), time.Second)
					book.Failed(address(i), time.Second)
					log.Warn(address(i))
					if book.Tell(address(i), time.Second) {
						told.Add(1)
					}
				}
			})
		}
		guessers.Wait()

		for i := range addresses {
			if hold := book.Hold(address(i), time.Second); hold != First {
				t.Fatalf("%v is held for %v, want %v", address(i), hold, First)
			}
		}
		if told.Load() != addresses {
			t.Errorf("%d addresses were told %d times", addresses, told.Load())
		}
		if n := bytes.Count(lines.Bytes(), []byte("\n")); n != loggedAddresses+1 {
			t.Errorf("%d lines, want %d", n, loggedAddresses+1)
		}
	})
}
