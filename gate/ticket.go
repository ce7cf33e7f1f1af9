package gate

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// ticketHeader carries the cookie's value for programs.
const ticketHeader = "Ticketing-Ticket"

// ticketSource is where a request's valid ticket was found.
type ticketSource int

const (
	noTicket ticketSource = iota
	inCookie
	inHeader
)

// readTicket keeps only a ticket that the room has signed. Any other request has none.
func (q *request) readTicket() {
	cookies := q.entrance.cookies
	q.jar = cookies.Read(q.r.Header["Cookie"])
	if q.jar.Valid {
		q.presented, q.source = q.jar.Visitor, inCookie
	}
	v, ok := cookies.Verify(q.r.Header.Get(ticketHeader))
	if ok && (!q.jar.Valid || (q.fromStorefront && v.Supersedes(q.presented))) {
		q.presented, q.source = v, inHeader
	}
	q.visitor = q.presented
}

func (q *request) hasTicket() bool { return q.source != noTicket }

// withholdsTicket reports whether a browser sends this request without a SameSite=Lax cookie that it may have, and that a new one
// would replace. That holds for another site's forms and frames.
func (q *request) withholdsTicket() bool {
	if q.hasTicket() {
		return false
	}
	if site := q.r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "cross-site" && q.isNavigation() && (q.isFrame() || q.method != http.MethodGet)
	}
	origin, err := url.Parse(q.r.Header.Get("Origin"))
	return q.kind() == formSubmission && (err != nil || !strings.EqualFold(origin.Hostname(), q.hostname()))
}

// issueNew gives a ticket, but no place, to a request that has none. A preflight lacks the client's ticket too.
func (q *request) issueNew() {
	if !q.withholdsTicket() && q.method != http.MethodOptions {
		q.visitor, q.issued = ticket.NewVisitor(), true
	}
}

// issueIfChanged replaces a ticket that the gate's knowledge has outdated.
func (q *request) issueIfChanged() {
	if q.visitor != q.presented {
		q.issued = true
	}
}

// addTicket writes an issued ticket to a response. Only a storefront's script may learn the value of an HttpOnly cookie.
func (q *request) addTicket(header http.Header) {
	if !q.issued {
		return
	}
	cookie := q.entrance.cookies.Cookie(q.visitor, q.jar, q.hostname(), q.isHTTPS())
	q.partitionFor(cookie)
	header.Add("Set-Cookie", cookie.String())
	if !q.isNavigation() && (q.source != inCookie || q.fromStorefront) {
		header.Set(ticketHeader, cookie.Value)
		header.Add("Access-Control-Expose-Headers", ticketHeader)
	}
}

// warnOfSibling tells the operator if the shop sends a buyer to another of its hosts, where the cookie does not follow.
func (q *request) warnOfSibling(target string) {
	host, cookies := q.hostname(), q.entrance.cookies
	if target == "" || target == host || (cookies.Covers(host) && cookies.Covers(target)) {
		return
	}
	if domain := ticket.SharedDomain(host, target); domain != "" {
		q.entrance.requestLog.warnOnce(q, "the shop redirects to a sibling host, where buyers would wait again", "to", target, "try", "--cookie-domain "+domain)
	}
}
