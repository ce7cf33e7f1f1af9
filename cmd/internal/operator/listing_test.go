package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
)

const oneKey = `{"keys":[{"key":"seat-1","token":7,"holder":"web"}]}`

func TestKeysPrintsNoProgressIntoAPipe(t *testing.T) {
	for _, body := range []string{oneKey, `{"scanned":1,"total":9}` + "\n" + oneKey} {
		s, _ := scriptedNode(t, reply{http.StatusOK, body})
		code, out, errs := s.env.ask("", "keys", "--json")
		if code != exitGood || !strings.Contains(out, "seat-1") || strings.Contains(out, "scanned") || errs != "" {
			t.Errorf("%s: exit code %d, output %q, errors %q", body, code, out, errs)
		}
	}
}

func TestKeysSaysThatAListIsASample(t *testing.T) {
	s, _ := scriptedNode(t, reply{http.StatusOK, `{"keys":[{"key":"seat-1","token":7}],"partial":true}`})
	code, out, errs := s.env.ask("", "keys")
	if code != exitGood || !strings.Contains(out, "seat-1") || !strings.Contains(errs, sampleNote) {
		t.Errorf("exit code %d, output %q, errors %q", code, out, errs)
	}
}

func TestKeysSaysThatNoneIsStuck(t *testing.T) {
	s, _ := scriptedNode(t, reply{http.StatusOK, `{"keys":[]}`})
	if code, out, _ := s.env.ask("", "keys", "--sort", "stuck"); code != exitGood || out != "no held lock has waiters\n" {
		t.Errorf("exit code %d, output %q", code, out)
	}
}

func TestKeysFailsIfTheListIsMissing(t *testing.T) {
	s, _ := scriptedNode(t, reply{http.StatusOK, `{"scanned":1,"total":9}`})
	if code, _, errs := s.env.ask("", "keys"); code != exitBad || !strings.Contains(errs, "incomplete response") {
		t.Errorf("exit code %d, errors %q", code, errs)
	}
}

// slowScan is a node that reports progress after each of these pauses, and then lists one key.
type slowScan []time.Duration

func (pauses slowScan) RoundTrip(r *http.Request) (*http.Response, error) {
	body, w := io.Pipe()
	go func() { // ends with the list, or with the request
		for i, pause := range pauses {
			select {
			case <-time.After(pause):
				fmt.Fprintf(w, `{"scanned":%d,"total":%d}`, i+1, len(pauses))
			case <-r.Context().Done():
				w.CloseWithError(context.Cause(r.Context()))
				return
			}
		}
		fmt.Fprint(w, oneKey)
	}()
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

func TestListingWaitsAsLongAsItAdvances(t *testing.T) {
	const brief, long = adminTimeout - time.Second, adminTimeout + time.Second
	synctest.Test(t, func(t *testing.T) {
		p := console{}.world("").pages("http://node", false)
		p.client.Transport = slowScan{brief, brief, brief}
		var last answer.Progress
		keys, err := p.keys(t.Context(), "", "held", 1, func(now answer.Progress) { last = now })
		if err != nil || len(keys.Keys) != 1 || last != (answer.Progress{Scanned: 3, Total: 3}) {
			t.Errorf("got %v and error %v after %+v", keys, err, last)
		}

		p.client.Transport = slowScan{brief, long}
		if _, err := p.keys(t.Context(), "", "held", 1, nil); !errors.Is(err, errStalled) {
			t.Errorf("got %v, want %v", err, errStalled)
		}
	})
}

func TestWaiterThatGoesAwayIsListedOnce(t *testing.T) {
	s, _ := scriptedNode(t,
		reply{http.StatusOK, `{"reservations":[{"id":"anna","serial":1},{"id":"bob","serial":2}],"next":"away"}`},
		reply{http.StatusOK, `{"reservations":[{"id":"anna","serial":1}],"next":"away.3.3"}`},
		reply{http.StatusOK, `{"reservations":[{"id":"bob","serial":2},{"id":"carol","serial":3}]}`},
	)
	s.wantListed("--all", "anna", "bob", "carol")
}
