// Package answer is what requests to the admin pages are answered with, as JSON (docs/ADMIN.md): for the server, which writes
// it, and for whoever reads it, as the command line does. It decides names, which are added to and never changed, and nothing
// else.
package answer

// Keys answers GET /keys.
type Keys struct {
	Keys []Key `json:"keys"`
	// Partial says that the list may have gaps, because only a sample of the keys without waiters was
	// searched. All keys that are waited for were.
	Partial bool `json:"partial,omitempty"`
	// Total is how many keys the list was chosen from. It is absent if not all were searched, and with sort=stuck.
	Total int `json:"total_keys,omitempty"`
}

// Progress precedes Keys any number of times in the response to GET /keys?progress=true.
type Progress struct {
	Scanned int `json:"scanned"` // keys so far
	Total   int `json:"total"`   // an estimate, because keys come and go
}

// Key is an active key. Times are seconds, as the present leader has seen them.
type Key struct {
	Key        string  `json:"key"`
	Token      uint64  `json:"token,omitempty"`   // of the holder; 0: there is none
	Holder     string  `json:"holder,omitempty"`  // its name; "-": it has none
	Address    string  `json:"address,omitempty"` // where it is connected; empty: it is gone, or AddressUnknown
	Held       float64 `json:"held_seconds"`
	LeaseLeft  float64 `json:"lease_left_seconds"`
	Waiters    int     `json:"waiters"`
	OldestWait float64 `json:"oldest_wait_seconds"`

	Reserved     bool `json:"reserved,omitempty"`             // the holder is a reservation, which has no address
	Reservations int  `json:"reservations_waiting,omitempty"` // not included in Waiters or OldestWait

	ReservationID string `json:"reservation_id,omitempty"` // of the holder, if it is a reservation

	Renewing bool `json:"renewing,omitempty"` // the holder keeps renewing its lease

	// AddressUnknown says that the holder has not renewed since a failover or restart, so it may still be connected.
	AddressUnknown bool `json:"address_unknown,omitempty"`
}

// BlocksWaiters reports whether anybody waits for a holder that is not a reservation. Only
// such keys are listed with sort=stuck.
func (k *Key) BlocksWaiters() bool {
	return k.Waiters+k.Reservations > 0 && k.Token != 0 && !k.Reserved
}

// KeyWithQueue answers GET /keys/KEY.
type KeyWithQueue struct {
	Key
	Queue []Waiter `json:"queue"` // the first 100 connected waiters and reservations, in order

	AlsoHeld []string `json:"also_held,omitempty"` // the other keys that a release frees
}

// Holds answers GET /holds.
type Holds struct {
	Key string `json:"key"`
	// Known is false where neither this node nor the leader writes an audit.
	Known bool   `json:"known"`
	Holds []Hold `json:"holds"`           // that are over, the last one first
	Since string `json:"since,omitempty"` // how far back was looked; empty: as far as the audit goes
}

// Hold is one that is over.
type Hold struct {
	Holder string  `json:"holder"` // its name; "-": it has none
	Token  uint64  `json:"token"`
	Held   float64 `json:"held_seconds"`
	Ended  string  `json:"ended"` // RFC 3339
	How    string  `json:"how"`   // release, expiry, revoke or forced, as in the audit
	Note   string  `json:"note,omitempty"`
}

// Waiter is one client that waits.
type Waiter struct {
	Client  string  `json:"client"`
	Address string  `json:"address,omitempty"`
	Waited  float64 `json:"waited_seconds"`

	ReservationID string `json:"reservation_id,omitempty"` // if it is a reservation, which has no address

	// BlockedBy lists the other keys that the first waiter needs, and would not get if this key were released now.
	BlockedBy []string `json:"blocked_by,omitempty"`
}

// Release asks POST /keys/KEY/release to end the grant of a token.
type Release struct {
	Token uint64 `json:"token"`
	Why   string `json:"why"` // for the log and the audit
}

// Changes is the data of each event of GET /watch. The event snapshot says that everything told before counts no more: keys that
// are not told of are free. It may go on in events change; the last part has no More.
type Changes struct {
	Number uint64   `json:"number"` // rises; the parts of a snapshot have the same
	Keys   []Change `json:"keys"`
	More   bool     `json:"more,omitempty"`
	// Partial, in the last part, says that sample or quick ended the snapshot early, so a key that it omits may be held.
	Partial bool `json:"partial,omitempty"`
}

// Change is what a key is now.
type Change struct {
	Key   string `json:"key"`
	State string `json:"state"`
}

// The states of a key.
const (
	Free   = "free"
	Held   = "held"   // and nobody waits
	Waited = "waited" // for a key that is held, or about to be
)
