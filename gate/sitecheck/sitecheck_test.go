package sitecheck

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

const (
	otherSecret   = "another-secret-for-tests"
	challengePage = `<title>One second</title><script src="/proof.js"></script>`
	viaCDN        = "X-Forwarded-For: " + buyerAddress + ", " + cdnAddress
	onlyCDN       = "X-Forwarded-For: " + cdnAddress
	purge         = "Then purge it"
)

type change = func(*testing.T, *gate.Config)

func asksForCodes(t *testing.T, cfg *gate.Config) { cfg.Codes = writeFile(t, presaleCode) }

func secrets(list ...string) change {
	return func(_ *testing.T, cfg *gate.Config) { cfg.Secrets = list }
}

func mode(m gate.Mode) change { return func(_ *testing.T, cfg *gate.Config) { cfg.Mode = m } }

func calendar(text string) change {
	return func(t *testing.T, cfg *gate.Config) { cfg.Rooms = writeFile(t, text) }
}

func withoutAddress(opts *Options) { opts.Address = netip.Addr{} }

func TestAnOpenDoorPasses(t *testing.T) { scenario{}.run(t) }

func TestCorrectSitesPass(t *testing.T) {
	runAll(t, map[string]scenario{
		"paused":        {paused: true},
		"presale":       {gates: asksForCodes},
		"two rooms":     {gates: calendar("room,paths\ndoor,/tickets\nother,/cart\n")},
		"rotation":      {gates: secrets(gateSecret, otherSecret), secondGate: secrets(otherSecret, gateSecret)},
		"single-page":   {page: challengePage},
		"hidden state":  {rule: edits("Ticketing-Gate", ".+", ""), gates: asksForCodes},
		"one cut":       {rule: at(echo.DelayHeader, once(timesOut))},
		"no Purpose":    {rule: sets("Purpose")},
		"stored 404":    {rule: stores(404)},
		"only private":  {rule: cache{statuses: []int{200, 302, 404, 429}, obeysPrivate: true, ignoresQuery: true}.rule()},
		"CDN's header":  {rule: sets("Cf-Connecting-Ip: " + buyerAddress), options: withoutAddress},
		"limited pages": {rule: at("^/cart", limits(150*time.Millisecond))},
		"trusted CDN": {
			rule: sets(viaCDN), gates: func(_ *testing.T, cfg *gate.Config) { cfg.TrustedProxies = []string{cdnAddress} },
		},
		"exact paths": {gates: func(_ *testing.T, cfg *gate.Config) { cfg.Protect = []string{"/(tickets|cart)$"} }},
	})
}

func TestDoubtIsAWarning(t *testing.T) {
	runAll(t, map[string]scenario{
		"challenge":           {rule: at(pages, answers(200, challengePage)), warns: "may be a bot challenge"},
		"challenge in words":  {rule: at(pages, answers(200, "Verify that you are human")), warns: "may be a bot challenge"},
		"challenge with 202":  {rule: at(pages, answers(202, "")), warns: "may be a bot challenge"},
		"challenge with 403":  {rule: at(pages, answers(403, challengePage)), warns: "status 403"},
		"challenge by header": {rule: at(pages, answers(200, "", "Cf-Mitigated: challenge")), warns: "may be a bot challenge"},
		"early challenge":     {rule: at(pages, after(3, answers(200, challengePage))), warns: "instead of the gate's refusal"},
		"late challenge":      {rule: at(pages, after(10, answers(200, challengePage))), warns: purge},
		"moved page":          {rule: at("^/cart", answers(301, "", "Location: /basket")), warns: "a redirect to /basket"},
		"unknown address":     {rule: sets(onlyCDN), options: withoutAddress, warns: "--address"},
		"no Sec-Fetch-Mode":   {rule: sets("Sec-Fetch-Mode"), warns: "Pass all headers"},
		"no Purpose":          {rule: sets("Purpose", "X-Sec-Purpose"), warns: "removes the header Purpose"},
		"public pages":        {rule: edits("Cache-Control", ".+", "max-age=60"), warns: "lost the gate's Cache-Control"},
		"X-Real-IP":           {rule: believes("X-Real-Ip"), warns: "X-Real-IP"},
		"full queue": {
			rule: at(echo.DelayHeader, late(answers(503, "The site is busy"))), warns: "too early",
			options: func(opts *Options) { opts.LongPoll = defaultLongPoll },
		},
		"unchecked cache": {rule: sets("Purpose", "X-Sec-Purpose"), warns: "warn  cache"},
		"outage":          {rule: at(ownRoutes, after(6, timesOut)), warns: "busy or down"},
		"overload":        {rule: at(ownRoutes, after(30, answers(503, "The site is busy"))), warns: "quick requests"},
	})
}

