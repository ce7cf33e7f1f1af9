package supervisor

import (
	"net/netip"
	"testing"
	"time"
)

func TestRememberedAdminPortYieldsToTheAPI(t *testing.T) {
	o, err := newOwnServer(&Config{Visit: time.Minute})
	must(t, err)
	apiPort := netip.MustParseAddrPort(o.api).Port()
	_, err = o.preferAdminPort(t.Context(), int(apiPort))
	must(t, err)
	for _, release := range o.portClaims {
		release()
	}
	if o.admin == o.api {
		t.Errorf("both listeners have the address %s", o.api)
	}
}
