package clientsuite

import (
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// testRealProxies sends a client through the proxies of docs/STREAMS.md to the server's own streams.
func testRealProxies(t *testing.T, program, build string, c client) {
	var running sync.WaitGroup
	for _, p := range []struct {
		name          string
		balancer      balancer
		passesStreams bool
	}{
		{"nginx-of-the-manual", nginxWith(manualLines(t)), true},
		{"default-nginx", nginxWith("", ""), false},
		{"shipped-haproxy", shippedHAProxy(t), true},
	} {
		running.Go(func() { // ends with the test, whose every step has a timeout
			t.Run(p.name, func(t *testing.T) {
				s := newStage(t, program, build, c, scenario{}, withoutStreams)
				d := buyDirectly(s, p.balancer.start(s))
				if calls := s.httpMetric("stream_calls_total"); (calls > 0) != p.passesStreams {
					t.Errorf("%v calls came on streams", calls)
				}
				if p.passesStreams {
					s.expectWarnings(d, 0)
				} else {
					s.expectWarnings(d, 1)
				}
			})
		})
	}
	running.Wait()
}

// manualLines returns the manual's lines for the http block of nginx, and for the location.
func manualLines(t *testing.T) (inHTTP, inLocation string) {
	manual, err := os.ReadFile(root + "/docs/STREAMS.md")
	must(t, err)
	lines := regexp.MustCompile("(?s)```nginx\n# In the http block:\n(.*)# In the location[^\n]*\n(.*?)```").FindSubmatch(manual)
	if lines == nil {
		t.Fatal("docs/STREAMS.md has no lines for nginx")
	}
	return string(lines[1]), string(lines[2])
}

// shippedHAProxy returns deploy/haproxy.cfg with one server in place of each member.
func shippedHAProxy(t *testing.T) balancer {
	shipped, err := os.ReadFile(root + "/deploy/haproxy.cfg")
	must(t, err)
	config := strings.NewReplacer("%", "%%", "127.0.0.1:5290", "%[1]s").Replace(string(shipped))
	config = regexp.MustCompile(`10\.0\.0\.\d:5290`).ReplaceAllLiteralString(config, "%[2]s")
	return haproxyWith(config)
}
