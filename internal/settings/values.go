package settings

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/input"
)

func span(low, high int) string { return fmt.Sprintf("%d..%d", low, high) }

func number(low, high int, set func(s *Settings, n int)) func(*Settings, string) error {
	return func(s *Settings, v string) error {
		n, ok := input.Count(v)
		if !ok || n < uint64(low) || n > uint64(high) {
			return fmt.Errorf("must be a whole number, %d..%d", low, high)
		}
		set(s, int(n))
		return nil
	}
}

var unitNames = map[time.Duration]string{time.Millisecond: "milliseconds", time.Second: "seconds", 24 * time.Hour: "days"}

// duration is number for a count of unit, which may also be written with another unit.
func duration(unit time.Duration, low, high int, set func(s *Settings, n int)) func(*Settings, string) error {
	return func(s *Settings, v string) error {
		d, ok := input.Duration(v, unit)
		n := int64(d / unit)
		if !ok || d%unit != 0 || n < int64(low) || n > int64(high) {
			return fmt.Errorf("must be a whole number of %s, %d..%d; the units ms, s, m, h and d are accepted", unitNames[unit], low, high)
		}
		set(s, int(n))
		return nil
	}
}

func text(field func(*Settings) *string) func(*Settings, string) error {
	return func(s *Settings, v string) error {
		*field(s) = v
		return nil
	}
}

func listen(field func(*Settings) *string) func(*Settings, string) error {
	return func(s *Settings, v string) error {
		if v == "" || input.IsOff(v) {
			*field(s) = ""
			return nil
		}
		addr := input.Address(strings.TrimPrefix(v, "http://"), noPort)
		if port, all := strings.CutPrefix(addr, "*:"); all {
			addr = ":" + port
		}
		if _, _, ok := splitAddress(addr); !ok || isSwitch(v) {
			return errors.New("must be host:port (port 0..65535) or off")
		}
		*field(s) = addr
		return nil
	}
}

// isSwitch reports whether v is a word such as on, off or 0, which must not be taken for a host or port.
func isSwitch(v string) bool {
	_, err := input.Bool(v)
	return err == nil || input.IsOff(v)
}

// noPort means that an address has no default port.
const noPort = -1

// withPort supplies a missing port, which may depend on earlier rows of the table.
func withPort(port func(*Settings) int, set func(*Settings, string) error) func(*Settings, string) error {
	return func(s *Settings, v string) error {
		if !isSwitch(v) {
			v = input.Address(v, port(s))
		}
		return set(s, v)
	}
}

func portOf(addr string, offset int) int {
	if _, port, _ := splitAddress(addr); port > 0 {
		return port + offset
	}
	return noPort
}

func peerPort(s *Settings) int  { return portOf(s.portBase(), s.PeerPortOffset) }
func adminPort(s *Settings) int { return portOf(s.portBase(), adminPortOffset) }

// address is for what other machines are told: a host that means something to them, and a port above 0.
func address(field func(*Settings) *string) func(*Settings, string) error {
	return func(s *Settings, v string) error {
		*field(s) = v
		return checkAddress(v)
	}
}

func checkAddress(v string) error {
	host, port, ok := splitAddress(v)
	if !ok || host == "" || port == 0 || len(v) > maxAddressBytes {
		return fmt.Errorf("must be a host:port that others can connect to (port 1..65535, at most %d bytes)", maxAddressBytes)
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return errors.New("must be an address that others can connect to, not the wildcard for all interfaces")
	}
	return nil
}

func splitAddress(v string) (host string, port int, ok bool) {
	host, digits, err := net.SplitHostPort(v)
	if err != nil || strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' }) {
		return "", 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	return host, int(n), err == nil
}

func oneOf(v, no, yes string) (bool, error) {
	v = strings.ToLower(v)
	if v != no && v != yes {
		return false, notOneOf(v, no, yes)
	}
	return v == yes, nil
}

func notOneOf(v string, choices ...string) error {
	last := len(choices) - 1
	message := "must be " + strings.Join(choices[:last], ", ") + " or " + choices[last]
	if similar := input.Suggest(v, choices); similar != "" {
		message += "; did you mean " + similar + "?"
	}
	return errors.New(message)
}

func setTLSMinVersion(s *Settings, v string) error {
	switch strings.TrimLeft(strings.TrimPrefix(strings.ToLower(v), "tls"), " v") {
	case "1.2":
		s.TLSMinVersion = tls.VersionTLS12
	case "1.3":
		s.TLSMinVersion = tls.VersionTLS13
	default:
		return errors.New("must be 1.2 or 1.3")
	}
	return nil
}

func setFirstToken(s *Settings, v string) error {
	s.AutoToken = autotoken.Is(v)
	if s.AutoToken {
		s.FirstToken = 1
		return nil
	}
	n, ok := input.Count(v)
	if !ok || n == 0 || n > lastFirstToken {
		return fmt.Errorf("must be a whole number, 1..%d, or auto", uint64(lastFirstToken))
	}
	s.FirstToken = n
	return nil
}

func setNodeName(s *Settings, v string) error {
	if len(v) > maxNodeNameBytes || strings.ContainsFunc(v, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("must be 1..%d printable ASCII characters without a space", maxNodeNameBytes)
	}
	s.NodeName = v
	return nil
}

func setCluster(s *Settings, v string) error {
	members := input.List(v)
	seen := make(map[string]bool, len(members))
	for i, m := range members {
		m = input.Address(m, defaultPort)
		if err := checkAddress(m); err != nil {
			return fmt.Errorf("member %d %w", i, err)
		}
		if seen[m] {
			return fmt.Errorf("member %d is listed twice", i)
		}
		seen[m], members[i] = true, m
	}
	if len(members) != 3 && len(members) != 5 {
		return fmt.Errorf("has %d members; must be 3 or 5 (an even size adds no fault tolerance, and a larger one adds latency)", len(members))
	}
	s.Cluster = members
	return nil
}

func setLogLevel(s *Settings, v string) error {
	switch strings.ToLower(v) {
	case "debug":
		s.LogLevel = slog.LevelDebug
	case "info":
		s.LogLevel = slog.LevelInfo
	case "warn", "warning":
		s.LogLevel = slog.LevelWarn
	case "error":
		s.LogLevel = slog.LevelError
	default:
		return notOneOf(v, "debug", "info", "warn", "error")
	}
	return nil
}
