package gate

import (
	"io"
	"net/http"
	"testing"
	"time"
)

func TestNoUploadLastsIntoARoom(t *testing.T) {
	const grace = uploadGrace
	for name, c := range map[string]struct {
		rows    []string
		takes   time.Duration
		ordered bool
	}{
		"from before a sale":       {[]string{"rock,/pop/,+1s,,,"}, grace, false},
		"from outside the rooms":   {[]string{jazzRow, "rock,/pop/,+1s,,,"}, grace, false},
		"from the presale":         {[]string{"jazz,/pop/,,+1s,,", "rock,/pop/,+1s,,,"}, grace, false},
		"at an ordinary speed":     {[]string{"rock,/pop/,+1s,,,"}, grace - time.Second, true},
		"between sales":            {[]string{"rock,/pop/,+1h,,,"}, grace, true},
		"beyond the end of a sale": {[]string{"jazz,/pop/,,+1s,,"}, grace, true},
		"while another one begins": {[]string{"jazz,/pop/,,,,", "rock,/rock/,+1s,,,"}, grace, true},
	} {
		t.Run(name, func(t *testing.T) {
			v := newVenue(t, c.rows...)
			arrived, ordered := make(chan struct{}), make(chan bool, 1)
			order := func(_ http.ResponseWriter, r *http.Request) {
				close(arrived)
				_, err := io.ReadAll(r.Body)
				ordered <- err == nil
			}
			g := v.extend(map[string]http.HandlerFunc{"/pop/order": order}, v.flags)
			cookie := g.visitor("/pop/", 200).Cookie
			client := g.dial("POST /pop/order HTTP/1.1\nHost: a\nCookie: " + cookie + "\nTransfer-Encoding: chunked\n\n1\na\n")
			<-arrived
			v.advance(c.takes)
			io.WriteString(client, "0\r\n\r\n")
			equal(t, "the shop has the whole order", <-ordered, c.ordered)
			equal(t, "the client is told of a success", client.response().Status == 200, c.ordered)
		})
	}
}
