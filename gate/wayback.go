package gate

import (
	"errors"
	"net/http"
	"net/url"
)

var errNoWayBack = errors.New("the page that sent a refused form takes no GET")

// lacksWayBack reports whether the shop has no page for the link below the notice about a form. That link leads to the form's
// Referer, which in a checkout of several steps is the response to another form. Shops answer its GET with 405 or 404.
func (x *exchange) lacksWayBack(response *http.Response) bool {
	isMissing := response.StatusCode == http.StatusMethodNotAllowed || response.StatusCode == http.StatusNotFound
	if !isMissing || x.kind() != pageLoad {
		return false
	}
	notice, err := url.Parse(x.r.Referer())
	if err != nil || notice.Path != unsentRoute {
		return false
	}
	uri := x.url.RequestURI()
	return destinationOf(notice).RequestURI() == uri && uri != x.entrance.area.HomePage()
}
