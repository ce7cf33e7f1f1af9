package admin

import (
	"cmp"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestMalformedSemaphoreChangesAreRejected(t *testing.T) {
	for body, want := range map[string]string{
		``: "must name", `{"capacty":1}`: "capacty", `{"capacity":"1.000"}`: "capacity", `{"capacity":1}{}`: "one JSON object",
		`{"capacity":[1]}`: "capacity", `{"shuffle":2}`: "shuffle", `{"rate":"5/ms"}`: "rate", `{"open_at":"+10"}`: "open_at",
		`{"rate":"50"}`: "rate", `{"rate":"0.5/s"}`: "rate", `{"open_at":"10m"}`: "open_at", `{"open_at":""}`: "open_at",
	} {
		err := readSemaphoreRequest(strings.NewReader(body), &locktable.SemaphoreRequest{Op: locktable.SetSemaphore, Name: "door"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", body, err, want)
		}
	}
}

func TestSemaphoreValuesAsTyped(t *testing.T) {
	for typed, plain := range map[string]string{
		`{"capacity":"1,000","shuffle":"on"}`:                  `{"capacity":1000,"shuffle":true}`,
		`{"capacity":"010","rate":"1.5k per Minute"}`:          `{"capacity":10,"rate":"1500/m"}`,
		`{"rate":"Unlimited","open_at":" NOW"}`:                `{"rate":"off","open_at":"now"}`,
		`{"rate":"50 / sec","open_at":"2099-01-10 10:00 UTC"}`: `{"rate":"50/s","open_at":"2099-01-10T10:00:00Z"}`,
	} {
		var got, want locktable.SemaphoreRequest
		err := cmp.Or(readSemaphoreChange(strings.NewReader(typed), &got), readSemaphoreChange(strings.NewReader(plain), &want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s differs from %s: %v", typed, plain, err)
		}
	}
	now := time.Date(2027, 1, 9, 9, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"+1d", "+ 1 day", "in 23 h 60 min", "2027-01-10T10:00+01:00", "2027-01-10 10:00:00 +0100", "2027-01-10t09:00:00.000z",
		"2027-01-10 04:00-05", "2027-01-10T10:00:00+01:00 (in 24h0m0s)",
	} {
		if got, err := input.Opening(text, now); err != nil || !got.Equal(now.AddDate(0, 0, 1)) {
			t.Errorf("%s: got %v, %v", text, got, err)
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
