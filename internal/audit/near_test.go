package audit

import (
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestCopySelectsByTheExactPrefixOfAnyKey(t *testing.T) {
	const key = "sale/1"
	dir := t.TempDir()
	write(t, dir, func(w locktable.Witness) {
		w.Granted(&locktable.GrantEvent{Token: 1, Keys: set("+first", key), Micros: start})
	})
	selects := func(prefix string) bool {
		var out strings.Builder
		if err := Copy(&out, dir, prefix, time.Time{}); err != nil {
			t.Fatal(err)
		}
		return strings.Contains(out.String(), key)
	}
	seeds.Agree(t, "the prefix", key, selects, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}
