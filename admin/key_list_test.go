package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/locktable"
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

// sizedSource is a member whose table has so many keys.
type sizedSource struct {
	Source
	keys int
}

func (s sizedSource) Numbers() Numbers { return Numbers{Table: locktable.Counts{Keys: s.keys}} }

func TestAFollowerCorrectsTheListOfAnOlderLeader(t *testing.T) {
	const progress = `{"scanned":1,"total":9}` + "\n"
	const list = `{"keys":[{"key":"queued","token":1,"waiters":1},{"key":"idle","token":2}]}`
	for _, c := range []struct {
		query, header string
		tableKeys     int
		want          string
		partial       bool
	}{
		{"sort=stuck", "", stadiumKeys, "queued", false},
		{"limit=2", "", stadiumKeys, "queued idle", true},
		{"limit=2", "true", stadiumKeys, "queued idle", false},
		{"limit=2", "", sampleKeys, "queued idle", false},
		{"limit=3", "", stadiumKeys, "queued idle", false},
		{"limit=2&sort=held", "", stadiumKeys, "queued idle", false},
	} {
		r := &http.Response{
			StatusCode: http.StatusOK, Header: http.Header{finishedHeader: {c.header}},
			Request: httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/keys?"+c.query, nil),
			Body:    io.NopCloser(strings.NewReader(progress + list)),
		}
		finishOlderList(r, sizedSource{keys: c.tableKeys})
		content, err := io.ReadAll(r.Body)
		body, hasProgress := strings.CutPrefix(string(content), progress)
		if err != nil || !hasProgress {
			t.Fatalf("%+v: got %s, %v", c, content, err)
		}
		if strings.Join(namesIn(t, body), " ") != c.want || strings.Contains(body, `"partial"`) != c.partial {
			t.Errorf("%+v: got %s", c, body)
		}
	}
}
