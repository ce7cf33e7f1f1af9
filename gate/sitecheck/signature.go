package sitecheck

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

// This file tests a shop that has a key. The gate spoils the signature of staff on request, so the
// check needs no way around it.

const (
	signatureHeader = "Ticketing-Signature"
	// verdictHeader is such a shop's response to a marked URL: its verdict on the signature, and its action.
	verdictHeader = "Ticketing-Verdict"

	verdictValid   = "valid"
	verdictMissing = "missing"
	verdictWrong   = "wrong"
	verdictStale   = "stale"
	actionRefused  = "refused"

	// maxClockOffset is by how much a gate's clock may differ from this machine's without blame.
	maxClockOffset = 30 * time.Second

	cureKey     = "Give the shop the key that `ticketing gate shop-key` prints, after try: (docs/GATE-DEPLOYMENT.md)."
	cureNoKey   = "The shop's key is off, or its verifier does not run for these pages (docs/ORDERS.md). " + cureKey
	curePassing = "Let each proxy between the gate and the shop pass " + signatureHeader + " (deploy/gate/README.md)."
	cureClock   = "Synchronize the clocks."
	cureOnTrial = "Keep try: before the key until then."
	cureRefusal = "To sell until then, put try: before the key."
)

// signatureVerdict returns "" unless r comes from a shop that has a key.
func (r *response) signatureVerdict() string {
	found, _, _ := strings.Cut(r.header.Get(verdictHeader), " ")
	return found
}

func (r *response) showsKey() bool { return r.signatureVerdict() != "" }

func (r *response) faultsSignature() bool {
	return r.showsKey() && r.signatureVerdict() != verdictValid
}

func (r *response) refusesSignature() bool {
	return slices.Contains(strings.Fields(r.header.Get(verdictHeader)), actionRefused)
}

// checkSignature takes the echoes of all gates that have answered.
func (s *site) checkSignature(ctx context.Context, echoes []*response) verdict {
	var keyed, keyless []*response
	for _, page := range s.served {
		if page.showsKey() {
			keyed = append(keyed, page)
		} else {
			keyless = append(keyless, page)
		}
	}
	if len(keyed) == 0 {
		return s.judgeShopWithoutKey()
	}
	if faulty := slices.IndexFunc(s.served, (*response).faultsSignature); faulty >= 0 {
		return s.explainSignature(s.served[faulty])
	}
	worst := ok("the shop accepts the gate's signature, and refuses a missing, wrong or stale one; its verifier was seen at %s", listPaths(keyed))
	worst = worse(worst, s.checkSignatureIsHidden(ctx))
	for i, page := range keyed { // each may come from another program, with a setting of its own
		probe := s.newSignatureProbe(ctx, page.url)
		worst = worse(worst, checkKeyIsCurrent(probe, page.url.Path))
		if i == 0 {
			worst = worse(worst, s.checkClocks(probe, echoes))
		}
		worst = worse(worst, checkBadSignatures(probe, page.url.Path))
	}
	return worse(worst, judgeKeylessPages(keyless))
}

func listPaths(pages []*response) string {
	var paths []string
	for _, page := range pages {
		paths = append(paths, fmt.Sprintf("%.200s", page.url.Path))
	}
	return strings.Join(paths, ", ")
}

func (s *site) judgeShopWithoutKey() verdict {
	if s.login.echo.Seen.ShopIsPublic {
		return warn("the shop has a public address and shows no key, so a stranger may be able to order there").advise(cureNoKey)
	}
	return warn("the shop shows no key, so only the proxy keeps strangers from ordering").advise(cureNoKey)
}

// judgeKeylessPages takes the pages without a verdict, of a shop whose other pages have one.
func judgeKeylessPages(pages []*response) verdict {
	if len(pages) == 0 {
		return verdict{status: OK}
	}
	return warn("the shop shows no key at %s, so only the proxy keeps strangers from ordering there", listPaths(pages)).
		advise("Load the key and the verifier there too (docs/ORDERS.md). If a page is a static file, check another in its place.")
}

// explainSignature takes a response in which the shop faults a correct signature.
func (s *site) explainSignature(r *response) verdict {
	var cause, cure string
	switch r.signatureVerdict() {
	case verdictMissing:
		cause, cure = "the shop gets no signature", curePassing
	case verdictStale:
		cause, cure = s.blameClock(), cureClock
	default:
		cause, cure = "the shop's key is missing or not that of the gate", cureKey
	}
	if r.refusesSignature() {
		return fail("%s, so every order is refused at %.200s", cause, r.url.Path).advise(cure + " " + cureRefusal)
	}
	return fail("%s, so without try: every order would be refused at %.200s", cause, r.url.Path).advise(cure + " " + cureOnTrial)
}

