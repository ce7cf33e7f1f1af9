package cli

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	podName         = "ticketing-0.ticketing.test"
	podClientToken  = "a-client-token-for-tests"
	podMetricsToken = "a-metrics-token-for-tests"
)

// pod is a node with TLS that listens on all addresses, and has its secrets in files.
type pod struct {
	t     *testing.T
	dir   string
	ports daemon.Ports
	ca    *authority.Authority
}

func startPod(t *testing.T) *pod {
	p := &pod{t: t, dir: t.TempDir(), ports: freeNodePorts(t, 1)[0], ca: authority.New()}
	cert, key := p.ca.FilesFor("node", time.Now().Add(time.Hour), podName)
	p.write("ca", string(p.ca.File()))
	node, err := daemon.Start(daemon.Options{Bin: productPath(t), Env: []string{
		fmt.Sprint("BIND=:", p.ports.Client), fmt.Sprint("ADMIN_BIND=:", p.ports.Admin), fmt.Sprint("HTTP_BIND=:", p.ports.HTTP()),
		"TLS_CERT=" + p.write("cert", string(cert)), "TLS_KEY=" + p.write("key", string(key)),
		"CLIENT_TOKENS_FILE=" + p.write("client-tokens", podClientToken),
		"ADMIN_TOKEN_FILE=" + p.write("admin-token", gateAdminToken),
		"METRICS_TOKEN_FILE=" + p.write("metrics-token", podMetricsToken),
		"DATA_DIR=" + p.path("data"), "PERSIST=all",
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Kill)
	eventually(t, "the node is ready", realtime.Hang, func() bool { return p.get(p.ports.Admin, "/readyz", gateAdminToken) == http.StatusOK })
	return p
}

func (p *pod) path(name string) string { return filepath.Join(p.dir, name) }

// write replaces a file in one step, and returns its path.
func (p *pod) write(name, content string) string {
	if err := os.WriteFile(p.path("next"), []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	if err := os.Rename(p.path("next"), p.path(name)); err != nil {
		p.t.Fatal(err)
	}
	return p.path(name)
}

// get returns the status of a request, or 0. Its Host makes the node ask for a token even on loopback.
func (p *pod) get(port int, path, token string) int {
	r, _ := http.NewRequest(http.MethodGet, "https://"+daemon.Loopback(port)+path, http.NoBody)
	r.Host = "a-service"
	r.Header.Set("Authorization", "Bearer "+token)
	transport := http.Transport{TLSClientConfig: &tls.Config{RootCAs: p.ca.Roots()}, DisableKeepAlives: true}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

// unnamedAdmin returns an address of the admin listener that the certificate lacks.
func (p *pod) unnamedAdmin() string { return fmt.Sprint("localhost:", p.ports.Admin) }

func (p *pod) console() console {
	return console{
		"ADMIN_BIND": p.unnamedAdmin(), "ADVERTISE": podName + ":5225", "TICKETING_TLS": p.path("ca"), "ADMIN_TOKEN_FILE": p.path("admin-token"),
	}
}

func TestCommandsInAPodVerifyItsAdvertisedName(t *testing.T) {
	p := startPod(t)
	p.console().exits(t, exitGood, "ready", "status")
	p.console().exits(t, exitGood, "77", "semaphore set door --capacity 77")
	for name, value := range map[string]string{"ADVERTISE": "other.test", "TICKETING_TLS": p.write("other", string(authority.New().File()))} {
		env := p.console()
		env[name] = value
		env.exits(t, exitBad, "certificate", "status")
	}
}

func TestEmptyHostServesBothFamilies(t *testing.T) {
	trial, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("this host has no IPv6")
	}
	_ = trial.Close()
	expectListenersAt(t, "127.0.0.1", "::1")
}

// expectListenersAt starts a node and a gate whose addresses have no host, and connects to each port.
func expectListenersAt(t *testing.T, hosts ...string) {
	p := startPod(t)
	gate := freeNodePorts(t, 1)[0]
	startGate(t, fmt.Sprintf("--off --forward-auth --listen :%d --metrics :%d", gate.Client, gate.Admin))
	for _, port := range []int{p.ports.Client, p.ports.Admin, p.ports.HTTP(), gate.Client, gate.Admin} {
		for _, host := range hosts {
			conn, err := net.Dial("tcp", net.JoinHostPort(host, fmt.Sprint(port)))
			if err != nil {
				t.Fatal(err)
			}
			conn.Close()
		}
	}
}

func TestMetricsTokenIsReloaded(t *testing.T) {
	p := startPod(t)
	scrape := func(token string) int { return p.get(p.ports.Admin, "/metrics", token) }
	if status := scrape(podMetricsToken); status != http.StatusOK {
		t.Fatalf("the first token gets %d", status)
	}
	p.write("metrics-token", "the-next-metrics-token")
	eventually(t, "the first token is rejected", realtime.Hang, func() bool { return scrape(podMetricsToken) == http.StatusUnauthorized })
	if status := scrape("the-next-metrics-token"); status != http.StatusOK {
		t.Errorf("the next token gets %d", status)
	}
}

func TestBackupOverTLSRecoversFromStandardInput(t *testing.T) {
	p := startPod(t)
	p.console().exits(t, exitGood, "door", "semaphore set door --capacity 1")
	backup := exec.Command(productPath(t), "backup", "--from", p.unnamedAdmin(), "--server-name", podName, p.path("backup.tgz"))
	backup.Env = []string{"TICKETING_TLS=" + p.path("ca"), "ADMIN_TOKEN_FILE=" + p.path("admin-token")}
	if out, err := backup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	content, err := os.ReadFile(p.path("backup.tgz"))
	if err != nil {
		t.Fatal(err)
	}
	recovery := exec.Command(productPath(t), "recover", "-", p.path("new"))
	recovery.Stdin = strings.NewReader(string(content))
	if out, err := recovery.CombinedOutput(); err != nil || !strings.Contains(string(out), "1 kept, 1 of them paused") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestInitWaitsLongerForNames(t *testing.T) {
	for _, c := range []struct {
		peer, cluster string
		want          time.Duration
	}{
		{"127.0.0.1:6225", "", startPatience},
		{"", "[::1]:5225,localhost:5226,10.0.0.3", startPatience},
		{"ticketing-0", "", peers.NameDelay},
		{"127.0.0.1:6225", "a,b,c", peers.NameDelay},
	} {
		w := World{Environ: func(name string) (string, bool) { return c.cluster, name == "CLUSTER" }}
		if got := w.initPatience(c.peer); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
