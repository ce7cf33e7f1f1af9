package penalty

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogNamesAnAddressOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := NewFailureLog(slog.New(slog.NewTextHandler(&out, nil)), "lock")
		for range 150 {
			log.Warn(netip.MustParseAddr("10.0.0.1"))
			log.Warn(netip.MustParseAddr("::ffff:10.0.0.1"))
			<-time.After(time.Second)
		}
		if strings.Count(out.String(), "listener=lock address=10.0.0.1\n") != 3 || strings.Count(out.String(), "\n") != 3 {
			t.Errorf("want three lines in 150 s:\n%s", out.String())
		}
	})
}

func TestManyAddressesDoNotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := NewFailureLog(slog.New(slog.NewTextHandler(&out, nil)), "lock")
		from := netip.MustParseAddr("2001:db8::")
		for range 1000 {
			from = from.Next()
			log.Warn(from)
		}
		if strings.Count(out.String(), "\n") != loggedAddresses+1 || strings.Count(out.String(), "further addresses") != 1 {
			t.Errorf("want %d addresses and one line about the rest:\n%s", loggedAddresses, out.String())
		}
	})
}
