package supervisor

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/child"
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

// placeAdmin returns a server that wants port for its dashboard, and the port that it gets without waiting.
func placeAdmin(t *testing.T, cfg Config, wanted int) (*ownServer, int) {
	t.Helper()
	o, err := newOwnServer(&cfg)
	must(t, err)
	t.Cleanup(o.stop)
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	port, err := o.preferAdminPort(impatient, wanted)
	must(t, err)
	return o, port
}

func TestRememberedAdminPortYieldsToAClaim(t *testing.T) {
	claimed, release, err := child.FreePort()
	must(t, err)
	defer release()
	if _, port := placeAdmin(t, Config{}, claimed); port == claimed {
		t.Error("the dashboard has taken a claimed port")
	}
	if _, port := placeAdmin(t, Config{DashboardPort: claimed}, claimed); port != claimed {
		t.Errorf("the dashboard has moved from the chosen port %d to %d", claimed, port)
	}
}

func TestRememberedAdminPortIsClaimedUntilTheGateStops(t *testing.T) {
	first, remembered := placeAdmin(t, Config{}, 0)
	first.stop()
	second, port := placeAdmin(t, Config{}, remembered)
	if port != remembered {
		t.Fatalf("the dashboard has moved from port %d to %d", remembered, port)
	}
	if release, ok := child.Claim(port); ok {
		release()
		t.Error("another program can claim the dashboard's port")
	}
	time.AfterFunc(predecessorPoll, second.stop)
	third, err := newOwnServer(&Config{})
	must(t, err)
	defer third.stop()
	port, err = third.preferAdminPort(t.Context(), remembered)
	must(t, err)
	if port != remembered {
		t.Errorf("after a handover, the dashboard has moved from port %d to %d", remembered, port)
	}
}

func TestDefaultAdminPortIgnoresUDP(t *testing.T) {
	for wanted := firstDashboardPort; wanted < firstDashboardPort+dashboardPorts; wanted++ {
		release, ok := child.Claim(wanted)
		if !ok {
			continue
		}
		_, port := placeAdmin(t, Config{}, wanted)
		release()
		if port != wanted {
			t.Errorf("the dashboard has moved from port %d to %d", wanted, port)
		}
		return
	}
	t.Fatal("no default port is free")
}
