//go:build pretix

package e2e

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func views(names ...string) *regexp.Regexp {
	return regexp.MustCompile(`^(` + strings.Join(names, "|") + `)$`)
}

// Every view of pretix must be in one of these lists, so that a new version's routes get a decision.
var (
	sellingViews = views(`presale:event\.(cart\.(add|create|remove|voucher|clear|extend)|checkout(\.start)?)`)
	waitingViews = views(
		`presale:(index|organizer\.(index|accessibility)|event\.(index|redeem|seatingplan|timemachine|(cart\.)?download\.answer))`,
		`presale:(event|organizer)\.(ical.*|widget\.productlist|customer\..*)`, `presale:event\.payment\.unlock`,
	)
	neededViews = views(
		`(control|api-v1|plugins):.*`, `redirect(-api-version)?`, `cachedfile\.download`, `healthcheck`, `metrics`, `source`, `csp\.report`,
		`site\.webmanifest`, `javascript-catalog`, `js_helpers\..*`, `applepay\.association`, `presale:(locale\.set|robots\.txt|widget\.js)`,
		`presale:(event|organizer)\.(favicon|theme\.css|widget\.css|oauth2\..*)`,
		`presale:event\.(order.*|invoice\.download|resend_link|waitinglist.*|auth)`,
	)
)

// TestPretixPreset compares the preset with the URL tables of the main domain, an organizer's domain and an event's domain.
func TestPretixPreset(t *testing.T) {
	var routes []struct {
		Domain, Path, View string
		Disguised          bool
	}
	check(t, json.Unmarshal(output(t, pretixEnv(t), "python", "testdata/routes.py"), &routes))
	gate := runGate(t, nil, []string{"--forward-auth", "--preset", "pretix", "--ticketingd", program(t, buildServer)})
	proxy := gatetest.Browser{T: t, URL: "http://" + gate.Addr}

	counts := map[string]int{}
	for _, r := range routes {
		kind := "unclassified"
		switch {
		case sellingViews.MatchString(r.View):
			kind = "selling"
		case r.Disguised:
			continue
		case waitingViews.MatchString(r.View):
			kind = "waiting"
		case neededViews.MatchString(r.View), strings.HasPrefix(r.Path, "/control/"), strings.HasPrefix(r.Path, "/api/"):
			kind = "needed" // some samples of those two trees have values that reach no view
		}
		counts[kind]++
		verdict := proxy.Send(http.MethodGet, "/.gate/check", "X-Forwarded-Method: POST", "X-Forwarded-Uri: "+r.Path)
		open := verdict.Header.Get("Ticketing-Gate") == "open" // in an empty room, the others pass as private
		if kind == "unclassified" || open != (kind == "needed") {
			t.Errorf("%s %s (%s) is %s, and open is %t", r.Domain, r.Path, r.View, kind, open)
		}
	}
	t.Log(counts)
	if counts["selling"] == 0 || counts["waiting"] == 0 || counts["needed"] == 0 {
		t.Error("routes.py found too few routes")
	}
}
