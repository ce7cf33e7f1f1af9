//go:build unix

package deploy

import (
	"encoding/csv"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// siteDefaults precede our file in a site's configuration. Each of these settings would do harm if
// our section inherited it.
const siteDefaults = `global
	maxconn 500
defaults
	mode tcp
	balance source
	retry-on all-retryable-errors
	timeout connect 1m
	timeout check 10m
	timeout client 1s
	timeout server 1s
	maxconn 4
	option http-server-close
	default-server maxconn 1 send-proxy
`

// balancer is a running HAProxy with haproxy.cfg.
type balancer struct {
	t          *testing.T
	url        string
	statistics string
}

// withoutDeadlines are edits after which nothing but its caller ends a request.
var withoutDeadlines = []string{"server 50s", "server 1h", "client 50s", "client 1h", "inter 500ms", "inter 1h", "check 500ms", "check 1h", "connect 1s", "connect 1h"}

// oneThread is an edit that gives HAProxy one pool of idle connections, however many cores there are.
var oneThread = []string{"\ndefaults\n", "\nglobal\n\tnbthread 1\ndefaults\n"}

func findHAProxy(t *testing.T) string {
	t.Helper()
	program, err := exec.LookPath("haproxy")
	if err != nil {
		t.Skip("needs Debian's package haproxy")
	}
	return program
}

// startBalancer follows the header of haproxy.cfg. The edits are pairs of old and new text.
func startBalancer(t *testing.T, members []string, edits ...string) *balancer {
	t.Helper()
	program := findHAProxy(t)
	ports, err := daemon.FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	address := daemon.Loopback(ports[0].Client)
	statistics := daemon.Loopback(ports[1].Client)
	edits = append(slices.Clone(edits), "127.0.0.1:5290", address)
	for i, member := range members {
		edits = append(edits, fmt.Sprintf("10.0.0.%d:5290", i+1), member)
	}
	shipped := string(read(t, "haproxy.cfg"))
	for edit := range slices.Chunk(edits, 2) {
		if !strings.Contains(shipped, edit[0]) {
			t.Fatalf("haproxy.cfg has no %q", edit[0])
		}
	}

	file := t.TempDir() + "/haproxy.cfg"
	statisticsSection := "listen statistics\n mode http\n maxconn 100\n timeout client 1m\n stats uri /\n bind " + statistics + "\n"
	write(t, file, siteDefaults+statisticsSection+strings.NewReplacer(edits...).Replace(shipped))
	process, err := daemon.Start(daemon.Options{Bin: program, Args: []string{"-db", "-f", file}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			t.Log(process.Log())
		}
	})
	b := &balancer{t: t, url: "http://" + address, statistics: "http://" + statistics + "/;csv"}
	await(t, "HAProxy's start", func() bool { return b.column("member1", "status") != "" })
	return b
}

// column returns a column of a server's statistics, or "" if HAProxy does not respond.
func (b *balancer) column(server, name string) string {
	response, err := http.Get(b.statistics)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	rows, err := csv.NewReader(response.Body).ReadAll()
	if err != nil {
		return ""
	}
	for _, row := range rows {
		if row[1] == server {
			return row[slices.Index(rows[0], name)]
		}
	}
	return ""
}

// post requires that a member answers a request.
func (b *balancer) post(client *http.Client, path string) {
	b.t.Helper()
	response, err := client.Post(b.url+path, "application/json", http.NoBody)
	if err != nil {
		b.t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		b.t.Fatalf("%s gets %s", path, response.Status)
	}
}

// awaitRequestsAt returns once requests are in progress at the server.
func (b *balancer) awaitRequestsAt(server string) {
	b.t.Helper()
	await(b.t, "a request at "+server, func() bool {
		count, _ := strconv.Atoi(b.column(server, "scur"))
		return count > 0
	})
}

