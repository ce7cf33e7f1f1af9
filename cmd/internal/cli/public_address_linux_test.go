package cli

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// The test has these addresses in a network namespace, which reaches nothing else.
const (
	publicHost  = "203.0.113.7"
	privateHost = "10.0.0.7"
	ownNetwork  = "ip link set lo up && ip address add " + publicHost + " dev lo && ip address add " + privateHost + " dev lo"
)

// tokenTrap returns the address of a listener without TLS, and notes whether it has read the secret.
func tokenTrap(t *testing.T, host string) (address string, arrived *atomic.Bool) {
	arrived = new(atomic.Bool)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Authorization"), secret) {
			arrived.Store(true)
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusNotFound)
		code := "not_found"
		if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/v1/semaphores/") {
			code = "unknown_semaphore"
		}
		w.Write([]byte(`{"code":"` + code + `"}`))
	}))
	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	return listener.Addr().String(), arrived
}

func TestAdminTokenStaysOffPublicAddresses(t *testing.T) {
	t.Parallel()
	ondisk.OnMount(t, ownNetwork, func(dir string) {
		_, locks := lockServer(t, freeNodePorts(t, 1)[0])
		for _, line := range []string{
			"ticketing status --admin ADDRESS",
			"ticketing semaphore pause door --admin http://ADDRESS",
			"ticketing gate --check-config --data-dir DIR --forward-auth --rate 5/s --ticketing ADDRESS --admin ADDRESS",
			"ticketing drill --buyers 1 --connections 1 --servers " + locks["TICKETING_ADDR"] + " --admin ADDRESS",
			"ticketing drill --semaphore --buyers 1 --servers ADDRESS --admin ADDRESS",
			"ticketingd backup --from ADDRESS DIR/copy",
		} {
			for _, c := range []struct {
				host, tls string
				arrives   bool
			}{{publicHost, "", false}, {publicHost, "off", true}, {privateHost, "", true}} {
				address, arrived := tokenTrap(t, c.host)
				words := strings.Fields(strings.NewReplacer("ADDRESS", address, "DIR", t.TempDir()).Replace(line))
				env := console{"HOME": dir, "TICKETING_ADMIN_TOKEN": secret, "TICKETING_TLS": c.tls, "TICKETING_GATE_SECRET": strings.Repeat("s", 40)}
				cmd, out := env.program(t, words[1:]...)
				if words[0] == "ticketingd" {
					cmd.Path = productPath(t)
				}
				if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
					t.Fatal(err)
				}
				isExplained := strings.Contains(out.String(), "public address") && strings.Contains(out.String(), "TICKETING_TLS=off")
				if arrived.Load() != c.arrives || isExplained == c.arrives {
					t.Errorf("%s with %+v: the token has arrived: %v\n%s", line, c, arrived.Load(), out)
				}
			}
		}
	}, "--map-root-user", "--net")
}
