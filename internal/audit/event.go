// Package audit writes down who held which key, on any node that applies the committed log, and reads it back: merged from
// several members, and checked. It decides what a line says, what is missing and how that is said, and when a disk has had its
// chance. It refuses to know how a grant is decided, and no disk ever holds a grant up.
//
// Log's methods of locktable.Witness are called by whoever has the turn; one goroutine writes. Read is for one goroutine.
package audit

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Event is one line of an audit file. Two members that have applied the same records write the same lines in the same order,
// apart from WasAway and Away.
type Event struct {
	Time   string   `json:"time,omitempty"` // by the leader's clock, RFC 3339 with microseconds
	Event  string   `json:"event"`
	Token  uint64   `json:"token,omitempty"`
	Next   uint64   `json:"next,omitempty"` // of an end: the token issued next, which says where in the log the end lies
	Keys   []string `json:"keys,omitempty"`
	Client string   `json:"client,omitempty"`   // its name; "-": none
	Waited float64  `json:"waited_s,omitempty"` // seconds from acquire to grant
	Held   float64  `json:"held_s,omitempty"`   // seconds from grant to end
	Note   string   `json:"note,omitempty"`     // of forced: who it was, and why
	From   uint64   `json:"from,omitempty"`     // of a gap: what happened from this token on up to Next is missing
	Domain string   `json:"domain,omitempty"`   // of begin: what the tokens of the file belong to

	Serial    uint64           `json:"serial,omitempty"` // of the reservation; before log format 4, only grants have it
	Seq       uint64           `json:"seq,omitempty"`    // numbers the changes to all semaphores, from 1
	Semaphore *SemaphoreChange `json:"semaphore,omitempty"`

	// From log format 4 on:
	ID            string `json:"id,omitempty"`             // of the reservation
	Ended         string `json:"ended,omitempty"`          // released, expired, idle, missed or removed; empty if the reservation goes on
	Replaces      uint64 `json:"replaces,omitempty"`       // of the grant in a cart change: the token that was released just before
	WaiterSeq     uint64 `json:"waiter_seq,omitempty"`     // numbers the Waiter and Promote events, from 1
	SemaphoreName string `json:"semaphore_name,omitempty"` // of those events: what the reservation waited for, unless it has Keys
	DroppedSeq    uint64 `json:"dropped_seq,omitempty"`    // of Dropped: the WaiterSeq of the last event that was dropped

	// Of a grant, as far as the member knows; see locktable.Absence:
	WasAway bool    `json:"was_away,omitempty"` // the waiter was passed over, or missed an offer
	Away    float64 `json:"away_s,omitempty"`   // seconds of Waited in which it was away
}

// What events are called.
const (
	Grant   = "grant"
	Release = "release"
	Expiry  = "expiry" // of the lease
	Revoke  = "revoke" // nobody was there any more to be told of the grant
	Forced  = "forced" // by an operator
	Gap     = "gap"
	Restart = "restart" // of a node alone: it has forgotten who held what
	Stop    = "stop"    // of a node alone, in order: what it did is all there
	Begin   = "begin"   // the first line of each file

	// Reverted says that a standalone node has started with a counter at From, below earlier events, and goes on at Next.
	Reverted = "reverted"

	Semaphore = "semaphore" // a change to a semaphore; positioned by Next, like an end

	// These are positioned likewise.
	Waiter  = "waiter"  // a reservation ended while it was waiting
	Promote = "promote" // an operator promoted a waiter
	Dropped = "dropped" // this node had no room for some Waiter events
)

var endNames = [...]string{
	locktable.ByRelease: Release, locktable.ByExpiry: Expiry, locktable.ByRevoke: Revoke, locktable.ByOperator: Forced,
}

// position is where in the log an event lies: a grant at its token, an end before the token that was issued next.
func (e *Event) position() uint64 {
	if e.Event == Grant {
		return e.Token
	}
	return e.Next
}

// place is even for the ends at a position, and one higher for the grant that follows them.
func (e *Event) place() uint64 {
	if e.Event == Grant {
		return 2*e.Token + 1
	}
	return 2 * e.Next
}

// line makes lines without package json, which takes as long as deciding a request.
type line struct {
	b      []byte
	second int64
	clock  []byte // second, as text
}

func (l *line) begin(event string, micros uint64) {
	l.b = append(l.b, '{')
	if micros > 0 {
		if second := int64(micros / 1e6); second != l.second || l.clock == nil {
			l.second, l.clock = second, time.Unix(second, 0).UTC().AppendFormat(l.clock[:0], "2006-01-02T15:04:05.")
		}
		l.b = append(append(l.b, `"time":"`...), l.clock...)
		l.b = append(appendMicros(l.b, micros%1e6), `Z",`...)
	}
	l.b = append(append(append(l.b, `"event":"`...), event...), '"')
}

func (l *line) number(name string, v uint64) {
	if v > 0 {
		l.b = append(append(append(l.b, `,"`...), name...), `":`...)
		l.b = strconv.AppendUint(l.b, v, 10)
	}
}

func (l *line) seconds(name string, d time.Duration) {
	if d > 0 {
		l.b = append(append(append(l.b, `,"`...), name...), `":`...)
		l.b = strconv.AppendUint(l.b, uint64(d/time.Second), 10)
		if micros := uint64(d % time.Second / time.Microsecond); micros > 0 {
			l.b = bytes.TrimRight(appendMicros(append(l.b, '.'), micros), "0")
		}
	}
}

// appendMicros appends micros, below a million, with six digits.
func appendMicros(b []byte, micros uint64) []byte {
	b = append(b, "000000"...)
	for i := len(b) - 1; micros > 0; i-- {
		b[i] = byte('0' + micros%10)
		micros /= 10
	}
	return b
}

func (l *line) text(name string, v []byte) {
	if len(v) > 0 {
		l.b = append(append(append(l.b, `,"`...), name...), `":`...)
		l.quote(v)
	}
}

// plain are the bytes that stand for themselves in a string of JSON.
var plain = func() (is [256]bool) {
	for c := byte(' '); c < utf8.RuneSelf; c++ {
		is[c] = !strings.ContainsRune("\"\\<>&", rune(c))
	}
	return is
}()

func (l *line) quote(v []byte) {
	for _, c := range v {
		if !plain[c] {
			quoted, _ := json.Marshal(string(v)) // a string never fails
			l.b = append(l.b, quoted...)
			return
		}
	}
	l.b = append(append(append(l.b, '"'), v...), '"')
}

func (l *line) keys(set locktable.KeySet) {
	l.b = append(l.b, `,"keys":[`...)
	for i := 0; len(set) > 0; i++ {
		if i > 0 {
			l.b = append(l.b, ',')
		}
		n := 1 + int(set[0])
		l.quote(set[1:n])
		set = set[n:]
	}
	l.b = append(l.b, ']')
}

func (l *line) gap(from, to uint64) {
	l.begin(Gap, 0)
	l.number("from", from)
	l.number("next", to)
	l.end()
}

func (l *line) end() { l.b = append(l.b, '}', '\n') }