func TestFaultyCachesFail(t *testing.T) {
	runAll(t, map[string]scenario{
		"everything":     {rule: stores(200, 302, 404, 429), fails: purge, sparesPages: true},
		"own routes":     {rule: at(ownRoutes, stores(200)), fails: purge, sparesPages: true},
		"pages":          {rule: at(pages, stores(200)), fails: purge, sparesPages: true},
		"pages, paused":  {rule: at(pages, stores(200)), fails: purge, sparesPages: true, paused: true},
		"pages and 404":  {rule: at(pages, stores(200, 404)), fails: purge, sparesPages: true},
		"single-page":    {rule: at(pages, stores(200)), fails: purge, sparesPages: true, page: challengePage},
		"cookies":        {rule: at(pages, stores(302)), fails: "the same cookie", sparesPages: true},
		"third use":      {rule: at(pages, cache{statuses: []int{200}, minUses: 3}.rule()), fails: purge, sparesPages: true},
		"any query":      {rule: at(pages, cache{statuses: []int{200}, ignoresQuery: true}.rule()), fails: purge, warns: "this page too"},
		"any query, 404": {rule: at(pages, cache{statuses: []int{200, 404}, ignoresQuery: true}.rule()), fails: "a path below"},
		"any query, 429": {rule: at(pages, cache{statuses: []int{429}, ignoresQuery: true}.rule()), fails: "purge any cache"},
		"skips queries":  {rule: at(`^/\w+$`, stores(200)), fails: purge},
		"not purged":     {rule: at(`^/cart$`, answers(200, challengePage, "Age: 60")), fails: "Purge the cache"},
	})
}

func TestFaultyRoutesFail(t *testing.T) {
	dropsQuery := func(x exchange) reply {
		x.URL.RawQuery = ""
		return x.pass()
	}
	fullPage := `<script src="/captcha.js"></script>` + strings.Repeat(`<a href="/">Home</a>`, 10)
	runAll(t, map[string]scenario{
		"no gate":            {rule: toShop, fails: "Pass all of /.gate/"},
		"shop as a fallback": {rule: at(ownRoutes, after(5, toShop)), fails: "Pass all of /.gate/"},
		"denied":             {rule: at(ownRoutes, answers(403, "")), fails: "status 403"},
		"challenged":         {rule: answers(200, challengePage), fails: "or challenge"},
		"redirected":         {rule: answers(301, "", "Location: /\u009b2J"), fails: "a redirect to /\ufffd2J"},
		"gates down":         {rule: answers(502, ""), fails: "gates are running"},
		"unknown CA":         {options: func(opts *Options) { opts.RootCAs = nil }, fails: "--ca"},
		"no time":            {options: func(opts *Options) { opts.Timeout = time.Nanosecond }, fails: "no response"},
		"no query":           {rule: dropsQuery, fails: "lose their query"},
		"rate limit":         {rule: at(ownRoutes, after(30, answers(429, ""))), fails: "quick requests"},
		"short timeout":      {rule: at("delay_", timesOut), fails: "wait 30 s"},
		"first-byte timeout": {rule: at(echo.DelayHeader, timesOut), fails: "wait 30 s"},
		"bypass":             {rule: at("^/cart", toShop), fails: "/cart: a newcomer bypasses"},
		"bypass, full page":  {rule: at("^/cart", toShop), fails: "/cart: a newcomer bypasses", page: fullPage},
		"bypass by query":    {rule: at(`^/cart\?`, toShop), fails: "/cart: a newcomer bypasses"},
		"429 replaced":       {rule: at(pages, replaces429(answers(429, "Sorry"))), fails: "429 is replaced"},
		"429 becomes 200":    {rule: at(pages, replaces429(answers(200, "Sorry"))), fails: "429 is replaced"},
		"429 in a presale":   {rule: replaces429(answers(429, "Sorry")), gates: asksForCodes, fails: "429 is replaced"},
	})
}

