package gate

import (
	"net"
	"testing"
)

func TestShopIsPublicByItsAddress(t *testing.T) {
	for address, want := range map[string]bool{
		"https://198.51.100.10":        true,
		"198.51.100.10:8345":           true,
		"https://[2001:db8::1]":        true,
		"https://[::ffff:203.0.113.1]": true,
		"":                             false,
		"unix:/run/shop.sock":          false,
		"https://127.0.0.2":            false,
		"http://0.0.0.0:8345":          false,
		"http://10.0.0.1":              false,
		"http://100.64.0.1":            false,
		"http://[fd00::1]":             false,
		"http://[fe80::1%25eth0]":      false,
		"https://shop.test":            false,
	} {
		s, err := newShop(&Config{Shop: address})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.isPublic(); got != want {
			t.Errorf("--shop %q: public is %t, want %t", address, got, want)
		}
	}
}

func TestShopIsPublicByItsLatestConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	s, err := newShop(&Config{Shop: "localhost:" + port})
	if err != nil {
		t.Fatal(err)
	}
	s.noteAddress("198.51.100.10:" + port)
	if !s.isPublic() {
		t.Error("a name that has led to a public address is not public")
	}
	conn, err := s.dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if s.isPublic() {
		t.Error("a name that now leads to this host is still public")
	}
}
