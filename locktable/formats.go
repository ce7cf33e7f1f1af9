package locktable

// The formats of log records and snapshots. A table reads all of them, and never writes one older than its log contains.
const (
	// FormatBase has grants, releases and leases.
	FormatBase = 1
	// FormatResumable adds resumable acquires, renewals, client names and timestamps. It is written once every member reads it.
	FormatResumable = 2
	// FormatReservations adds reservations and semaphores. It is written from their first use, which is rejected until every
	// member reads it. A cluster that uses neither can therefore roll back.
	FormatReservations = 3
)

// LatestFormat returns the newest format that this build reads.
func LatestFormat() uint8 { return FormatReservations }

// writesSales reports whether entries of FormatReservations may be proposed.
func (e *engine) writesSales() bool {
	return max(e.table.readable, e.table.rep.version) >= FormatReservations
}
