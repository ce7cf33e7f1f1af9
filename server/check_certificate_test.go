package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func TestCheckWarnsOfAnotherHostsPeerCertificate(t *testing.T) {
	cert, key := authority.New().Files("member")
	both := filepath.Join(t.TempDir(), "pem")
	if err := os.WriteFile(both, append(cert, key...), 0o600); err != nil {
		t.Fatal(err)
	}
	members := []string{"127.0.0.1:5225", "127.0.0.2:5225", "127.0.0.3:5225"}
	notes, err := Check(&settings.Settings{Advertise: members[1], Cluster: members, PeerTLSCert: both, PeerTLSKey: both})
	if err != nil || len(notes) != 1 || !strings.Contains(notes[0], "host, 127.0.0.2") {
		t.Errorf("notes %q, error %v", notes, err)
	}
}
