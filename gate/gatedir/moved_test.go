package gatedir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// machine has the default directories of several ports, and a clock that a test advances.
type machine struct {
	t      *testing.T
	parent string
	now    time.Time
}

var shopSite = Site{Shop: "http://127.0.0.1:8345", Semaphore: "door"}

func newMachine(t *testing.T) *machine { return &machine{t, t.TempDir(), time.Now()} }

func (m *machine) dir(port int) Dir { return At(filepath.Join(m.parent, NameFor(port))) }

// start leaves the files of a gate whose sale lasts that long.
func (m *machine) start(port int, site Site, lasts time.Duration) (stop func()) {
	m.t.Helper()
	m.now = m.now.Add(time.Minute)
	d := m.dir(port)
	sale := d.FirstSale(site, m.now)
	sale.Until = m.now.Add(lasts)
	stop, err := d.Publish(Access{Admin: "127.0.0.1:1"})
	err = errors.Join(err, d.WriteState(State{Flags: Flags{Semaphore: site.Semaphore, OwnServer: true}}), d.WriteSale(sale))
	if err := errors.Join(err, os.Chtimes(d.file(StateFile), m.now, m.now)); err != nil {
		m.t.Fatal(err)
	}
	return stop
}

func (m *machine) wantRefused(port int, site Site, want bool) {
	m.t.Helper()
	if err := m.dir(port).CheckOtherPorts(site, m.now); errors.Is(err, ErrMoved) != want {
		m.t.Errorf("port %d should be refused: %t; got %v", port, want, err)
	}
}

func TestOnlyTheSitesOwnSaleObstructsANewPort(t *testing.T) {
	m := newMachine(t)
	m.wantRefused(2, shopSite, false)
	stop := m.start(1, shopSite, time.Hour)
	m.wantRefused(2, shopSite, true)
	stop()
	m.wantRefused(2, shopSite, true)
	m.wantRefused(1, shopSite, false)
	for _, other := range []Site{{"http://127.0.0.1:9", "door", ""}, {shopSite.Shop, "side", ""}, {shopSite.Shop, "door", "/jazz"}} {
		m.wantRefused(2, other, false)
	}
	m.now = m.now.Add(time.Hour)
	m.wantRefused(2, shopSite, false)
}

func TestAReturnToAFormerPortIsRefusedOnce(t *testing.T) {
	m := newMachine(t)
	m.start(1, shopSite, 0)()
	m.start(2, shopSite, time.Hour)()
	m.wantRefused(1, shopSite, true)
	m.start(1, shopSite, time.Hour)()
	m.wantRefused(1, shopSite, false)
	m.wantRefused(2, shopSite, false)
}

func TestGatesThatHaveRunSideBySideRestartInAnyOrder(t *testing.T) {
	m := newMachine(t)
	behindProxy := Site{Semaphore: "door"}
	stop := m.start(1, behindProxy, time.Hour)
	m.wantRefused(2, behindProxy, false)
	m.start(2, behindProxy, time.Hour)()
	stop()
	for _, port := range []int{2, 1, 2, 2, 1} {
		m.wantRefused(port, behindProxy, false)
		m.start(port, behindProxy, time.Hour)()
	}
}

func TestDirectoryWithoutARecordCountsOnlyBriefly(t *testing.T) {
	m := newMachine(t)
	m.start(3, shopSite, 0)()
	m.start(1, shopSite, 0)()
	if err := os.Remove(m.dir(1).file(SaleFile)); err != nil {
		t.Fatal(err)
	}
	m.wantRefused(2, shopSite, true)
	m.wantRefused(3, shopSite, false)
	m.wantRefused(2, Site{Semaphore: "side"}, false)
	m.now = m.now.Add(2 * upgradePatience)
	m.wantRefused(2, shopSite, false)
}