// clockOffset returns how far the clock of the gate that has sent an echo is behind this machine's.
func (r *response) clockOffset() time.Duration { return r.arrived.Sub(time.Unix(r.echo.Time, 0)) }

// blameClock lets this machine's clock decide between those of the gate and the shop, which differ.
func (s *site) blameClock() string {
	offset := s.login.clockOffset().Abs()
	if offset > maxClockOffset {
		return fmt.Sprintf("the gate's clock differs from the shop's, and by %v from this machine's", offset.Round(time.Second))
	}
	return "the shop's clock differs from those of the gate and this machine"
}

// checkSignatureIsHidden asks for a forward-auth check, as only the proxy should. The gate always passes this path.
func (s *site) checkSignatureIsHidden(ctx context.Context) verdict {
	r := s.load(ctx, marked(gatePrefix+"check"), headers{"X-Forwarded-Method": "GET", "X-Forwarded-Uri": "/robots.txt"})
	if r.header.Get(signatureHeader) != "" {
		return fail("a stranger gets a signature from %scheck, and can order around the gate with it", gatePrefix).
			advise("Let the proxy remove that header from the responses of /.gate/, as our files do (deploy/gate/README.md).")
	}
	return verdict{status: OK}
}

// signatureProbe loads a page as staff, with the kind of signature that it names.
type signatureProbe func(kind string) *response

func (s *site) newSignatureProbe(ctx context.Context, page *url.URL) signatureProbe {
	asStaff := prefetch.with("Cookie", s.ask(ctx, page, nil).cookieFor(page))
	return func(kind string) *response {
		return s.load(ctx, marked(page.RequestURI()+"&"+echo.ProbeSignature+"="+kind), asStaff)
	}
}

func checkBadSignatures(probe signatureProbe, path string) verdict {
	onTrial := false
	for _, kind := range []string{echo.MissingSignature, echo.WrongSignature, echo.StaleSignature} {
		r := probe(kind)
		if !r.showsKey() {
			return warn("not checked: a request with a %s signature gets %v, without a verdict, at %.200s", kind, r, path).
				advise("Let each of the shop's servers verify every request, also one without Ticketing-Entry. " + cureChallenge)
		}
		if !r.faultsSignature() {
			return fail("the shop accepts a %s signature at %.200s", kind, path).
				advise("Compare its verifier with ours, and let its cache respect the query (docs/ORDERS.md).")
		}
		onTrial = onTrial || !r.refusesSignature()
	}
	if onTrial {
		return warn("the key is right, but only reports at %.200s, so an order around the gate still passes", path).
			advise("Remove try: from the shop's key, and repeat the check.")
	}
	return verdict{status: OK}
}

// checkKeyIsCurrent looks for a key that the end of a rotation would make wrong.
func checkKeyIsCurrent(probe signatureProbe, path string) verdict {
	r := probe(echo.FirstSignature)
	switch {
	case !r.showsKey():
		return warn("not checked: a request with the first secret's signature gets %v, without a verdict, at %.200s", r, path).advise(cureChallenge)
	case r.faultsSignature():
		return warn("the shop's key at %.200s belongs to the gate's second secret, so every order is refused once you drop that", path).advise(cureKey)
	}
	return verdict{status: OK}
}

// checkClocks looks for a difference that does not close the shop yet, but soon may.
func (s *site) checkClocks(probe signatureProbe, echoes []*response) verdict {
	const risk = "orders are refused once that is five minutes"
	switch {
	case probe(echo.EarlySignature).faultsSignature(), probe(echo.LateSignature).faultsSignature():
		return warn("%s; the difference is over a minute, and %s", s.blameClock(), risk).advise(cureClock)
	case slices.ContainsFunc(echoes, s.isFromGateWithOtherClock):
		return warn("one gate's clock differs from another's, and %s", risk).advise(cureClock)
	}
	return verdict{status: OK}
}

func (s *site) isFromGateWithOtherClock(r *response) bool {
	return r.isEcho() && (r.clockOffset()-s.login.clockOffset()).Abs() > 2*maxClockOffset
}
