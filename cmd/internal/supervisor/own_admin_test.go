package supervisor

import (
	"strings"
	"testing"
)

// The Supervisor has no transport, so this sends nothing.
func TestNoSignInLinkLeadsBeyondLoopback(t *testing.T) {
	s := &Supervisor{own: &ownServer{admin: "192.0.2.1:5280"}}
	link, err := s.SignInLink(t.Context())
	if err == nil || !strings.Contains(err.Error(), "only on loopback") {
		t.Errorf("got the link %q and the error %v", link, err)
	}
}
