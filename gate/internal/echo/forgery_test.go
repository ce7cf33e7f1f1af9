package echo

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestNoAlteredSealOpens(t *testing.T) {
	keys := keysOf(t, "secret")
	raw, err := base64.RawURLEncoding.DecodeString(sealFor(t, keys))
	gatetest.Must(t, err)
	for _, altered := range seeds.Altered(raw) {
		if got, opened := keys.Open(base64.RawURLEncoding.EncodeToString(altered), sealedAt); opened {
			t.Fatalf("%x opens as %q", altered, got)
		}
	}
}

func TestAnOversizedSealIsNotOpened(t *testing.T) {
	keys := keysOf(t, "secret")
	sealed, err := Seal(Reply{Key: keys.Public(), Time: sealedAt.Unix()}, strings.Repeat("A", maxSealedBytes))
	gatetest.Must(t, err)
	_, opened := keys.Open(sealed, sealedAt)
	gatetest.Equal(t, "opened", opened, false)
}
