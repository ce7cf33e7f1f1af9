package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

var entryName = regexp.MustCompile(`(?i)^ticketing.entry$`)

// tellEntry responds with every value that a shop could take for Ticketing-Entry, and with a Ticketing-End that ends nothing.
func tellEntry(w http.ResponseWriter, r *http.Request) {
	var entries []string
	for name, values := range r.Header {
		if entryName.MatchString(name) {
			entries = append(entries, values...)
		}
	}
	w.Header().Set("Ticketing-End", "0000-0000-0000.1")
	fmt.Fprint(w, strings.Join(entries, " | "))
}

// The files of 1.3.0 send no entry, and must let no forged one through.
func TestProxiesTellTheShopTheEntry(t *testing.T) {
	fronts := allFronts()
	for name, f := range forwardAuthFronts {
		f.release = "a3899a6"
		fronts[name+" as configured for 1.3.0"] = f
	}
	for name, f := range fronts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shop := httptest.NewServer(http.HandlerFunc(tellEntry))
			t.Cleanup(shop.Close)
			s := startSite(t, f, 1, shop.Listener.Addr().String(), "--open", "/open/")
			stranger := func() *gatetest.Browser { return &gatetest.Browser{T: t, URL: "http://" + s.front} }
			want := func(entry string, got gatetest.Response, claim ...string) {
				t.Helper()
				if f.release != "" {
					entry = ""
				}
				rejected := len(claim) > 0 && got.Status == http.StatusBadRequest
				told := got.Status == http.StatusOK && regexp.MustCompile("^"+entry+"$").MatchString(got.Body)
				if !rejected && !told {
					t.Errorf("with %q: %d %q, want %q", claim, got.Status, got.Body, entry)
				}
				if end := got.Header.Get("Ticketing-End"); end != "" && f.release == "" {
					t.Errorf("the client got Ticketing-End: %s", end)
				}
			}

			var page gatetest.Response
			await(t, "a guest", func() bool {
				page = stranger().Send(http.MethodGet, "/")
				return page.Status == http.StatusOK
			})
			want("guest", page)
			buyer := stranger()
			await(t, "the buyer in the shop", func() bool {
				page = buyer.Visit("/")
				return page.Status == http.StatusOK
			})
			want(`admitted; visit=[0-9A-Z-]{14}\.\d+`, page)
			want(page.Body, buyer.Send(http.MethodPost, "/open/"))
			want("open", stranger().Send(http.MethodPost, "/open/"))
			for _, claim := range [][]string{
				{"Ticketing-Entry: staff"}, {"Ticketing_Entry: staff"}, {"Ticketing.Entry: staff"}, {"Ticketing-Entry: "},
				{"Connection: ticketing-entry"},
				{"Connection: ticketing-entry", "Ticketing-Entry: staff"},
				{"Connection: Ticketing_Entry", "Ticketing_Entry: staff"},
				{"Connection: Upgrade, Ticketing-Entry", "Upgrade: websocket"},
			} {
				want("open", stranger().Send(http.MethodGet, "/open/", claim...), claim...)
				want(page.Body, buyer.Send(http.MethodGet, "/", claim...), claim...)
			}
		})
	}
}
