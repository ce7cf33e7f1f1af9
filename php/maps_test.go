package php

import (
	"net/http"
	"strconv"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestSeatMaps(t *testing.T) {
	runCases(t, "testdata/maps.php", []programCase{
		{name: "kept object", prepare: countRequests, want: "posts=0 reads=0 creations=0\nfff fhh fff []\nposts=1 reads=2 creations=1"},
		{name: "large map", prepare: countRequests, want: "true true\nposts=2 reads=2 creations=1"},
		{name: "short map", prepare: (*shop).ShortenMaps, want: "ff unexpected_response unexpected_response"},
		{name: "bad maps", want: "invalid invalid invalid invalid invalid invalid\nno_response", log: "has stopped answering"},

		{name: "caches", prepare: countRequests, want: "fh fh\nfh fh\nfh fh\nposts=3 reads=3 creations=1\n1 1\nfh\nposts=4 reads=3 creations=1"},
		{name: "forgotten map", prepare: forgetFirstMap, want: "f h h\nposts=2 reads=2 creations=1"},
		{name: "changed hall", prepare: countRequests, want: "hf fh ff f hff fh\ninvalid\nposts=7 reads=0 creations=1"},
		{name: "damaged records", want: "true"},
		{name: "failing caches", prepare: countRequests, want: "f f\nf f\nposts=2 reads=2 creations=0", log: "was not kept"},
	})
}

func TestPicks(t *testing.T) {
	runCases(t, "testdata/maps.php", []programCase{
		{name: "raw picks", want: "a1,a2 true\n7,8\nunavailable conflict\ninvalid invalid invalid invalid invalid"},
		{name: "random halls", prepare: seed, want: "done"},
		{name: "sale after the read", want: "c,d"},
		{name: "outrun candidates", want: "2 true\n1 unavailable"},
		{name: "repeated picks", want: "true true\nconflict conflict conflict conflict\ntrue\ntrue"},
		{name: "ended conflict", prepare: (*shop).RefuseFirstCreation, want: "a,b"},
		{name: "bad picks", want: "invalid invalid invalid invalid invalid invalid invalid invalid\nno database ff"},
		{name: "retired carts", want: "true true hh"},
		{name: "retired cart and an outage", prepare: failRenewals, want: "retired", log: "not extended"},
		{name: "retired cart and a silent server", prepare: ignoreRenewals, want: "true", log: "not extended"},
		{name: "retired hold", want: "h"},
	})
}

func countRequests(s *shop) { s.CountRequests(0) }

func forgetFirstMap(s *shop) { s.CountRequests(1) }

func seed(s *shop) { s.Env = append(s.Env, "SEED="+strconv.FormatUint(seeds.For(s.T), 10)) }

func ignoreRenewals(s *shop) {
	s.Routes.HandleFunc("POST /v1/reservations/cart/renew", proxied.Silent(s.T, 1))
}

func failRenewals(s *shop) {
	s.Routes.HandleFunc("POST /v1/reservations/cart/renew", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
}
