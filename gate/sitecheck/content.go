package sitecheck

import (
	"bytes"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file guesses who has made a response that is not the gate's.

// maxChallengeLinks allows for a challenge's links to its vendor. A shop's page has more.
const maxChallengeLinks = 5

var (
	challengeHeaders = []string{"Cf-Mitigated", "X-Amzn-Waf-Action", "X-Vercel-Mitigated"}
	challengeText    = regexp.MustCompile(`(?i)<script|<iframe|http-equiv=.?refresh|captcha|challenge|` +
		`your browser|javascript|human|\b(ro)?bot\b|verif|just a moment`)
	link = regexp.MustCompile(`(?i)<a\s`)
)

// mayBeChallenge reports whether a successful response could be a bot challenge in place of the
// shop's page. It errs toward yes, as for the empty shell of a single-page application.
func (r *response) mayBeChallenge() bool {
	if slices.ContainsFunc(challengeHeaders, func(name string) bool { return r.header.Get(name) != "" }) {
		return true
	}
	age, _ := strconv.Atoi(r.header.Get("Age")) // 0 unless it comes from a cache
	links := link.FindAllIndex(r.body, maxChallengeLinks+1)
	if age > 0 || len(links) > maxChallengeLinks || r.isWooCommerce() {
		return false
	}
	return r.status != http.StatusOK || r.header.Get("Refresh") != "" || challengeText.Match(r.body)
}

// isPage reports whether r is certainly a page of the site.
func (r *response) isPage() bool { return r.isSuccess() && !r.mayBeChallenge() }

var title = regexp.MustCompile(`(?i)<title[^>]*>[^<]+`)

// resembles reports whether two responses are the same page. It prefers to compare the titles,
// because bodies have nonces.
func (r *response) resembles(other *response) bool {
	if !r.isSuccess() || !other.isSuccess() {
		return false
	}
	if own := title.Find(r.body); own != nil {
		return bytes.Equal(own, title.Find(other.body))
	}
	return bytes.Equal(r.body, other.body)
}

// differsFrom reports whether r is certainly not the same page. A rate limit or an outage leaves that open.
func (r *response) differsFrom(page *response) bool { return !r.mayBeTemporary() && !r.resembles(page) }

// missingScript matches the responses of PHP-FPM for a file that does not exist.
var missingScript = regexp.MustCompile(`^(File not found|No input file specified)\.\n$`)

// isFromPHP reports whether PHP has certainly made the response. Many sites hide all of these signs.
func (r *response) isFromPHP() bool {
	cookies := strings.Join(r.header.Values("Set-Cookie"), ",")
	return strings.HasPrefix(r.header.Get("X-Powered-By"), "PHP") ||
		strings.Contains(cookies, "PHPSESSID=") ||
		missingScript.Match(r.body) ||
		r.header.Get("X-Redirect-By") != "" || // WordPress
		r.isWooCommerce()
}
