package nodejs

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
)

func TestSeatMaps(t *testing.T) {
	t.Parallel()
	count := func(s *shop) { s.CountRequests(0) }
	forget := func(s *shop) { s.CountRequests(1) }
	runCases(t, "testdata/maps.mjs", []programCase{
		{name: "kept map", prepare: count, want: "posts=0 reads=0 creations=0\nffff fhfh ffff []\nposts=1 reads=2 creations=1"},
		{name: "kept map", prepare: count, streams: true, want: "posts=0 reads=0 creations=0\nffff fhfh ffff []\nposts=1 reads=0 creations=0"},
		{name: "forgotten map", prepare: forget, want: "f h h\nposts=2 reads=2 creations=1"},
		{name: "forgotten map", prepare: forget, streams: true, want: "f h h\nposts=2 reads=0 creations=0"},
		{name: "large maps", prepare: count, streams: true, want: "true true\ntrue true\nposts=3 reads=0 creations=0"},
		{name: "crowd", prepare: forget, streams: true, want: "200 true"},
		{name: "short map", prepare: (*shop).ShortenMaps, want: "ff unexpected_response\nunexpected_response"},
		{name: "bad maps", want: "invalid invalid invalid\nAbortError no_response"},
	})
}

func TestPicks(t *testing.T) {
	t.Parallel()
	runBothWays(t, "testdata/maps.mjs", []programCase{
		{name: "raw picks", want: "a1,a2 true\n7,8\nunavailable conflict\ninvalid invalid invalid invalid"},
		{name: "random halls", prepare: seed, want: "done"},
		{name: "sale after the read", want: "c,d"},
		{name: "outrun candidates", want: "2 seat-992\n1 unavailable"},
		{name: "repeated picks", want: "true true\nconflict conflict conflict conflict\ntrue"},
		{name: "ended conflict", prepare: (*shop).RefuseFirstCreation, singly: true, want: "a,b"},
		{name: "bad picks", want: "invalid invalid invalid invalid invalid invalid invalid invalid invalid invalid\nRangeError ff"},
		{name: "retired carts", want: "true true hhh\nffh"},
		{name: "retired cart and an exit", want: "h"},
		{name: "retired cart and an outage", prepare: failRenewalsAndFirstRelease, singly: true, want: "h\nf", log: "not extended"},
	})
}

func TestRetireNeverWaitsLong(t *testing.T) {
	t.Parallel()
	ignoreReleases := func(s *shop) { s.Routes.HandleFunc("DELETE /v1/reservations/cart", proxied.Silent(s.T, 1)) }
	runCases(t, "testdata/maps.mjs", []programCase{
		{name: "retired cart and a frozen server", prepare: useNode, want: "true\nextended", log: "not extended"},
		{name: "exit during a release on a stream", prepare: useNode, want: "at once"},
		{name: "exit during a release", prepare: ignoreReleases, want: "at once"},
	})
}

func TestLongPicksAreSingleRequests(t *testing.T) {
	t.Parallel()
	useNodeBehindProxy := func(s *shop) {
		s.passStreams()
		s.CountRequests(0)
	}
	runCases(t, "testdata/maps.mjs", []programCase{
		{name: "long picks", prepare: useNodeBehindProxy, want: "posts=0 reads=0 creations=0\nposts=0 reads=0 creations=1"},
	})
}

func failRenewalsAndFirstRelease(s *shop) {
	s.Routes.HandleFunc("POST /v1/reservations/cart/renew", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	var hasFailed atomic.Bool
	s.Routes.HandleFunc("DELETE /v1/reservations/long", func(w http.ResponseWriter, r *http.Request) {
		if hasFailed.Swap(true) {
			s.Forward.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusBadGateway)
	})
}
