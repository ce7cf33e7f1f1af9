package clientsuite

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// balancer is a load balancer that keeps its connections to the server open.
type balancer struct {
	program string
	config  string // formatted with its own address and the server's
	args    func(dir, config string) []string
}

// nginxWith returns an nginx with these lines in its http block and in its location.
func nginxWith(inHTTP, inLocation string) balancer {
	return balancer{
		program: "nginx",
		config: `daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off;
	client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
	upstream api { server %[2]s; keepalive 8; }
	` + inHTTP + `
	server {
		listen %[1]s;
		location / { proxy_pass http://api; ` + inLocation + ` }
	}
}`,
		args: func(dir, config string) []string { return []string{"-p", dir, "-c", config, "-e", "stderr"} },
	}
}

func haproxyWith(config string) balancer {
	return balancer{
		program: "haproxy",
		config:  "global\n\tmaxconn 100\n" + config,
		args:    func(_, config string) []string { return []string{"-db", "-f", config} },
	}
}

var balancers = []balancer{
	nginxWith("", `proxy_http_version 1.1; proxy_set_header Connection "";`),
	haproxyWith(`listen api
	mode http
	bind %s
	http-reuse always
	option abortonclose
	timeout connect 1m
	timeout client 1m
	timeout server 1m
	server node %s
`),
}

// testDirect checks that the server's faster way to serve a connection takes all requests of a
// client. The scenarios cannot, because their proxy rewrites each request.
func testDirect(t *testing.T, program, build string, c client) {
	if runtime.GOOS != "linux" || c.recipe {
		return
	}
	t.Run("direct", func(t *testing.T) {
		s := newStage(t, program, build, c, scenario{}, withoutStreams)
		buyDirectly(s, s.node.HTTP)
		s.expectDirect(c.streams)
	})
	if c.name != "go" || !slow.Enabled() {
		return
	}
	for _, b := range balancers {
		t.Run("direct-"+b.program, func(t *testing.T) {
			s := newStage(t, program, build, c, scenario{}, withoutStreams)
			address := b.start(s)
			buyDirectly(s, address)
			s.expectDirect(c.streams && b.program == "haproxy")
			leaveALongPoll(s, address)
		})
	}
}

func (b balancer) start(s *stage) (address string) {
	bin, err := exec.LookPath(b.program)
	if err != nil {
		s.t.Skip(err)
	}
	ports, err := daemon.FreePorts(1)
	must(s.t, err)
	address = daemon.Loopback(ports[0].Client)
	dir := s.t.TempDir()
	config := filepath.Join(dir, "config")
	must(s.t, os.WriteFile(config, fmt.Appendf(nil, b.config, address, s.node.HTTP), 0o600))
	process, err := daemon.Start(daemon.Options{Bin: bin, Args: b.args(dir, config)})
	must(s.t, err)
	s.t.Cleanup(process.Kill)
	s.await(b.program, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}

func (s *stage) httpMetric(name string) float64 {
	metrics, err := s.node.Metrics()
	must(s.t, err)
	value, err := metrics.Get("ticketing_http_" + name)
	must(s.t, err)
	return value
}

// leaveALongPoll checks that a balancer tells the server when a caller has left.
func leaveALongPoll(s *stage, address string) {
	s.block()
	conn, err := net.Dial("tcp", address)
	must(s.t, err)
	const body = `{"keys":["` + seat + `"],"queue":true}`
	fmt.Fprintf(conn, "PUT /v1/reservations/departed?wait=30 HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
		s.token, len(body), body)
	s.await("a long poll", func() bool { return s.httpMetric("parked_polls") == 1 })
	conn.Close()
	left := time.Now()
	s.await("the end of the poll", func() bool { return s.httpMetric("parked_polls") == 0 })
	if time.Since(left) > 20*time.Second {
		s.t.Error("the poll lasted until its own timeout")
	}
}

func buyDirectly(s *stage, address string) *driver {
	s.block()
	d := s.open("http://" + address)
	d.send(holdSeat)
	s.await("a long poll", func() bool { return s.httpMetric("parked_polls") == 1 })
	s.unblock()
	d.finish("ok")
	d.do("create cart keys=seat-1", "ok")
	d.do("renew", "ok")
	d.do("change keys=seat-2", "ok")
	d.do("lookup keys=seat-2", "ok")
	d.do("get cart", "ok")
	d.do("end", "ok")
	return d
}

// expectDirect checks the counts after buyDirectly. A request for a stream is never served directly.
func (s *stage) expectDirect(onStream bool) {
	const leastCalls, mostUpgrades = 10, 2 // a hold may use a second stream for its background
	all, direct, streamed := s.httpMetric("requests_total"), s.httpMetric("direct_requests_total"), s.httpMetric("stream_calls_total")
	if s.client.streams {
		all = max(direct, all-mostUpgrades)
	}
	if direct+streamed < leastCalls || direct < all || onStream != (streamed > 0) {
		s.t.Errorf("%v of %v requests were served directly, and %v calls on streams", direct, all, streamed)
	}
}
