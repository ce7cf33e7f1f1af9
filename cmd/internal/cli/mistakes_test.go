package cli

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// call sends an HTTP request, and returns the status and the body. The status is 0 without a response.
func call(t *testing.T, method, address, path, body string) (status int, text string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(content)
}

func wantResponse(t *testing.T, status int, says, method, address, path, body string) {
	t.Helper()
	if got, text := call(t, method, address, path, body); got != status || !strings.Contains(text, says) {
		t.Errorf("%s %s%s: %d, %q; want %d and %q", method, address, path, got, text, status, says)
	}
}

// awaitReadiness waits until the node's /readyz has the text, and returns all of it.
func awaitReadiness(t *testing.T, at daemon.Ports, says string) (text string) {
	t.Helper()
	eventually(t, "/readyz says "+says, realtime.Hang, func() bool {
		_, text = call(t, http.MethodGet, daemon.Loopback(at.Admin), "/readyz", "")
		return strings.Contains(text, says)
	})
	return text
}

func clusterOf(nodes ...daemon.Ports) string {
	var addresses []string
	for _, at := range nodes {
		addresses = append(addresses, daemon.Loopback(at.Client))
	}
	return strings.Join(addresses, ",")
}

// memberDaemon starts a node of a cluster, with the HTTP API.
func memberDaemon(t *testing.T, at daemon.Ports, cluster string) {
	t.Helper()
	lockServer(t, at, "CLUSTER="+cluster, "ELECTION_MS=1000", "HTTP_BIND="+daemon.Loopback(at.HTTP()))
}

func TestAdviceForAHeldKey(t *testing.T) {
	t.Parallel()
	at := freeNodePorts(t, 1)[0]
	api := daemon.Loopback(at.HTTP())
	_, c := lockServer(t, at, "HTTP_BIND="+api)
	awaitReadiness(t, at, "ready\n")
	c.exits(t, exitGood, "1\n", "acquire k --lease 200")

	const held = `ticketing: acquire "k": the key is held by another client`
	c.exits(t, exitTimedOut, held, "acquire k --wait 0")
	c.exits(t, exitTimedOut, held, "acquire k --wait 0 --strict")
	c.exits(t, exitTimedOut, held, "lock k --wait 0 -- true")
	c.exits(t, exitTimedOut, `"outcome":"timed_out"`, "acquire k --wait 0 --json")

	wantResponse(t, http.StatusConflict, `\"queue\": true`, http.MethodPut, api, "/v1/reservations/a?wait=5", `{"keys":["k"]}`)
	wantResponse(t, http.StatusAccepted, "waiting", http.MethodPut, api, "/v1/reservations/a", `{"keys":["k"],"queue": true}`)
}

func TestEachHTTPListenerPointsToTheOther(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		env          []string
		change, read int
	}{
		{nil, http.StatusForbidden, http.StatusNotFound},
		{[]string{"ADMIN_TOKEN=" + gateAdminToken, "CLIENT_TOKENS=the-token-of-a-client"}, http.StatusUnauthorized, http.StatusUnauthorized},
	} {
		at := freeNodePorts(t, 1)[0]
		api, admin := daemon.Loopback(at.HTTP()), daemon.Loopback(at.Admin)
		lockServer(t, at, append(c.env, "HTTP_BIND="+api)...)
		awaitReadiness(t, at, "ready\n")
		status, text := call(t, http.MethodPut, admin, "/v1/reservations/a", `{"keys":["k"]}`)
		if status != c.change || !strings.Contains(text, "HTTP_BIND") || strings.Contains(strings.ToLower(text), "token") {
			t.Errorf("a reservation at the admin port: %d, %q", status, text)
		}
		wantResponse(t, c.read, "HTTP_BIND", http.MethodGet, admin, "/v1/reservations/a", "")
		wantResponse(t, c.read, "ADMIN_BIND", http.MethodGet, api, "/metrics", "")
		console{}.exits(t, exitBad, "is the HTTP API for reservations", "status --admin "+api)
		console{}.exits(t, exitGood, "ready", "status --admin "+admin)
	}
}

