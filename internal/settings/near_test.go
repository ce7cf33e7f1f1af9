package settings

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestOnlyLoopbackAddressesNeedNoToken(t *testing.T) {
	seeds.OnlyInAnyCase(t, "the host", "localhost", func(host string) bool { return OnLoopback(net.JoinHostPort(host, "5225")) })
	for host, want := range map[string]bool{
		"127.0.0.1": true, "127.255.255.254": true, "::1": true, "localhost": true,
		"": false, "0.0.0.0": false, "::": false, "::2": false, "::10": false, "1::1": false, "126.255.255.255": false, "128.0.0.0": false,
		"10.0.0.1": false, "fd00::1": false, "fe80::1": false, "127.0.0.1.example": false, "localhost.example": false, "a.localhost": false,
	} {
		address := net.JoinHostPort(host, "6000")
		if got := OnLoopback(address); got != want {
			t.Errorf("%s: on loopback %t", address, got)
		}
		for _, environ := range [][]string{
			{"BIND=" + address},
			{"BIND=127.0.0.1:5225", "HTTP_BIND=" + address},
			{"BIND=127.0.0.1:5225", "LISTEN_V3=" + address},
			{"BIND=127.0.0.1:5225", "LISTEN_0_3=" + address},
			{"BIND=127.0.0.1:5225", "LISTEN_0_1=" + address},
			{"BIND=127.0.0.1:5225", "CLUSTER=127.0.0.1:5225,127.0.0.1:5235,127.0.0.1:5245", "CLIENT_TOKENS=a-token-of-a-client", "PEER_BIND=" + address},
		} {
			if _, _, err := Load(nil, environ); (err == nil) != want {
				t.Errorf("%q: %v", environ, err)
			}
		}
	}
}

func TestOnlyEqualSecretsAreEqual(t *testing.T) {
	const token = "a-token-of-a-client"
	seeds.Only(t, "the secret", token, func(other string) bool { return NewSecret(token).equal(NewSecret(other)) })
}

func TestNoLineOfATokenFileInheritsFromAnother(t *testing.T) {
	const token = "a-token-of-a-client"
	path := filepath.Join(t.TempDir(), "tokens")
	text := token + " web Sale/ door# a. # retired\n" + token + "2\n" + token + "3 web2\nA" + token[1:] + " we sale/*\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s, _, err := Load(nil, []string{"CLIENT_TOKENS_FILE=" + path, "CLIENT_TOKENS=" + token + "," + token[:len(token)-1]})
	if err != nil {
		t.Fatal(err)
	}
	want := []Client{
		{Token: NewSecret(token), Name: "web", Prefixes: []string{"Sale/", "door#", "a."}, Retired: true},
		{Token: NewSecret(token + "2"), Name: nameless},
		{Token: NewSecret(token + "3"), Name: "web2"},
		{Token: NewSecret("A" + token[1:]), Name: "we", Prefixes: []string{"sale/"}},
		{Token: NewSecret(token[:len(token)-1]), Name: nameless},
	}
	same := func(a, b Client) bool {
		return a.Token.equal(b.Token) && a.Name == b.Name && slices.Equal(a.Prefixes, b.Prefixes) && a.Retired == b.Retired
	}
	if !slices.EqualFunc(s.Clients, want, same) {
		t.Errorf("got %+v, want %+v", s.Clients, want)
	}
}

// A prefix that were read as a comment or a wildcard would open all keys.
func TestAPrefixIsKeptAsItIsWritten(t *testing.T) {
	for _, prefix := range append(seeds.Near("sale/"), "#sale", ";sale", "//sale", "*sale", "sa*le") {
		if prefix == "" {
			continue
		}
		c, err := parseClient("a-token-of-a-client web " + prefix)
		if err != nil || !slices.Equal(c.Prefixes, []string{prefix}) {
			t.Errorf("%q: got %q, %v", prefix, c.Prefixes, err)
		}
	}
}
