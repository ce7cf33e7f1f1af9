package settings

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func TestASecretInPlaceOfAFileIsNeverShown(t *testing.T) {
	const core = "Zk3q9Xw"
	cert, key := writePair(t, authority.New(), t.TempDir(), "member")
	member := []string{
		"CLUSTER=127.0.0.1:5225,a:1,a:2", "TLS_CERT=" + cert, "TLS_KEY=" + key, "PEER_TLS_CERT=" + cert, "PEER_TLS_KEY=" + key,
	}
	for _, r := range table {
		if !r.path || r.name == "DATA_DIR" || r.name == "AUDIT_DIR" {
			continue
		}
		for _, secret := range []string{
			core, "/" + core + "/a+b=", "=" + core, `"` + core, "hvs." + core, strings.Repeat(core, 700),
			"-----BEGIN PRIVATE KEY-----\n" + core + "/x\n-----END PRIVATE KEY-----\n",
		} {
			for _, others := range [][]string{nil, member} {
				s, warnings, err := Load([]string{"--check-config"}, append(others, r.name+"="+secret))
				if said := fmt.Sprint(s.Report, warnings, err); strings.Contains(said, core) {
					t.Errorf("%s: %.300s", r.name, said)
				}
			}
		}
	}
}

func TestAMissingFileIsNamed(t *testing.T) {
	for _, path := range []string{filepath.Join(t.TempDir(), "absent", "token"), "./token", "token.txt", "/unmounted/tls.key"} {
		_, _, err := Load(nil, []string{"ADMIN_TOKEN_FILE=" + path})
		if ExitCode(err) != ExitFailure || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