// TestAdviceForAFirstCluster makes each mistake, and then does what its message says.
func TestAdviceForAFirstCluster(t *testing.T) {
	slow.Test(t) // waits for the timeouts of silent ports
	t.Parallel()
	nodes := freeNodePorts(t, 6)
	cluster := clusterOf(nodes[:3]...)
	for _, at := range nodes[:3] {
		memberDaemon(t, at, cluster)
	}
	for _, at := range nodes[:3] {
		awaitReadiness(t, at, "not part of a cluster")
	}
	c := console{"CLUSTER": cluster, "TICKETING_ADDR": cluster, "ADMIN_BIND": daemon.Loopback(nodes[0].Admin)}
	c.exits(t, exitIndeterminate, "`ticketing init`; run `ticketing status`", "lock k --wait 3 -- true")
	c.exits(t, exitBad, "run `ticketing init` once", "status")
	c.exits(t, exitGood, "bootstrapped", "init")
	c.exits(t, exitGood, "", "lock k --wait 60 -- true")

	t.Run("ports", func(t *testing.T) { tryEveryPort(t, nodes[0]) })

	memberDaemon(t, nodes[3], clusterOf(nodes[:5]...))
	if why := awaitReadiness(t, nodes[3], "#change-the-number-of-nodes"); strings.Contains(why, "members replace") {
		t.Errorf("a node of a longer list is told to replace a member: %s", why)
	}

	memberDaemon(t, nodes[5], clusterOf(nodes[0], nodes[1], nodes[5]))
	why := awaitReadiness(t, nodes[5], "which removes that member")
	c.exits(t, exitGood, daemon.Loopback(nodes[5].Client), regexp.MustCompile("members replace [^`]+").FindString(why))
}

// tryEveryPort gives each flag each port of a member.
func tryEveryPort(t *testing.T, at daemon.Ports) {
	for _, flag := range []struct {
		command, advice string
		right, code     int
	}{
		{"lock k --wait 12 --servers %s -- true", "client port (BIND", at.Client, exitNotConnected},
		{"status --live --admin %s", "admin port (ADMIN_BIND", at.Admin, exitBad},
		{"members --peer %s", "peer port (the client port plus", at.Peer, exitBad},
	} {
		for _, port := range []int{at.Client, at.Admin, at.Peer, at.HTTP()} {
			line := fmt.Sprintf(flag.command, daemon.Loopback(port))
			t.Run(line, func(t *testing.T) {
				t.Parallel()
				if port == flag.right {
					console{}.exits(t, exitGood, "", line)
				} else {
					console{}.exits(t, flag.code, flag.advice, line)
				}
			})
		}
	}
}

func TestTheExamplesOfTheDaemonsHelp(t *testing.T) {
	t.Parallel()
	before, _, _ := strings.Cut(settings.Help(), "\nUsage:")
	_, examples, _ := strings.Cut(before, "\nExamples:\n")
	standalone, cluster, _ := strings.Cut(examples, "\n\n")
	for _, example := range []string{standalone, cluster} {
		nodes, home := freeNodePorts(t, 3), t.TempDir()
		local := strings.NewReplacer(":6225", fmt.Sprint(":", nodes[0].Peer), ":5290", fmt.Sprint(":", nodes[0].HTTP()),
			":5225", fmt.Sprint(":", nodes[0].Client), ":5226", fmt.Sprint(":", nodes[1].Client), ":5227", fmt.Sprint(":", nodes[2].Client))
		first := daemon.Loopback(nodes[0].Client)
		for line := range strings.Lines(local.Replace(example)) {
			program, args, _ := strings.Cut(strings.TrimSpace(line), " ")
			switch program {
			case "ticketingd":
				p, err := daemon.Start(daemon.Options{Bin: productPath(t), Args: strings.Fields(args), Env: []string{"BIND=" + first, "ADMIN_BIND=off", "HOME=" + home}})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(p.Kill)
			case "ticketing":
				console{}.exits(t, exitGood, "bootstrapped", args+" --wait 60")
			}
		}
		console{}.exits(t, exitGood, "", "lock k --wait 60 --servers "+first+" -- true")
	}
}
