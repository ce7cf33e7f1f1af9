package locktable

// A table reads every format, and proposes only the latest. Applying a record raises the log's format, rep.version, which never falls.
// That value is replicated, and it alone decides how entries are applied and in which format snapshots are written. A snapshot must
// not be newer than its log: restoring it sets rep.version, so its member would apply the next entries by other rules than the rest.
// "Adding a stored field" in DESIGN.md says how to add a format.

// The formats of log records and snapshots. Each includes the earlier ones.
const (
	// FormatBase has grants, releases and leases.
	FormatBase = 1
	// FormatResumable adds resumable acquires, renewals, client names and timestamps.
	FormatResumable = 2
	// FormatReservations adds reservations and semaphores.
	FormatReservations = 3
	// FormatBuyers adds away waiters, the causes of endings, cart changes, direct grants, long IDs, promotions and purges.
	FormatBuyers = 4
	// FormatMessages adds the message of a semaphore, and no rule.
	FormatMessages = 5
)

// LatestFormat returns the newest format that this build reads, which is also the one that it proposes.
func LatestFormat() uint8 { return FormatMessages }

// appliesBuyers reports whether the log has reached FormatBuyers, whose rules then apply to every entry.
func (e *engine) appliesBuyers() bool { return e.table.rep.version >= FormatBuyers }
