package locktable

// BoundToken returns an upper bound of the highest issued token after r is applied, given that it was at most highest before. It
// needs no table, and is exact if every grant that r asks for succeeds.
func (r *Record) BoundToken(highest Token) Token {
	if r.Seq == 0 && r.Start.FirstToken > highest {
		highest = r.Start.FirstToken - 1
	}
	grants := Token(len(r.Asks))
	for i := range r.Entries {
		if r.Entries[i].grantsReservation() {
			grants++
		}
	}
	return highest + min(grants, LastToken-min(highest, LastToken))
}

// grantsReservation reports whether e issues a token to a reservation, if it is done.
func (e *Entry) grantsReservation() bool {
	if e.Kind == createEntry {
		return e.Rest.sale.created.state == ReservationHeld
	}
	return e.Kind == offerEntry || e.Kind == handoverEntry || e.Kind == cartEntry
}
