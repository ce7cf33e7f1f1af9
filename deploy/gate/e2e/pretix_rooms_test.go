//go:build pretix

package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

const (
	jazzPath   = "/club/jazz/"
	memberCode = "7K3M-9QXA-B2CD-W4TZ"
)

// TestPretixRooms sells a gig, first to members and then to everyone, while a jazz night is on sale too. The gates never restart.
func TestPretixRooms(t *testing.T) {
	shop := startPretix(t)
	fronts := allFronts()
	for _, name := range slices.Sorted(maps.Keys(fronts)) {
		t.Run(name, func(t *testing.T) {
			v := startVenue(t, fronts[name], shop)
			member, buyer := name+"-member@example.com", name+"-buyer@example.com"
			v.sellToMember(member)
			v.sellBothEvents(buyer)
			want := []string{"gig:" + member, "jazz:" + buyer, "gig:" + buyer}
			if got := shop.ordersByEvent(t, name); !slices.Equal(got, want) {
				t.Errorf("orders: %q, want %q", got, want)
			}
		})
	}
}

// venue is a site whose gates share a calendar of three rooms. Their doors are closed at first.
type venue struct {
	*site
	dir, home string
}

func startVenue(t *testing.T, f front, shop *pretix) *venue {
	t.Helper()
	v := &venue{dir: t.TempDir()}
	write(t, v.dir, "members.csv", memberCode)
	calendar := v.schedule(t, time.Now().Add(time.Hour))
	v.site = startSite(t, f, 1, shop.address, "--rooms", calendar, "--preset", "pretix", "--done", pretixDone)
	v.home = origin(v.front)
	for _, room := range []string{"presale", "gig", "jazz"} {
		v.setCapacity(room, 0)
	}
	return v
}

// schedule sets the time at which the presale hands over to the general sale, and returns the calendar's path.
func (v *venue) schedule(t *testing.T, handover time.Time) string {
	t.Helper()
	at := handover.Format(time.RFC3339)
	rows := []string{
		"room,paths,from,until,title,codes",
		"presale," + eventPath + ",," + at + ",Gig for members,members.csv",
		"gig," + eventPath + "," + at + ",,Gig for everyone,",
		"jazz," + jazzPath + ",,,Jazz night,",
	}
	path := filepath.Join(v.dir, "rooms.csv")
	check(t, os.Rename(write(t, v.dir, "rooms.new", strings.Join(rows, "\n")+"\n"), path))
	return path
}

func (v *venue) sellToMember(email string) {
	p := browse(v.t, v.home+"/.gate/code?to="+eventPath+"#"+memberCode)
	p.Click("#submit")
	waitFirstIn(p, "Gig for members")
	v.admitAndSell(p, "presale", email)
}

// sellBothEvents takes a buyer without a code through both rooms, in two tabs of one browser.
func (v *venue) sellBothEvents(email string) {
	p := webdriver.OpenChromium(v.t, "about:blank")
	jazzTab := openTab(p, v.home+jazzPath)
	jazzPlace := waitFirstIn(p, "Jazz night")
	gigTab := openTab(p, v.home+eventPath)
	loaded(p, "input#code")

	v.schedule(v.t, time.Now().Add(3*time.Second))
	gigPlace := waitFirstIn(p, "Gig for everyone")

	switchTab(p, jazzTab)
	p.Ask("/refresh", map[string]any{}, nil)
	p.Text("#reference", "^"+jazzPlace+"$")
	v.setCapacity("jazz", 1)
	loaded(p, "#btn-add-to-cart")
	v.wantNoGigCart(p)
	v.admitAndSell(p, "jazz", email)

	switchTab(p, gigTab)
	p.Ask("/refresh", map[string]any{}, nil)
	p.Text("#reference", "^"+gigPlace+"$")
	v.admitAndSell(p, "gig", email)
}

// wantNoGigCart checks that a buyer who is inside the jazz room cannot fill the gig's cart.
func (v *venue) wantNoGigCart(p *webdriver.Page) {
	v.t.Helper()
	for path, want := range map[string]int{
		eventPath + "cart/add":         http.StatusTooManyRequests,
		jazzPath + "..%2Fgig/cart/add": http.StatusBadRequest,
	} {
		var status int
		p.Eval(fmt.Sprintf("fetch(%q, {method: 'POST'}).then(response => response.status)", path), &status)
		if status != want {
			v.t.Errorf("POST %s from the jazz room: status %d, want %d", path, status, want)
		}
	}
}

// admitAndSell opens a room for its one buyer, and returns when the order has freed the permit.
func (v *venue) admitAndSell(p *webdriver.Page, room, email string) {
	v.setCapacity(room, 1)
	reachConfirmation(p, email)
	confirm(p)
	await(v.t, "an empty room "+room, func() bool {
		door, err := v.leader().Semaphore(http.MethodGet, room, "")
		return err == nil && door.Held+door.Offered+door.Waiting == 0
	})
}

func (v *venue) setCapacity(room string, capacity int) {
	v.t.Helper()
	_, err := v.leader().Semaphore(http.MethodPatch, room, fmt.Sprintf(`{"capacity": %d}`, capacity))
	check(v.t, err)
}

// waitFirstIn waits until the tab is first in the queue of the room with the title, and returns its reference.
func waitFirstIn(p *webdriver.Page, title string) string {
	p.Text("main", title)
	p.Text("#position", "^1$")
	return p.Text("#reference", ".")
}

// openTab loads url in a new tab, which becomes the current one, and returns its handle.
func openTab(p *webdriver.Page, url string) string {
	var tab struct{ Handle string }
	p.Ask("/window/new", map[string]any{"type": "tab"}, &tab)
	switchTab(p, tab.Handle)
	loadStill(p, url)
	return tab.Handle
}

func switchTab(p *webdriver.Page, handle string) {
	p.Ask("/window", map[string]any{"handle": handle}, nil)
}

// ordersByEvent is orders with the event before each address, as in "gig:ann@example.com".
func (p *pretix) ordersByEvent(t *testing.T, prefix string) []string {
	t.Helper()
	query := fmt.Sprintf(`SELECT slug || ':' || email FROM pretixbase_order o JOIN pretixbase_event e ON e.id = event_id
		WHERE starts_with(email, '%s') ORDER BY o.id`, prefix)
	return strings.Fields(string(output(t, nil, "psql", "--tuples-only", "--command", query, p.database)))
}
