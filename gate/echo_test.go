package gate

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	echoURI         = echo.Dir + "name?to=/"
	echoStaffCode   = "T3WB-X7ZC-4DMK-9NAH"
	echoPresaleCode = "7K3M-9QXA-B2CD-W4TZ"
)

func newEchoGate(t *testing.T) *testGate {
	list := func(code string) string {
		path := filepath.Join(t.TempDir(), "list.csv")
		must(t, os.WriteFile(path, []byte(code), 0o600))
		return path
	}
	return newSite(t, 1).gate(func(cfg *Config) { cfg.Staff, cfg.Codes = list(echoStaffCode), list(echoPresaleCode) })
}

func (g *testGate) echo(uri string, headers ...string) (r gatetest.Response, reply echo.Reply) {
	r = g.browser().Send("GET", uri, headers...)
	want(g.site.t, r, 200)
	must(g.site.t, json.Unmarshal([]byte(r.Body), &reply))
	return r, reply
}

func (g *testGate) seal(code string) string {
	_, greeting := g.echo(echoURI)
	sealed, err := echo.Seal(greeting, code)
	must(g.site.t, err)
	return sealed
}

func TestEchoAnswersEveryoneButStaffAlike(t *testing.T) {
	g := newEchoGate(t)
	expired := g.seal(echoStaffCode)
	g.site.advance(time.Hour)
	answer := func(sealed string) gatetest.Response {
		r, reply := g.echo(echoURI+"&door&delay_header=30s", echo.CodeHeader+": "+sealed)
		equal(t, "what a stranger sees", reply.Seen, nil)
		equal(t, "a stranger's door", reply.Door, nil)
		equal(t, "a stranger's cookie", r.Header.Get("Set-Cookie"), "")
		r.Header.Del("Date")
		r.Body = strings.Replace(r.Body, reply.Serial, "", 1)
		return r
	}

	began := time.Now()
	without := answer("")
	for _, sealed := range []string{g.seal(echoPresaleCode), g.seal("NOT-A-LISTED-CODE"), g.seal(""), expired, echoStaffCode} {
		if got := answer(sealed); !reflect.DeepEqual(got, without) {
			t.Errorf("got %+v, want %+v", got, without)
		}
	}
	equal(t, "a stranger is delayed", time.Since(began) >= realtime.Limit(echo.MaxDelay), false)
	want(t, g.browser().Send("POST", echoURI), 405, "Allow: GET")
	g.site.wantRoom(0, 0)
	g.site.wantShopUntouched()
}

func TestEchoDescribesTheRequestToStaff(t *testing.T) {
	g := newEchoGate(t)
	sealed := g.seal(echoStaffCode)
	r, _ := g.echo(echoURI, echo.CodeHeader+": "+sealed, "Authorization: hidden", "X-Origin-Key: hidden", "Cookie: session=hidden",
		"X-Forwarded-For: 203.0.113.9, 198.51.100.7", "X-Forwarded-Proto: https", "X-Forwarded-Host: Shop.test")
	want(t, r, 200, "Set-Cookie: ", `"client":"198.51.100.7/32"`, `"first_hop":"203.0.113.9"`, `"host":"shop.test"`, `"https":true`)
	equal(t, "other headers are quoted", strings.Contains(r.Body, "hidden"), false)
	g.site.wantLog("a staff code is in use", 1)
	g.site.wantLog(sealed, 0)
	g.site.wantRoom(0, 0)
}

func TestAStoppingGateCompletesADelayedEcho(t *testing.T) {
	g := newEchoGate(t)
	request, err := http.NewRequestWithContext(t.Context(), "GET", g.url+echoURI+"&delay_body=30s", nil)
	must(t, err)
	request.Header.Set(echo.CodeHeader, g.seal(echoStaffCode))
	response, err := new(http.Transport).RoundTrip(request)
	must(t, err)
	defer response.Body.Close()
	eventually(t, "the echo is held", func() bool { return g.allowances.held.inUse() == 1 })

	g.stop()
	body, err := io.ReadAll(response.Body)
	must(t, err)
	equal(t, "the body is whole", json.Valid(body), true)
	g.site.wantLog("still in progress", 0)
}
