package settings

import (
	"strings"
	"testing"
)

func TestHelpGroupsTheSettings(t *testing.T) {
	groups := map[string]string{}
	for paragraph := range strings.SplitSeq(Help(), "\n\n") {
		heading, rows, _ := strings.Cut(paragraph, ":\n")
		groups[heading] = "\n" + rows
	}
	for first, heading := range headings {
		if !strings.HasPrefix(groups[heading], "\n  "+first+" ") {
			t.Errorf("the group %q does not start with %s", heading, first)
		}
	}
	for name, heading := range map[string]string{
		"HTTP_BIND": "Client listeners", "TLS_KEY": "Client authentication and TLS", "MAX_WAITERS": "Limits",
		"DATA_DIR": "Storage and restarts", "PEER_TLS_CA": "Cluster", "AUDIT_DIR": "Administration and audit log",
		"BUSY_POLL": "Protocol and performance", "LOG_FORMAT": "Logging",
	} {
		if !strings.Contains(groups[heading], "\n  "+name+" ") {
			t.Errorf("%s is not in the group %q", name, heading)
		}
	}
}
