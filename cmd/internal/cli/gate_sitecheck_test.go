package cli

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func siteCheckFile(t *testing.T, text string) (path string) {
	path = filepath.Join(t.TempDir(), "file")
	err := os.WriteFile(path, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSiteCheckRejectsBadArguments(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") }))
	defer site.Close()
	host, empty := site.Listener.Addr().String(), siteCheckFile(t, "")
	staff := " --code-file " + siteCheckFile(t, "T3WB-X7ZC-4DMK-9NAH")
	for _, c := range []struct{ args, says string }{
		{staff, "1 to 10"},
		{strings.Repeat(site.URL+" ", 11) + staff, "1 to 10"},
		{site.URL + " " + host + staff, "URL 2: want an http"},
		{"http://sam:hidden@" + host + staff, "without credentials"},
		{site.URL + "/.gate/code?to=/#hidden" + staff, "not a staff link"},
		{site.URL, "--code-file must"},
		{site.URL + " --code-file " + empty, "--code-file: "},
		{site.URL + " --code-file " + empty + ".missing", "--code-file: "},
		{site.URL + staff + " --address here", "--address must"},
		{site.URL + staff + " --ca " + empty, "--ca: "},
	} {
		code, _, errs := console{}.run(strings.Fields("gate check " + c.args)...)
		if code != exitUsage || !strings.Contains(errs, c.says) || strings.Contains(errs, "hidden") {
			t.Errorf("%s: exit code %d, %q; want %q", c.args, code, errs, c.says)
		}
	}
}

func TestSiteCheckReportsAFailure(t *testing.T) {
	site := httptest.NewTLSServer(http.NotFoundHandler())
	defer site.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw})
	args := "gate check " + site.URL + " --code-file " + siteCheckFile(t, "T3WB-X7ZC-4DMK-9NAH") + " --ca " + siteCheckFile(t, string(ca))
	console{}.exits(t, exitBad, "FAIL  route       "+site.URL+": a request for /.gate/ gets status 404", args)

	code, out, _ := console{}.run(strings.Fields(args + " --json")...)
	if code != exitBad || !json.Valid([]byte(out)) {
		t.Fatalf("exit code %d, %s", code, out)
	}
	for _, field := range []string{
		`"passed": false`, `"failures": 1`, `"warnings": 0`, `"not_checked": [`, `"checks": [`,
		`"check": "route"`, `"url": "` + site.URL, `"status": "fail"`, `"detail": "a request`, `"cure": "Pass`,
	} {
		if !strings.Contains(out, field) {
			t.Errorf("no %s in %s", field, out)
		}
	}
}
