package admin

import (
	"cmp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/locktable"
)

func TestMalformedSemaphoreChangesAreRejected(t *testing.T) {
	for body, want := range map[string]string{
		``: "must name", `{"capacty":1}`: "capacty", `{"capacity":"1"}`: "capacity", `{"capacity":1}{}`: "one JSON object",
		`{"rate":"50"}`: "rate", `{"rate":"0.5/s"}`: "rate", `{"open_at":"10m"}`: "open_at", `{"open_at":""}`: "open_at",
	} {
		err := readSemaphoreRequest(strings.NewReader(body), &locktable.SemaphoreRequest{Op: locktable.SetSemaphore, Name: "door"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", body, err, want)
		}
	}
}

// FuzzSemaphoreChange checks that an accepted rate is displayed in a form that parses to the same rate.
func FuzzSemaphoreChange(f *testing.F) {
	f.Add(`{"capacity":5,"rate":"600/min","open_at":"+10m","shuffle":true}`)
	f.Add(`{"rate":"off","open_at":"2027-01-10T10:00:00+01:00"}`)
	f.Fuzz(func(t *testing.T, body string) {
		q := locktable.SemaphoreRequest{Op: locktable.SetSemaphore, Name: "door"}
		if readSemaphoreRequest(strings.NewReader(body), &q) != nil || q.Rate == nil {
			return
		}
		if again, err := parseRate(cmp.Or(q.Rate.String(), "off")); err != nil || again != *q.Rate {
			t.Fatalf("%+v became %+v, %v", *q.Rate, again, err)
		}
	})
}
