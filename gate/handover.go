package gate

import (
	"io"
	"net/url"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// maxHandoverBytes bounds the form, whose only field is a ticket.
const maxHandoverBytes = 256

// takeHandover takes a buyer from a storefront on another site to a page of the shop. The form has the storefront's ticket, which
// becomes the cookie if it is admitted. Any other ticket could replace a better one, because the browser sends no cookie with this
// request. For the same reason, only a storefront may send one.
func (r *room) takeHandover(q *request) {
	if v, ok := q.postedTicket(); ok && q.fromStorefront {
		q.visitor, q.source = v, inHeader
		r.locate(q, queue.Peek)
		q.issued = q.admitted
	}
}

func (q *request) postedTicket() (ticket.Visitor, bool) {
	body := q.body()
	if body == nil {
		return ticket.Visitor{}, false
	}
	text, _ := io.ReadAll(io.LimitReader(body, maxHandoverBytes)) // a part of a ticket does not verify
	form, _ := url.ParseQuery(string(text))
	return q.entrance.cookies.Verify(form.Get("ticket"))
}
