package gate

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/router"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// roomHeader names the room of a poll.
const roomHeader = "Ticketing-Room"

var (
	errTunnel      = errors.New("another protocol could reach any room")
	errUnnamedRoom = errors.New("several rooms are on; name one in the header " + roomHeader)
)

// slashes matches what people and their mail programs put in place of one slash, in an escaped path.
var slashes = regexp.MustCompile(`(?:/|\\|%5[Cc])+`)

// ServeHTTP implements http.Handler. It passes a request to its keeper.
func (s *season) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := request{entrance: s.base, w: w, r: r, method: r.Method, url: r.URL}
	isCheck := isForwardAuth(r.URL.Path)
	if !isCheck { // also between sales, since a tunnel would last into the next
		q.dropTunnel()
	}
	if s.serveNearSwitch(w, r) {
		return
	}
	phase := s.phase()
	k, err := s.choose(phase, &q)
	switch {
	case err != nil:
		rejectAmbiguous(q, err)
	case !isCheck && q.isUpgrade():
		s.sockets.serve(k, phase, w, r)
	default:
		k.ServeHTTP(w, s.guardUpload(k, phase, r))
	}
}

// rejectAmbiguous cannot make the request wait, as a single room does: it would choose the shorter
// queue. nginx can relay no refusal but a 401, and then asks refuseRoute for the response.
//
// A link with surplus slashes is corrected instead. The browser's next request is routed again.
func rejectAmbiguous(q request, cause error) {
	if q.r.URL.Path == checkRoute && q.r.URL.RawQuery == "nginx" {
		q.write(http.StatusUnauthorized, stateRefused, "", nil)
		return
	}
	path := q.url.EscapedPath()
	corrected := slashes.ReplaceAllString(path, "/")
	if corrected != path && q.isSafe() && q.wantsPage() {
		q.redirect(http.StatusFound, corrected+strings.TrimPrefix(q.url.RequestURI(), path))
		return
	}
	q.entrance.requestLog.warnSampled(&q, cause.Error())
	q.reject(http.StatusBadRequest, cause.Error())
}

// choose returns the keeper that serves q. It turns a forward-auth check into the client's request.
func (s *season) choose(p *phase, q *request) (keeper, error) {
	route := q.url.Path
	if len(p.rooms) == 0 {
		return s.off, nil
	}
	if isForwardAuth(route) {
		if problem := q.becomeForwarded(); problem != "" {
			return s.outside, nil // which finds the problem again
		}
	}

	if strings.HasPrefix(q.url.Path, ownPrefix) {
		found, err := p.forOwnRoute(q)
		if found == nil {
			return s.off, err // which sends a waiting page on to the shop
		}
		return found, nil
	}
	i, err := p.router.Request(q.url.Path, q.r.Header)
	switch {
	case err != nil:
		return nil, err
	case q.isTunnel() && !p.router.IsWholeSite(): // only in a check, which cannot remove the header
		return nil, errTunnel
	case i != router.NoRoom:
		return p.rooms[i], nil
	case route == refuseRoute: // the room has gone off since the check
		return s.off, nil
	}
	return s.outside, nil
}

// forOwnRoute returns the room that a request for one of the gate's routes means, or nil
// if that room is not on. It may believe the client, because each room accepts only its own tickets.
func (p *phase) forOwnRoute(q *request) (*room, error) {
	if name := q.r.Header.Get(roomHeader); name != "" {
		return findRoom(p.rooms, name), nil
	}
	route, isPost := q.url.Path, q.method == http.MethodPost
	if target := q.finalPage(); target != "/" {
		i, _ := p.router.Path(target) // an error comes with NoRoom
		// A storefront asks about its ticket, or hands it over, on the way to any page.
		fromScript := route == peekRoute || (route == enterRoute && isPost)
		switch {
		case i != router.NoRoom:
			return p.rooms[i], nil
		case !fromScript:
			return nil, nil
		}
	}
	found := p.forTicket(q.r)
	if found == nil && isPost && (route == pollRoute || route == codeRoute) {
		return nil, errUnnamedRoom
	}
	return found, nil
}

// finalPage returns the decoded path of the shop to which a route leads, or / if it names none.
func (q *request) finalPage() string {
	if !strings.Contains(q.url.RawQuery, "to=") {
		return "/"
	}
	to := q.destination()
	if to.Path == waitRoute || to.Path == unsentRoute { // the cookie's test leads back to these
		to = destinationOf(to)
	}
	return to.Path
}

// forTicket returns the only room that is on, or the only one for which the client
// has a ticket, and otherwise nil.
func (p *phase) forTicket(r *http.Request) *room {
	if len(p.rooms) == 1 {
		return p.rooms[0]
	}
	if owner := p.signerOf(r.Header.Get(ticketHeader)); owner != nil {
		return owner
	}
	var only *room
	for _, cookie := range r.Cookies() {
		owner := p.ownerOf(cookie.Name)
		switch {
		case owner == nil:
		case only != nil && only != owner:
			return nil
		default:
			only = owner
		}
	}
	if only != nil {
		return only
	}
	shared, err := r.Cookie(ticket.CookieName) // as from a gate without a calendar
	if err != nil {
		return nil
	}
	return p.signerOf(shared.Value)
}

func (p *phase) ownerOf(name string) *room {
	return p.find(func(r *room) bool { return r.cookies.PreferredName() == name })
}

func (p *phase) signerOf(value string) *room {
	return p.find(func(r *room) bool {
		_, ok := r.cookies.Verify(value)
		return ok
	})
}

func (p *phase) find(matches func(*room) bool) *room {
	i := slices.IndexFunc(p.rooms, matches)
	if i < 0 {
		return nil
	}
	return p.rooms[i]
}
