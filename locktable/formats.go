package locktable

import "strings"

// Five values that a leader uses are each called the format:
//
//  1. The writable format, writableFormat, is the newest that every member reads. No newer entry may be proposed. It can fall again
//     if a member is rolled back, but never below the format that the log has reached.
//  2. The rules' format, rulesFormat, is the writable format, but at most FormatBuyers, because FormatMessages adds no rule.
//  3. The epoch's format, salesEpoch.format, is the one by whose rules this leader decides requests for reservations and semaphores.
//     It follows the rules' format, but never falls below the used format.
//  4. An entry's format, saleEntry.format, is what a member must read to apply that entry. It is normally the epoch's format. An
//     entry that controls a semaphore needs only FormatReservations, unless it purges the semaphore or carries a message.
//  5. The used format, salesEpoch.formatUsed, is the newest that an entry of this epoch has needed, but at most FormatBuyers. Such an
//     entry may still be in flight, so the leader cannot return to older rules although the log has not reached the format yet.
//
// A record is written in the newest format that one of its entries needs, and at least in Table.Version. Applying it raises the log's
// format, rep.version, which never falls. Only that value is replicated, so it alone decides how entries are applied and how
// snapshots are written. "Adding a stored field" in DESIGN.md says how to add a format.

// The formats of log records and snapshots. A table reads all of them, and never writes one older than its log contains.
const (
	// FormatBase has grants, releases and leases.
	FormatBase = 1
	// FormatResumable adds resumable acquires, renewals, client names and timestamps. It is written once every member reads it.
	FormatResumable = 2
	// FormatReservations adds reservations and semaphores. It is written from their first use, which is rejected until every
	// member reads it. A cluster that uses neither can therefore roll back.
	FormatReservations = 3
	// FormatBuyers adds away waiters, the causes of endings, cart changes, direct grants, long IDs, promotions and purges. It is
	// written from the first use of a reservation after every member reads it. Until then the rules of FormatReservations apply.
	FormatBuyers = 4
	// FormatMessages adds the message of a semaphore, and no rule. It is written from the first message on, which is rejected until
	// every member reads it.
	FormatMessages = 5
)

// LatestFormat returns the newest format that this build reads.
func LatestFormat() uint8 { return FormatMessages }

// WritableFormat returns the newest format that every member reads, whether or not it has been written yet.
func (t *Table) WritableFormat() uint8 { return t.engine.writableFormat() }

// writableFormat returns the newest format whose entries may be proposed.
func (e *engine) writableFormat() uint8 {
	return min(max(e.table.readable, e.table.rep.version), LatestFormat())
}

// rulesFormat returns the newest writable format that has rules of its own. Entries are decided by those, and written in that format.
func (e *engine) rulesFormat() uint8 { return min(e.writableFormat(), FormatBuyers) }

// appliesBuyers reports whether the log has reached FormatBuyers, whose rules then apply to every entry.
func (e *engine) appliesBuyers() bool { return e.table.rep.version >= FormatBuyers }

// errNeedsBuyers is the ErrUpgrading of a request that needs FormatBuyers or a later format.
var errNeedsBuyers error = needsBuyersError{}

type needsBuyersError struct{}

func (needsBuyersError) Error() string {
	return "not every member is known to support this request; finish the upgrade and retry"
}

func (needsBuyersError) Unwrap() error { return ErrUpgrading }

// isBasicID reports whether the HTTP API of members that predate FormatBuyers accepts an ID.
func isBasicID(id string) bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
	return len(id) <= MaxReservationIDBytes && strings.Trim(id, alphabet) == ""
}
