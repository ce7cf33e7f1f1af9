package ticket

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

const nearSecret = "a-secret-that-is-long-enough"

func signerWith(t *testing.T, opts Options) *Signer {
	t.Helper()
	s, err := NewSigner(opts)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestNoSimilarRoomOrSecretVerifiesATicket(t *testing.T) {
	value := signerWith(t, Options{Semaphore: "shop/door", Secrets: []string{nearSecret}}).Sign(Visitor{ID: 1})
	verifies := func(semaphore string, secrets ...string) bool {
		_, ok := signerWith(t, Options{Semaphore: semaphore, Secrets: secrets}).Verify(value)
		return ok
	}
	seeds.Only(t, "the room", "shop/door", func(name string) bool { return verifies(name, nearSecret) })
	seeds.Only(t, "the former secret", nearSecret, func(secret string) bool {
		return len(secret) >= minSecretBytes && verifies("shop/door", "the-secret-after-a-rotation", secret)
	})
}

func TestNoSimilarCookieIsRead(t *testing.T) {
	s := signerWith(t, Options{Semaphore: "door", Secrets: []string{nearSecret}})
	value := s.Sign(Visitor{ID: 1})
	reads := func(name, value string) bool {
		return s.Read([]string{"a=b", "c=d; " + name + "=" + value + "; e=f"}).Valid
	}
	for _, name := range []string{CookieName, CookieName + "_0a1b2c3d"} {
		seeds.Only(t, "the name", name, func(name string) bool { return reads(name, value) }, CookieName)
		seeds.Only(t, "the value", value, func(value string) bool { return reads(name, value) })
	}
}

func TestTheCookieIsSharedOnlyBelowItsDomain(t *testing.T) {
	const domain = "shop.example.com"
	s := signerWith(t, Options{Secrets: []string{nearSecret}, Domain: domain})
	shares := func(host string) bool { return s.Cookie(Visitor{}, Jar{}, host, true).Domain != "" }
	seeds.Only(t, "the host", domain, shares, "."+domain, "x."+domain)
	for host, want := range map[string]bool{"a.b." + domain: true, domain + ".other.com": false, "a." + domain + ".other.com": false} {
		if shares(host) != want {
			t.Errorf("%s: shared %t", host, !want)
		}
	}
}

func TestOnlyAWholeVisitNameIsParsed(t *testing.T) {
	const reference = "7K3M-9QWA-B2CD"
	seeds.Agree(t, "the reference", reference, func(text string) bool {
		_, _, ok := ParseVisitName(text + ".812")
		return ok
	}, func(text string) bool { return text == reference })
	for _, end := range []string{"", ".", ".0", ".0812", "x812", ".812x", ".812.", ".812\n", "..812", ".s", ".s0", ".S812", ".ss812", "." + strings.Repeat("1", 21)} {
		if _, _, ok := ParseVisitName(reference + end); ok {
			t.Errorf("%q is parsed", reference+end)
		}
	}
}

func TestOnlyALaterFormOfATicketSupersedesIt(t *testing.T) {
	old := Visitor{ID: 5, Serial: 7, Admitted: 9}
	for v, want := range map[Visitor]bool{
		{5, 7, 10}: true, {5, 8, 0}: true, old.Successor(): true,
		old: false, {5, 7, 8}: false, {5, 6, 10}: false, {6, 8, 10}: false, {ID: old.Successor().ID + 1}: false,
		Visitor{5, 8, 9}.Successor(): false,
	} {
		if v.Supersedes(old) != want {
			t.Errorf("%+v supersedes %+v: %t", v, old, !want)
		}
	}
	if unjoined := (Visitor{ID: 5}); unjoined.Successor().Supersedes(unjoined) {
		t.Error("a visitor that never joined has a successor")
	}
}
