package audit

import "github.com/ticketing-go/ticketing/internal/locktable"

// reservation writes the fields that name a reservation and say why it ended. It omits those that are zero.
func (l *line) reservation(serial uint64, id []byte, ended locktable.Ending) {
	l.number("serial", serial)
	l.text("id", id)
	l.text("ended", []byte(ended.String()))
}

// checkReservationGrant verifies that a reservation has one token at a time, and that a cart change grants its new token directly
// after releasing the old one. Before format 4, events have no ID and ends have no serial.
func (c *checker) checkReservationGrant(e *Event) {
	if e.ID == "" {
		return
	}
	if token, holds := c.tokenOf[e.Serial]; holds && c.covers(2*token+1, e.place()) {
		c.fault("reservation %d was granted token %d while it held token %d", e.Serial, e.Token, token)
	}
	c.tokenOf[e.Serial] = e.Token
	if e.Replaces == 0 {
		return
	}
	if _, released := c.told[subject{token: e.Replaces}]; !released && c.covers(2*e.Token, e.place()) {
		c.fault("token %d replaces token %d, which was not released directly before it", e.Token, e.Replaces)
	}
}

func (c *checker) checkReservationEnd(e *Event) {
	if c.tokenOf[e.Serial] == e.Token {
		delete(c.tokenOf, e.Serial)
	}
}
