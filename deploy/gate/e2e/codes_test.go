package e2e

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestCodesThroughProxies(t *testing.T) {
	const code = "7K3M-9QXA-B2CD-W4TZ"
	for name, f := range allFronts() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shop := httptest.NewServer(http.HandlerFunc(tellEntry))
			t.Cleanup(shop.Close)
			dir := t.TempDir()
			s := startSite(t, f, 1, shop.Listener.Addr().String(),
				"--codes", write(t, dir, "codes.csv", code), "--staff", write(t, dir, "staff.csv", staffCode))
			for sent, want := range map[string]string{code: "admitted; visit=", staffCode: "staff", "NOT-A-LISTED-CODE": `"state":"code"`} {
				b := &gatetest.Browser{T: t, URL: "http://" + s.front}
				if form := b.Visit("/"); form.Status != http.StatusTooManyRequests || form.Place().State != "code" {
					t.Fatalf("without a code: %d %s", form.Status, form.Body)
				}
				b.SendCode(sent, "Sec-Fetch-Mode: navigate", "Origin: "+b.URL)
				await(t, want, func() bool { return strings.Contains(b.Visit("/").Body, want) })
			}
			s.wantRoom(1, 0)
		})
	}
}
