package gate

import (
	"io"
	"net/http"
	"testing"
)

func TestLeavingGateEndsEachConnectionWithItsResponse(t *testing.T) {
	leaving := make(chan struct{})
	g := newSite(t, 0).gate(func(c *Config) {
		c.Open = []string{"/upload"}
		c.Leaving = leaving
	})
	const upload = "POST /upload HTTP/1.1\nHost: shop\nContent-Length: 1\n"
	closes := func(c *rawConn) bool {
		for {
			response, err := http.ReadResponse(c.in, nil)
			must(t, err)
			must(t, response.Body.Close())
			if response.StatusCode != http.StatusContinue {
				return response.Close
			}
		}
	}
	equal(t, "an earlier response closes", closes(g.dial(upload+"\nx")), false)
	begun := g.dial(upload + "Expect: 100-continue\n\n")
	want(t, begun.response(), http.StatusContinue)

	close(leaving)
	_, err := io.WriteString(begun, "x")
	must(t, err)
	equal(t, "the response to an earlier request closes", closes(begun), true)
	equal(t, "the shop's response closes", closes(g.dial(upload+"\nx")), true)
	equal(t, "the gate's own response closes", closes(g.dial("GET /gig HTTP/1.1\nHost: shop\n\n")), true)
}