func (b *balancer) awaitDown(server string) {
	b.t.Helper()
	await(b.t, server+" is down", func() bool { return strings.HasPrefix(b.column(server, "status"), "DOWN") })
}

// mockMembers returns the addresses of three servers that are ready, and otherwise call serve.
func mockMembers(t *testing.T, serve http.HandlerFunc) (addresses []string) {
	t.Helper()
	routes := http.NewServeMux()
	routes.HandleFunc("/readyz", func(http.ResponseWriter, *http.Request) {})
	routes.Handle("/", serve)
	for range 3 {
		member := httptest.NewServer(routes)
		t.Cleanup(member.Close)
		addresses = append(addresses, member.Listener.Addr().String())
	}
	return addresses
}

// haproxySettings returns the lines of a configuration without comments and indentation.
func haproxySettings(text string) (lines []string) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return lines
}

// settingIn returns the first group of a pattern's first match.
func settingIn(t *testing.T, text, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("nothing matches %s", pattern)
	}
	return match[1]
}

func TestManualShowsTheShippedBalancer(t *testing.T) {
	shown := haproxySettings(settingIn(t, string(read(t, "../docs/HTTP-API.md")), "(?s)```haproxy\n(.*?)```"))
	shipped := haproxySettings(string(read(t, "haproxy.cfg")))
	if !slices.Equal(shown, shipped) {
		t.Errorf("the manual shows\n%q\nbut the file has\n%q", shown, shipped)
	}
}

// Debian's HAProxy is older than 3.3, and skips these lines. With a later one on PATH, the TLS case of
// TestBalancerKeepsTheWaitersPlaces fails without them.
func TestBalancerSendsNoServerNameFromHAProxy33(t *testing.T) {
	settingIn(t, string(read(t, "haproxy.cfg")), `(?s)\t\.if version_atleast\(3\.3\)[^\n]*\n\tdefault-server (no-sni-auto)\n.*\tserver member1 `)
}

