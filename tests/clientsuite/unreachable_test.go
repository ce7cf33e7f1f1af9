package clientsuite

import (
	"io"
	"log"
	"net"
	"net/http/httptest"
	"regexp"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// secretID stands for a session's ID, which no message may contain.
const secretID = "session-4f9a2c"

// failure returns what a driver prints about a creation that fails at these addresses.
func (s *stage) failure(addresses ...string) string {
	s.t.Helper()
	d := s.open(strings.Join(addresses, ",") + " retry=4")
	d.send("create " + secretID + " keys=" + seat)
	return strings.Join(d.expect("done"), " ")
}

// expectAddressFirst checks a message that has to begin with the address. Each driver quotes it or names its type.
func (s *stage) expectAddressFirst(printed, address, cause string) {
	s.t.Helper()
	want := `^(indeterminate|error) [^:]*(["']|Exception: )` + regexp.QuoteMeta(address) + `: [^;]*(?i:` + cause + `)[^;]*; [^;]*--http-bind`
	if !regexp.MustCompile(want).MatchString(printed) {
		s.t.Errorf("the driver printed %q, want %s", printed, want)
	}
	if strings.Contains(printed, s.token) || strings.Contains(printed, secretID) {
		s.t.Errorf("a secret is in %q", printed)
	}
}

// expectDoubt checks whether a message says that the outcome is unknown.
func (s *stage) expectDoubt(printed string, want bool) {
	s.t.Helper()
	if regexp.MustCompile(`outcome (is )?unknown`).MatchString(printed) != want {
		s.t.Errorf("the driver printed %q; want an unknown outcome: %v", printed, want)
	}
}

func (s *stage) closedPort() string {
	ports, err := daemon.FreePorts(1)
	must(s.t, err)
	return "http://" + daemon.Loopback(ports[0].Client)
}

func unreachable(s *stage) {
	untrusted := httptest.NewUnstartedServer(nil)
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	silent, err := net.Listen("tcp", daemon.Loopback(0)) // it never completes a handshake
	must(s.t, err)
	defer silent.Close()
	closed, stalled := s.closedPort(), "https://"+silent.Addr().String()

	printed := s.failure(closed, untrusted.URL, stalled)
	s.expectAddressFirst(printed, closed, "refused")
	s.expectDoubt(printed, false)
	for address, cause := range map[string]string{untrusted.URL: "certif", stalled: "time"} {
		if !regexp.MustCompile(regexp.QuoteMeta(address) + `: [^;]*(?i:` + cause + `)`).MatchString(printed) {
			s.t.Errorf("%q lacks %s with its cause", printed, address)
		}
	}
}

func lockPort(s *stage) {
	address := "http://" + s.node.Addr
	printed := s.failure(address)
	s.expectAddressFirst(printed, address, "lock protocol")
	s.expectDoubt(printed, false)
}

func lostThenUnreachable(s *stage) {
	s.always(create, afterEffect(cut))
	s.expectDoubt(s.failure(s.url, s.closedPort(), "http://"+s.node.Addr), true)
}
