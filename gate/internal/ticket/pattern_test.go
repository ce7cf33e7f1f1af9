package ticket

import (
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// Operators' proxies recognize an admitted buyer by these, so they can never change.
const (
	admittedCookie = `ticketing_gate\w*="?[\w-]{22}A{0,9}[B-Za-z0-9_-]`
	admittedHeader = `^[\w-]{22}A{0,9}[B-Za-z0-9_-]`
)

func TestThePatternMatchesExactlyTheAdmitted(t *testing.T) {
	s, err := NewSigner(Options{Semaphore: "door", Secrets: []string{"a-secret-for-tests-only"}})
	gatetest.Must(t, err)
	inCookie, inHeader := regexp.MustCompile(admittedCookie), regexp.MustCompile(admittedHeader)
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		for _, admitted := range []int64{0, 1 << random.IntN(60), 1 + random.Int64N(1<<44)} {
			v := Visitor{ID: random.Uint64(), Serial: random.Uint64() >> random.IntN(65), Admitted: admitted}
			value := s.Sign(v)
			gatetest.Equal(t, value, inHeader.MatchString(value), v.WasAdmitted())
			for _, name := range s.names {
				for _, header := range []string{name + "=" + value, `a=b; ` + name + `="` + value + `"; c=d`} {
					gatetest.Equal(t, header, inCookie.MatchString(header), v.WasAdmitted())
				}
			}
		}
	}
}

func TestThePatternIsPublished(t *testing.T) {
	both := []string{admittedCookie, admittedHeader}
	for path, patterns := range map[string][]string{
		"deploy/gate/README.md":                   both,
		"deploy/gate/reserved/Caddyfile":          both,
		"deploy/gate/reserved/haproxy.cfg":        both,
		"deploy/gate/reserved/traefik-routes.yml": both,
		"deploy/gate/reserved/nginx.conf":         {admittedCookie}, // it treats the header as a cookie

		"deploy/gate/include/ticketing-reserved.conf": {admittedCookie},
	} {
		text, err := os.ReadFile("../../../" + path)
		gatetest.Must(t, err)
		for _, pattern := range patterns {
			gatetest.Equal(t, path+" has "+pattern, strings.Contains(string(text), pattern), true)
		}
	}
}
