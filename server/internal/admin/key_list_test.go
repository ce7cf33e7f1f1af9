package admin

import (
	"strings"
	"testing"
)

func TestAListSaysWhetherItHasGaps(t *testing.T) {
	h := (&stadium{}).routes(t)
	for _, c := range []struct {
		query   string
		keys    int
		partial bool
	}{
		{"prefix=seat-", keysShown, true},
		{"limit=2", 2, false},
		{"limit=3", 3, true},
		{"sort=oldest", keysShown, true},
		{"sort=held", keysShown, false},
		{"sort=stuck", 2, false},
	} {
		body := record(t.Context(), h, "/keys?"+c.query).Body.String()
		if len(namesIn(t, body)) != c.keys || strings.Contains(body, `"partial"`) != c.partial {
			t.Errorf("%s: got %s, want %d keys with partial %v", c.query, body, c.keys, c.partial)
		}
	}
}
