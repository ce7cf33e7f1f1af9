// Package job defines the lines of JSON that the benchmark exchanges with a shop, and opens the databases for both. A shop reads a
// Job from standard input, runs it, and prints a Report.
package job

import (
	"database/sql"
	"strconv"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
)

// Lock is what an order holds around its transaction.
type Lock string

// The locks that are compared.
const (
	Fenced Lock = "fenced" // Ticketing's exclusive keys, with the fence
	Permit Lock = "permit" // a permit of Semaphore
	Local  Lock = "local"  // a permit of a semaphore in the Go shop's memory
	Redis  Lock = "redis"  // one lock per key, with the library's default polling
	None   Lock = "none"
)

// Semaphore is the name of Ticketing's semaphore.
const Semaphore = "stock-0"

// Sale is how a transaction changes the stock.
type Sale string

// The sales that are compared.
const (
	Plain       Sale = "plain"       // SELECT, UPDATE and INSERT, which oversells without an exclusive lock
	Locking     Sale = "locking"     // the same with SELECT FOR UPDATE
	Conditional Sale = "conditional" // INSERT, and an UPDATE that checks the stock
)

// Method is one way to sell.
type Method struct {
	Lock    Lock `json:"lock"`
	Sale    Sale `json:"sale"`
	Permits int  `json:"permits"`
	Pool    int  `json:"pool"` // connections of the Go shop; with 0, each buyer has one
}

// Kinds of database, as scripts/database names them.
const (
	PostgreSQL = "postgresql"
	MariaDB    = "mariadb"
)

// Job is one turn of a shop. Each buyer orders until the time is over or the stock is gone.
type Job struct {
	Method
	Database  string  `json:"database"`
	Ticketing string  `json:"ticketing"` // the address of the HTTP API for Permit, and of the lock protocol for Fenced
	Show      string  `json:"show"`      // makes the keys differ from those of earlier turns
	Buyers    int     `json:"buyers"`
	Seats     int     `json:"seats"` // new seats per order, from row 1 up; with 0, each order takes one unit of row 0
	Seconds   float64 `json:"seconds"`
	Arrival   float64 `json:"arrival"` // the first part of Seconds, over which the Go shop's buyers arrive
	Probe     bool    `json:"probe"`   // whether the Go shop times an unrelated query, if its pool has a limit
	// Connect makes the shop only open its buyers' connections to Ticketing, which the next job
	// uses and closes. A turn then does not pay for the start of its nodes.
	Connect bool `json:"connect"`
}

// Report is the result of a Job.
type Report struct {
	Orders []Order   `json:"orders"`
	Probes []float64 `json:"probes"` // latencies of the unrelated query, in seconds
}

// Order holds the times of a confirmed order, in seconds since the start of its turn.
type Order struct {
	Asked     float64 `json:"asked"`
	Begun     float64 `json:"begun"` // the transaction, once it has its connection
	Committed float64 `json:"committed"`
	Released  float64 `json:"released"`
}

// Open returns a pool for the database that scripts/database serves at this address. With interpolate, MariaDB's driver does not
// prepare statements.
func Open(kind, address string, interpolate bool) (*sql.DB, error) {
	if kind == PostgreSQL {
		return sql.Open("pgx", "postgresql://postgres@"+address+"/postgres?sslmode=disable")
	}
	return sql.Open("mysql", "root@tcp("+address+")/shop?interpolateParams="+strconv.FormatBool(interpolate))
}