// A waiter may be offered its keys just as its member falls silent, and must then claim them
// through another member.
func TestBalancerDropsAMemberWithinAWaitersTimes(t *testing.T) {
	const (
		// roundTrip is the longest between the balancer and a member that the manual allows for.
		roundTrip = 100 * time.Millisecond
		// retryPause is the longest pause of a client after an unanswered attempt (rule H3).
		retryPause = 200 * time.Millisecond
		// longestPoll is the API's limit of `wait`, plus the time that a member waits for a leader.
		longestPoll = 35 * time.Second
	)
	duration := func(text, pattern string) time.Duration {
		d, err := time.ParseDuration(strings.ReplaceAll(settingIn(t, text, pattern), " ", ""))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	number := func(text, pattern string) time.Duration {
		n, err := strconv.Atoi(settingIn(t, text, pattern))
		if err != nil {
			t.Fatal(err)
		}
		return time.Duration(n)
	}
	file := strings.Join(haproxySettings(string(read(t, "haproxy.cfg"))), "\n")
	interval := duration(file, ` inter (\w+)`)
	failures := number(file, ` fall (\d+)`)

	// A check waits one interval for its connection, and then `timeout check` for its response. It
	// connects in a round trip or not at all, because TCP repeats a lost SYN only after a second.
	failedCheck := max(interval, roundTrip+duration(file, `timeout check (\w+)`))
	detection := interval + failures*failedCheck + (failures-1)*duration(file, ` fastinter (\w+)`)
	promised := duration(string(read(t, "../docs/HTTP-API.md")), `silent member within (\d+ s)`)
	if detection > promised {
		t.Errorf("the file needs %v to drop a member, and the manual allows %v", detection, promised)
	}

	hold := string(read(t, "../client/reservation/hold.go"))
	claim := number(hold, `holdClaim += (\d+) \* time.Second`) * time.Second
	idle := number(hold, `holdIdle += (\d+) \* time.Second`) * time.Second
	if silence := promised + retryPause; silence >= min(claim, idle) {
		t.Errorf("a waiter may be silent for %v, with a claim time of %v and an idle time of %v", silence, claim, idle)
	}
	if timeout := duration(file, `timeout server (\w+)`); timeout <= longestPoll {
		t.Errorf("the timeout of %v ends a long poll", timeout)
	}
}

// A load report would count twice, and a DELETE without a serial could end a later reservation.
func TestBalancerRepeatsNoRequest(t *testing.T) {
	t.Parallel()
	var arrived atomic.Int64
	b := startBalancer(t, mockMembers(t, func(w http.ResponseWriter, r *http.Request) {
		arrived.Add(1)
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/crash" {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	paths := []string{"/crash", "/no-leader"}
	for _, path := range paths {
		before := arrived.Load()
		await(t, "a request reaches a member", func() bool {
			response, err := client.Post(b.url+path, "application/json", strings.NewReader("{}"))
			if err == nil {
				response.Body.Close()
			}
			return arrived.Load() > before
		})
		if count := arrived.Load() - before; count != 1 {
			t.Errorf("%s arrived %d times", path, count)
		}
	}
}

func TestBalancerPassesOnThatACallerHasLeft(t *testing.T) {
	t.Parallel()
	var parked atomic.Int64
	members := mockMembers(t, func(_ http.ResponseWriter, r *http.Request) {
		parked.Add(1)
		<-r.Context().Done()
		parked.Add(-1)
	})
	b := startBalancer(t, members, withoutDeadlines...)
	conn, err := net.Dial("tcp", strings.TrimPrefix(b.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "POST /v1/reservations/a/wait?wait=30 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n")
	await(t, "the poll's start", func() bool { return parked.Load() == 1 })
	conn.Close()
	await(t, "the poll's end", func() bool { return parked.Load() == 0 })
}

// A renewal that queued behind the waiters' polls would cost its holder the lease.
func TestBalancerServesARenewalBesideManyPolls(t *testing.T) {
	t.Parallel()
	const polls = 30
	var parked atomic.Int64
	members := mockMembers(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/poll" {
			parked.Add(1)
			<-r.Context().Done()
		}
	})
	b := startBalancer(t, members, withoutDeadlines...)
	for range polls {
		conn, err := net.Dial("tcp", strings.TrimPrefix(b.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "POST /poll HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n")
	}
	await(t, "all polls at the members", func() bool { return parked.Load() == polls })
	b.post(http.DefaultClient, "/renew")
}

func TestBalancerKeepsItsConnectionsToTheMembers(t *testing.T) {
	t.Parallel()
	const requests = 30
	var mu sync.Mutex
	connections := map[string]bool{}
	members := mockMembers(t, func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		connections[r.RemoteAddr] = true
	})
	b := startBalancer(t, members, slices.Concat(withoutDeadlines, oneThread)...)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // like PHP
	for range requests {
		b.post(client, "/renew")
	}
	mu.Lock()
	defer mu.Unlock()
	if len(connections) > requests/2 {
		t.Errorf("%d requests have opened %d connections", requests, len(connections))
	}
}

// The file's header quotes the only sign that HAProxy ignores its limit.
func TestReservedBalancerNeedsTheOnlyGlobalLimit(t *testing.T) {
	t.Parallel()
	shipped := string(read(t, "gate/reserved/haproxy.cfg"))
	alert := settingIn(t, shipped, `(?s)# Remove any maxconn from your own global section.*?"(.*?)"`)
	for site, isIgnored := range map[string]bool{"global\n maxconn 400\n": true, "global\n": false} {
		file := t.TempDir() + "/haproxy.cfg"
		write(t, file, site+shipped)
		said, err := exec.CommandContext(t.Context(), findHAProxy(t), "-c", "-f", file).CombinedOutput()
		if err != nil || strings.Contains(string(said), alert) != isIgnored {
			t.Errorf("after %q: %v: %s", site, err, said)
		}
	}
}
