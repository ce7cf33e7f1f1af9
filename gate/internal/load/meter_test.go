package load

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// stoppedMeter has a threshold of 1 s, and a clock that only the test moves.
type stoppedMeter struct {
	*meter
	clock time.Time
}

func newStoppedMeter() *stoppedMeter {
	m := &stoppedMeter{clock: time.Unix(1, 0)}
	m.meter = newMeter(time.Second, func() time.Time { return m.clock })
	return m
}

func (m *stoppedMeter) pass(d time.Duration) { m.clock = m.clock.Add(d) }

func (m *stoppedMeter) serve(visit uint64, took time.Duration, how outcome) {
	request := m.begin(visit, false)
	m.pass(took)
	m.finish(request, how)
}

func TestMeterCountsEachRequestOnce(t *testing.T) {
	m := newStoppedMeter()
	m.serve(1, time.Second/4, responded)
	m.serve(1, time.Second/2, failed)
	m.serve(1, time.Second/2, abandoned)
	m.serve(1, 2*time.Second, abandoned)
	m.serve(1, 11*time.Second, responded)
	gatetest.Equal(t, "load", m.report().Load, reservation.Load{Responses: 4, Failures: 2, Time: 2250 * time.Millisecond})

	hanging, uploading := m.begin(1, false), m.begin(2, true)
	m.pass(10 * time.Second)
	gatetest.Equal(t, "at ten times the threshold", m.report().Load, reservation.Load{})
	m.pass(time.Second)
	gatetest.Equal(t, "beyond it", m.report().Load, reservation.Load{Responses: 1, Failures: 1})
	uploading.sent()
	m.pass(time.Second)
	m.finish(hanging, responded)
	m.finish(uploading, responded)
	gatetest.Equal(t, "when both have ended", m.report().Load, reservation.Load{Responses: 1, Time: time.Second})

	for range windowReports {
		m.report()
	}
	gatetest.Equal(t, "remembered requests and visits", len(m.running)+len(m.visits), 0)
}

func TestMeterLeavesOutOneVisitAtATime(t *testing.T) {
	m := newStoppedMeter()
	m.serve(1, 3*time.Second, responded)
	m.serve(2, time.Second, responded)
	gatetest.Equal(t, "without the first visit", *m.report().Counted, reservation.Load{Responses: 1, Time: time.Second})
	m.serve(1, 0, responded)
	m.serve(3, 2*time.Second, responded)
	gatetest.Equal(t, "a second later", *m.report().Counted, reservation.Load{Responses: 1, Time: 2 * time.Second})
	m.serve(4, 0, failed)
	gatetest.Equal(t, "once another costs more", *m.report().Counted, reservation.Load{Responses: 2, Time: 3 * time.Second})
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestRequestsAreTimedFromTheEndOfTheirBody(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		err    error
		want   reservation.Load
	}{
		"a page":            {status: 404, want: reservation.Load{Responses: 1, Time: time.Second}},
		"a server error":    {status: 503, want: reservation.Load{Responses: 1, Failures: 1}},
		"a rate limit":      {status: 429, want: reservation.Load{Responses: 1, Failures: 1}},
		"a lost connection": {err: io.ErrUnexpectedEOF, want: reservation.Load{Responses: 1, Failures: 1}},
		"a broken upload":   {err: ErrUpload},
	} {
		m := newStoppedMeter()
		shop := transportFunc(func(r *http.Request) (*http.Response, error) {
			m.pass(time.Minute)
			_, _ = io.Copy(io.Discard, r.Body)
			m.pass(time.Second)
			return &http.Response{StatusCode: c.status, Body: http.NoBody}, c.err
		})
		response, err := timedTransport{next: shop, meter: m.meter, visit: 1}.RoundTrip(httptest.NewRequest("POST", "/", strings.NewReader("order")))
		gatetest.Must(t, response.Body.Close())
		gatetest.Equal(t, name+" keeps its error", errors.Is(err, c.err), true)
		gatetest.Equal(t, name, m.report().Load, c.want)
	}
}

// slowBody takes a second for each of its parts.
type slowBody struct {
	meter *stoppedMeter
	parts int
	end   error
}

func (b *slowBody) Read([]byte) (int, error) {
	if b.parts == 0 {
		return 0, b.end
	}
	b.parts--
	b.meter.pass(time.Second)
	return 1, nil
}

func TestAPageIsTimedToItsEndWithoutTheClientsTime(t *testing.T) {
	for name, c := range map[string]struct {
		contentType string
		reads       int
		end         error
		want        reservation.Load
	}{
		"a page":            {"Text/HTML; charset=utf-8", 4, io.EOF, reservation.Load{Responses: 1, Time: 3 * time.Second}},
		"a broken page":     {"text/html", 4, io.ErrUnexpectedEOF, reservation.Load{Responses: 1, Failures: 1}},
		"an abandoned page": {"text/html", 2, io.EOF, reservation.Load{Responses: 1, Time: 2 * time.Second}},
		"a download":        {"application/pdf", 4, io.EOF, reservation.Load{Responses: 1}},
	} {
		m := newStoppedMeter()
		shop := transportFunc(func(*http.Request) (*http.Response, error) {
			body := io.NopCloser(&slowBody{meter: m, parts: 3, end: c.end})
			return &http.Response{StatusCode: 200, Header: http.Header{"Content-Type": {c.contentType}}, Body: body}, nil
		})
		response, err := timedTransport{next: shop, meter: m.meter, visit: 1}.RoundTrip(httptest.NewRequest("GET", "/", nil))
		gatetest.Must(t, err)
		var got reservation.Load
		for range c.reads {
			m.pass(time.Minute) // the client is slow
			addLoad(&got, m.report().Load)
			_, _ = response.Body.Read(make([]byte, 1))
		}
		gatetest.Must(t, response.Body.Close())
		addLoad(&got, m.report().Load)
		gatetest.Equal(t, name, got, c.want)
		gatetest.Equal(t, "running after "+name, len(m.running), 0)
	}
}

func TestOneVisitsFailuresAreNeverCounted(t *testing.T) {
	m := newStoppedMeter()
	for range 3 * windowReports {
		m.serve(1, 0, failed)
		for range 30 { // a busy buyer costs more
			m.serve(2, time.Second/2, responded)
		}
		m.serve(3, time.Second/2, responded)
		gatetest.Equal(t, "counted", *m.report().Counted, reservation.Load{Responses: 1, Time: time.Second / 2})
	}
}

func TestSlowFailuresCountWithTheirTime(t *testing.T) {
	m := newStoppedMeter()
	m.serve(1, time.Minute, responded)
	m.serve(2, time.Minute, responded)
	m.serve(3, 2*time.Second, failed)
	m.serve(4, time.Second/2, failed)
	r := m.report()
	gatetest.Equal(t, "all", r.Load, reservation.Load{Responses: 4, Failures: 4})
	gatetest.Equal(t, "counted", *r.Counted, reservation.Load{Responses: 3, Failures: 3, Time: 12 * time.Second})
}
