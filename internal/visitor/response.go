package visitor

import (
	"encoding/json"
	"net/http"
	"strings"
)

// placeMarker precedes the JSON in the waiting page.
const placeMarker = `id="place">`

// Response is a response with its body.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// Place is the JSON of a poll, which the waiting page also embeds.
type Place struct {
	State, ID, Reason, Ended string
	Ahead                    *int
	ETA                      float64 `json:"eta_seconds"`
	OpensIn                  int     `json:"opens_in_seconds"`
	PollAfter                int     `json:"poll_after_seconds"`
	Long                     bool
	SharedAddress            bool `json:"shared_address"`
}

// FromGate reports whether the response is the gate's own, and not the shop's or a proxy's.
func (r Response) FromGate() bool { return r.Header.Get("Ticketing-Gate") != "" }

// Refused reports whether the gate has kept the request from the shop, for a reason other than a page's place.
func (r Response) Refused() bool { return r.Header.Get("Ticketing-Gate") == "refused" }

// Place returns the place in a poll's response or in a waiting page. It is zero for any other response.
func (r Response) Place() (p Place) {
	text := r.Body
	if _, embedded, found := strings.Cut(text, placeMarker); found {
		text = embedded
	}
	_ = json.NewDecoder(strings.NewReader(text)).Decode(&p) // leaves it zero
	return p
}
