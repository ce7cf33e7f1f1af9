package webdriver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The gate's tests would still pass if a new Chromium ignored the setting.
func TestOnlyPartitionedCookiesReachAnotherSite(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		w.Header().Set("Access-Control-Allow-Credentials", "true")
		w.Header().Add("Set-Cookie", "plain=1; SameSite=None; Secure")
		w.Header().Add("Set-Cookie", "partitioned=1; SameSite=None; Secure; Partitioned")
		w.Header().Set("Content-Type", "text/plain")
		fmt.Fprint(w, "cookies: ", r.Header.Get("Cookie"))
	}))
	defer site.Close()
	request := fmt.Sprintf(`fetch(%q, {credentials: "include"})`, strings.Replace(site.URL, "127.0.0.1", "localhost", 1))

	for name, open := range map[string]func(*testing.T, string) *Page{"shell": Open, "Chromium": OpenChromium} {
		t.Run(name, func(t *testing.T) {
			var got string
			open(t, site.URL).Eval(request+".then(() => "+request+").then(response => response.text())", &got)
			if got != "cookies: partitioned=1" {
				t.Errorf("the other site got %q", got)
			}
		})
	}
}
