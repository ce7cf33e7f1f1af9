package sitecheck

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

// keyedShop verifies signatures as the reference says, but for its faults.
type keyedShop struct {
	secret  string
	onTrial bool
	ahead   time.Duration // its clock
	forgets string        // a verdict that it takes for valid
	loses   string        // a path at which it gets no signature
	page    string

	needsEntry bool // it verifies nothing without one
}

func (k keyedShop) judge(r *http.Request) string {
	words := strings.Fields(r.Header.Get(signatureHeader))
	if len(words) == 0 || r.URL.Path == k.loses {
		return verdictMissing
	}
	mac := hmac.New(sha256.New, []byte(gate.ShopKey(k.secret)))
	fmt.Fprint(mac, words[0]+" "+r.Header.Get("Ticketing-Entry"))
	if !slices.Contains(words, fmt.Sprintf("%x", mac.Sum(nil))) {
		return verdictWrong
	}
	sent, _ := strconv.ParseInt(words[0], 10, 64)
	if time.Now().Add(k.ahead).Sub(time.Unix(sent, 0)).Abs() > 5*time.Minute {
		return verdictStale
	}
	return verdictValid
}

func (k keyedShop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	found, action := k.judge(r), actionRefused
	if found == k.forgets {
		found = verdictValid
	}
	if found == verdictValid || k.onTrial {
		action = "accepted"
	}
	if r.URL.Query().Has(marker) && (!k.needsEntry || r.Header.Get("Ticketing-Entry") != "") {
		w.Header().Set(verdictHeader, found+" "+action)
		w.Header().Set(pluginHeader, "entry")
	}
	fmt.Fprint(w, "<h1>Shop</h1>", k.page)
}

// withCart returns a shop whose cart is served by another program.
func withCart(shop, cart http.Handler) http.Handler {
	both := http.NewServeMux()
	both.Handle("/", shop)
	both.Handle("/cart", cart)
	return both
}

func TestEachPageMustProveTheKey(t *testing.T) {
	right := keyedShop{secret: gateSecret}
	keyless := answers(200, "<h1>Shop</h1>")
	runAll(t, map[string]scenario{
		"all pages":      {shop: right, says: "its verifier was seen at /tickets, /cart."},
		"no page":        {warns: "the shop shows no key, so"},
		"not the first":  {shop: withCart(keyless, right), warns: "shows no key at /tickets, so"},
		"not the second": {shop: withCart(right, keyless), warns: "shows no key at /cart, so"},
		"one on trial":   {shop: withCart(right, keyedShop{secret: gateSecret, onTrial: true}), warns: "only reports at /cart"},
		"one is lax":     {shop: withCart(right, keyedShop{secret: gateSecret, forgets: verdictStale}), fails: "accepts a stale signature at /cart"},
		"one has the old key": {
			shop: withCart(right, keyedShop{secret: otherSecret}), gates: secrets(gateSecret, otherSecret),
			warns: "key at /cart belongs to the gate's second secret",
		},
		"the new key is not proved": {
			shop: right, rule: at(echo.ProbeSignature+"="+echo.FirstSignature, answers(403, "")),
			warns: "the first secret's signature gets status 403",
		},
	})
}

func TestTheShopsKeyIsProved(t *testing.T) {
	right := keyedShop{secret: gateSecret}
	behind := func(d time.Duration) change {
		return func(_ *testing.T, cfg *gate.Config) { cfg.Now = func() time.Time { return time.Now().Add(-d) } }
	}
	runAll(t, map[string]scenario{
		"right":           {shop: right},
		"early rotation":  {shop: right, gates: secrets(gateSecret, otherSecret)},
		"late rotation":   {shop: right, gates: secrets(otherSecret, gateSecret), warns: "second secret"},
		"clocks close":    {shop: keyedShop{secret: gateSecret, ahead: 20 * time.Second}},
		"shop ahead":      {shop: keyedShop{secret: gateSecret, ahead: 4 * time.Minute}, warns: "the shop's clock differs"},
		"shop behind":     {shop: keyedShop{secret: gateSecret, ahead: -2 * time.Minute}, warns: "the difference is over a minute"},
		"one gate behind": {shop: right, secondGate: behind(2 * time.Minute), warns: "clock differs"},
		"needs an entry":  {shop: keyedShop{secret: gateSecret, needsEntry: true}, warns: "also one without Ticketing-Entry"},
		"on trial":        {shop: keyedShop{secret: gateSecret, onTrial: true}, warns: "the key is right, but only reports"},
		"wrong on trial":  {shop: keyedShop{secret: otherSecret, onTrial: true}, fails: "not that of the gate, so without try:"},
		"wrong":           {shop: keyedShop{secret: otherSecret}, fails: "To sell until then, put try: before the key"},
		"shop's clock":    {shop: keyedShop{secret: gateSecret, ahead: 6 * time.Minute}, fails: "the shop's clock differs"},
		"gate's clock":    {shop: right, gates: behind(10 * time.Minute), fails: "the gate's clock differs from the shop's, and by 10m"},
		"lost at a page":  {shop: keyedShop{secret: gateSecret, loses: "/cart"}, fails: "no signature, so every order is refused at /cart"},
		"takes missing":   {shop: keyedShop{secret: gateSecret, forgets: verdictMissing}, fails: "accepts a missing signature"},
		"takes wrong":     {shop: keyedShop{secret: gateSecret, forgets: verdictWrong}, fails: "accepts a wrong signature"},
		"takes stale":     {shop: keyedShop{secret: gateSecret, forgets: verdictStale}, fails: "accepts a stale signature"},
		"blocked probe":   {shop: right, rule: at(echo.ProbeSignature, answers(403, "")), warns: "status 403, without a verdict"},
		"public check":    {shop: right, rule: at("^/.gate/check", answers(200, "", signatureHeader+": 1 00")), fails: "a stranger gets a signature"},
		"keyless, public": {rule: at("^/.gate/check", answers(200, "", signatureHeader+": 1 00"))},
		"lost at a file": {
			shop:  keyedShop{secret: gateSecret, loses: "/wp-admin/admin-ajax.php", page: "woocommerce-no-js"},
			gates: func(_ *testing.T, cfg *gate.Config) { cfg.Open = []string{"/wp-admin/"} },
			fails: "every order is refused at /wp-admin/admin-ajax.php",
		},
	})
}

func TestAShopWithoutAKeyGetsAWarning(t *testing.T) {
	for isPublic, want := range map[bool]string{true: "has a public address", false: "only the proxy"} {
		login := &response{echo: echo.Reply{Seen: &echo.Seen{ShopIsPublic: isPublic}}}
		s := &site{login: login, served: []*response{{header: http.Header{}}}}
		got := s.checkSignature(t.Context(), nil)
		if got.status != Warn || !strings.Contains(got.detail, want) {
			t.Errorf("got %+v, want a warning with %q", got, want)
		}
	}
}
