package gate

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const newSecret = "the-secret-after-a-rotation"

// The values come from Python's hmac. Shops keep their keys, so neither can change.
func TestSignatureKeepsItsFormat(t *testing.T) {
	const example = "0123456789abcdef"
	equal(t, "key", ShopKey(example), "d9bb30cce154d3640795e4714b75eef6e14dcf62219b76967d0b481daebc8b61")
	got := newShopKeys([]string{example}).sign("staff", time.Unix(1800000000, 0))
	equal(t, "signature", got, "1800000000 abeba5d2972b49e54a11481c87ce93e98aa053521f97d9b10d9349b202c1c22e")
}

// signed follows the reference, and not the code under test.
func signed(entry string, at time.Time, secrets ...string) string {
	value := fmt.Sprint(at.Unix())
	for _, secret := range secrets {
		mac := hmac.New(sha256.New, []byte(ShopKey(secret)))
		fmt.Fprintf(mac, "%d %s", at.Unix(), entry)
		value += fmt.Sprintf(" %x", mac.Sum(nil))
	}
	return value
}

// signatureShop responds with the signatures that it has got.
func (s *site) signatureShop() {
	s.shopURL = serve(s.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Told", r.Header.Get(entryHeader))
		w.Header()["Signed"] = r.Header[signatureHeader]
		fmt.Fprint(w, "<h1>Shop")
	}))
}

func wantSignature(b *gatetest.Browser, method, uri, signature string, headers ...string) {
	b.T.Helper()
	r := b.Send(method, uri, headers...)
	want(b.T, r, 200)
	equal(b.T, "signature of "+method+" "+uri, fmt.Sprint(r.Header["Signed"]), "["+signature+"]")
	equal(b.T, "signatures at the client", len(r.Header[signatureHeader]), 0)
}

func TestEveryEntryIsSignedWithEachSecret(t *testing.T) {
	s := newSite(t, 2)
	s.signatureShop()
	staff := newListFile(t, staffCode)
	rotating := func(cfg *Config) { cfg.Secrets = []string{newSecret, secret} }
	g := s.gate(rotating, staff.asStaff)
	both := func(entry string) string { return signed(entry, s.server.Now(), newSecret, secret) }

	buyer := g.admitted()
	wantSignature(buyer, "POST", "/", both(entryAdmitted+visitOf(buyer)))
	wantSignature(g.browser(), "POST", "/", both("guest"))
	wantSignature(g.withCode(staffCode), "POST", "/", both("staff"))
	s.pause()
	s.advance(time.Minute)
	wantSignature(g.browser(), "POST", "/webhook", both("open"))
	for _, mode := range []Mode{Observe, Off} {
		open := s.gate(rotating, func(cfg *Config) { cfg.Mode = mode })
		wantSignature(open.browser(), "POST", "/", both("off"))
	}
}

func TestNoClientChoosesOrRemovesTheSignature(t *testing.T) {
	s := newSite(t, 1)
	s.signatureShop()
	g := s.gate()
	withoutSecret := s.gate(func(cfg *Config) { cfg.Mode, cfg.Secrets = Off, nil })
	for _, claim := range []string{signatureHeader + ": 1 00", "Connection: " + signatureHeader} {
		wantSignature(g.browser(), "POST", "/webhook", signed("open", s.server.Now(), secret), claim)
		wantSignature(withoutSecret.browser(), "POST", "/", "", claim)
	}
}

func TestNoClientSeesASignature(t *testing.T) {
	s := newSite(t, 1)
	s.signatureShop()
	g := s.gate(func(cfg *Config) { cfg.Mode = Off })
	wantSignature(g.browser(), "TRACE", "/", "")

	check := g.browser().Send("GET", checkRoute, "X-Forwarded-Method: POST", "X-Forwarded-Uri: /")
	want(t, check, 200, entryHeader+": off")
	equal(t, "a check at a gate with a shop", check.Header.Get(signatureHeader), "")
}

func TestForwardAuthSignsOnlyWhatPasses(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate(func(cfg *Config) { cfg.Shop = "" })
	s.pause()
	check := func(method, uri string) string {
		r := g.browser().Send("GET", checkRoute, "X-Forwarded-Method: "+method, "X-Forwarded-Uri: "+uri)
		return r.Header.Get(signatureHeader)
	}
	equal(t, "an open path", check("POST", "/webhook"), signed("open", s.server.Now(), secret))
	equal(t, "a refusal", check("POST", "/order"), "")
	equal(t, "TRACE", check("TRACE", "/webhook"), "")
}

func TestOnlyAGetOfStaffSpoilsTheSignature(t *testing.T) {
	s := newSite(t, 1)
	s.signatureShop()
	g := s.gate(newListFile(t, staffCode).asStaff, func(cfg *Config) { cfg.Secrets = []string{newSecret, secret} })
	sam, buyer, now := g.withCode(staffCode), g.admitted(), s.server.Now()
	for probe, spoiled := range map[string]string{
		"missing": "",
		"wrong":   signed("open", now, newSecret, secret),
		"stale":   signed("staff", now.Add(-time.Hour), newSecret, secret),
		"early":   signed("staff", now.Add(-4*time.Minute), newSecret, secret),
		"late":    signed("staff", now.Add(4*time.Minute), newSecret, secret),
		"first":   signed("staff", now, newSecret),
	} {
		uri := "/?ticketing-signature=" + probe
		wantSignature(sam, "GET", uri, spoiled)
		wantSignature(sam, "POST", uri, signed("staff", now, newSecret, secret))
		wantSignature(buyer, "GET", uri, signed(entryAdmitted+visitOf(buyer), now, newSecret, secret))
	}
	equal(t, "the entry beside a missing signature", sam.Send("GET", "/?ticketing-signature=missing").Header.Get("Told"), "")
}

func BenchmarkSignature(b *testing.B) {
	keys := newShopKeys([]string{secret})
	b.ReportAllocs()
	for b.Loop() {
		keys.sign(entryAdmitted+"7K3M-9QXA-B2CD.812", time.Now())
	}
}