func TestFaultyHeadersFail(t *testing.T) {
	runAll(t, map[string]scenario{
		"no Set-Cookie":          {rule: edits("Set-Cookie", ".+", ""), fails: "removed from responses"},
		"no Set-Cookie on pages": {rule: at(pages, edits("Set-Cookie", ".+", "")), fails: "a newcomer's cookie"},
		"no Cookie":              {rule: sets("Cookie"), fails: "removed from requests"},
		"no Cookie on pages":     {rule: at(pages, sets("Cookie")), fails: "stops staff"},
		"cookie's path":          {rule: edits("Set-Cookie", "Path=/", "Path=/shop"), fails: `Path="/shop"`},
		"cookie's domain":        {rule: edits("Set-Cookie", "$", "; Domain=other.test"), fails: `Domain="other.test"`},
		"strict cookie":          {rule: edits("Set-Cookie", "=Lax", "=Strict"), fails: "SameSite=Strict"},
		"insecure cookie":        {rule: edits("Set-Cookie", "; Secure", ""), fails: "removes Secure"},
		"no code":                {rule: sets(echo.CodeHeader), fails: "pass the header"},
		"no scheme":              {rule: sets("X-Forwarded-Proto"), fails: "sees http,"},
		"wrong host":             {rule: sets("X-Forwarded-Host: origin.test"), fails: `"origin.test"`},
		"forged address":         {rule: believes("X-Forwarded-For"), fails: "forged address"},
		"forged host":            {rule: believes("X-Forwarded-Host"), fails: "forged X-Forwarded-Host"},
		"forged Forwarded":       {rule: believes("Forwarded"), fails: "forged Forwarded"},
		"CDN, by --address":      {rule: sets(onlyCDN), fails: "sees " + cdnAddress},
		"CDN, by the hops":       {rule: sets(viaCDN), options: withoutAddress, fails: "sees " + cdnAddress},
		"CDN, by its header":     {rule: sets(onlyCDN, "Fastly-Client-Ip: "+buyerAddress), options: withoutAddress, fails: "sees " + cdnAddress},
		"no address":             {rule: sets("X-Forwarded-For"), fails: "sees 127.0.0.1"},
	})
}

func TestFaultyGatesFail(t *testing.T) {
	runAll(t, map[string]scenario{
		"off":             {gates: mode(gate.Off), fails: "no room on"},
		"observing":       {gates: mode(gate.Observe), fails: "no room on"},
		"one off":         {secondGate: mode(gate.Off), fails: "no room on"},
		"room not yet on": {gates: calendar("room,paths,from\ndoor,/,2099-01-01T10:00Z\n"), fails: "no room on"},
		"page in no room": {gates: calendar("room,paths\ndoor,/cart\n"), fails: "/tickets: a gate has no room on"},
		"open page":       {gates: func(_ *testing.T, cfg *gate.Config) { cfg.Open = []string{"/cart"} }, fails: "does not protect"},
		"other secret":    {secondGate: secrets(otherSecret), fails: "TICKETING_GATE_SECRET"},
		"hasty rotation":  {secondGate: secrets(otherSecret, gateSecret), fails: "TICKETING_GATE_SECRET"},
		"other semaphore": {secondGate: func(_ *testing.T, cfg *gate.Config) { cfg.Semaphore = "other" }, fails: "--semaphore"},
		"other staff":     {secondGate: func(t *testing.T, cfg *gate.Config) { cfg.Staff = writeFile(t, presaleCode) }, fails: "--staff"},
		"presale code":    {gates: asksForCodes, options: func(opts *Options) { opts.Code = presaleCode }, fails: "as a staff code"},
	})
}

func TestCuresNameTheMistake(t *testing.T) {
	const nginx401 = "<hr><center>nginx</center>"
	withDeadShop := func(x exchange) reply {
		r := x.pass()
		if r.Code == http.StatusOK {
			r.Code = http.StatusBadGateway
		}
		return r
	}
	runAll(t, map[string]scenario{
		"no scheme":            {rule: at(pages, sets("X-Forwarded-Proto")), fails: "move proxy_set_header"},
		"password":             {rule: at(pages, answers(http.StatusUnauthorized, nginx401, "WWW-Authenticate: Basic")), warns: "status 401"},
		"dead shop":            {rule: at(`^/cart$`, withDeadShop), fails: "that the shop works"},
		"password everywhere":  {rule: answers(http.StatusUnauthorized, nginx401, "WWW-Authenticate: Basic"), fails: "#behind-a-login"},
		"password at the shop": {shop: answers(http.StatusUnauthorized, ""), warns: "#behind-a-login"},
		"login wall":           {rule: at(pages, answers(http.StatusUnauthorized, nginx401)), fails: "an `if` block drops it"},
		"forgery":              {rule: believes("X-Forwarded-Host"), fails: "Forwarded, X-Forwarded-Host and X-Real-IP"},
		"TCP balancer":         {rule: sets(onlyCDN), fails: "PROXY protocol"},
		"wrong code":           {options: func(opts *Options) { opts.Code = presaleCode }, fails: "--code-file"},
		"two Hosts":            {rule: answers(http.StatusBadRequest, ""), fails: "Host only once"},
	})
}
