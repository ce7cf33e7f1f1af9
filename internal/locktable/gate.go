package locktable

// GateCloses says whether a gate closes when n of limit are in use: at 90 % (PROTOCOL.md section 5).
func GateCloses(n, limit int) bool { return n >= max(1, limit*9/10) }

// GateOpens says whether a closed gate opens when n of limit are in use: below 75 %, and never where it would close.
func GateOpens(n, limit int) bool { return n*4 < limit*3 && !GateCloses(n, limit) }

// Gate admits until use reaches a mark, and then again when it has fallen well below it. It moves with use, not with the next
// try: call Use at every change.
type Gate struct {
	limit  int
	closed bool
}

// NewGate makes an open gate; limit is at least 1.
func NewGate(limit int) Gate { return Gate{limit: limit} }

// Use tells the gate how much is in use.
func (g *Gate) Use(n int) {
	if GateCloses(n, g.limit) {
		g.closed = true
	} else if GateOpens(n, g.limit) {
		g.closed = false
	}
}

// Closed says whether what the gate guards is refused.
func (g *Gate) Closed() bool { return g.closed }
