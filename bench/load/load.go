// Package load measures a server of wire v1 from outside: rates, latencies, the server's CPU, and what presence costs. It decides
// what is sent when and what counts; it refuses to know the server's insides, but for the processes whose CPU time it reads. A Talk puts
// services of other protocols under the same loop, for comparisons.
// Each run works on the calling goroutine alone, over one readiness loop, so that send and read times of all connections come from
// one clock; several runs at once only disturb each other.
package load

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Errors of a run, beside those of the system.
var (
	ErrRefused = errors.New("load: refused by the server")
	ErrStalled = errors.New("load: no reply came in time")
	ErrRange   = errors.New("load: out of range")
)

// Limits of the generator.
const (
	MinKeyBytes  = 20 // room for what makes a key unique
	MaxKeyBytes  = 128
	stallTimeout = 10 * time.Second
	leaseSeconds = 250 // the longest: a lease never ends within a run
	waitSeconds  = 255 // the longest: a wait never ends within a run
)

// Target is the server under load.
type Target struct {
	Addr   string      // host:port
	Others []string    // further members of a cluster
	Token  []byte      // client token; empty for an open server
	TLS    *tls.Config // nil: plain
	CPU    CPU         // of the server; nil: not known
	Watch  Watch       // nil: nobody

	// Greet is how a connection to another service begins, for a Talk; nil: with the challenge and its answer.
	Greet func(stream net.Conn) error
}

// address is the i-th of the target's addresses, which go round.
func (t *Target) address(i int) string {
	if i %= 1 + len(t.Others); i > 0 {
		return t.Others[i-1]
	}
	return t.Addr
}

// addresses returns all of the target's addresses.
func (t *Target) addresses() []string { return append([]string{t.Addr}, t.Others...) }

// Result is what one run has shown. Times are in microseconds.
type Result struct {
	Workload         string   `json:"workload"`
	Conns            int      `json:"conns"`
	Depth            int      `json:"depth"`
	KeyBytes         int      `json:"key_bytes"`
	Seconds          float64  `json:"seconds"`
	Replies          uint64   `json:"replies"`
	RepliesPerSecond float64  `json:"replies_per_second"`
	Grants           uint64   `json:"grants"`
	GrantsPerSecond  float64  `json:"grants_per_second"`
	ServerCPUPerOp   float64  `json:"server_cpu_us_per_reply"`
	ServerCores      float64  `json:"server_cores"`
	GeneratorCores   float64  `json:"generator_cores"` // near 1: the generator may be what limits the rate
	AcquireP50       float64  `json:"acquire_p50_us"`
	AcquireP99       float64  `json:"acquire_p99_us"`
	AcquireMax       float64  `json:"acquire_max_us"`
	RoundTripP50     float64  `json:"round_trip_p50_us"` // of releases
	HandOverP50      float64  `json:"hand_over_p50_us,omitempty"`
	HandOverP99      float64  `json:"hand_over_p99_us,omitempty"`
	HandOvers        uint64   `json:"hand_overs,omitempty"`
	Arrivals         uint64   `json:"arrivals,omitempty"` // open loop: planned in the window
	Unsent           uint64   `json:"unsent,omitempty"`   // of them, when the window ended: all places were taken
	Died             uint64   `json:"died,omitempty"`     // while holding, as asked for
	Busy             uint64   `json:"busy"`
	TimedOut         uint64   `json:"timed_out"`
	NotHeld          uint64   `json:"not_held"`
	Lost             uint64   `json:"lost"`           // requests whose connection ended
	Void             string   `json:"void,omitempty"` // why the run says nothing
	Violations       []string `json:"violations,omitempty"`

	// AcquireTimes are those from the planned start of an acquire to its grant, HandOverTimes those from one holder's release to the
	// next one's grant, ReleaseTimes the round trips of releases, all in nanoseconds. What was under way when the window ended is among
	// the first, too, though not among Grants: until its grant, or as long as it had gone on when the run ended.
	AcquireTimes  *hdrhistogram.Histogram `json:"-"`
	HandOverTimes *hdrhistogram.Histogram `json:"-"`
	ReleaseTimes  *hdrhistogram.Histogram `json:"-"`

	// GrantsBefore is how many others were granted a hot key while somebody waited for it. It shows the order of a queue where AcquireTimes show how
	// steadily the machine works, too.
	GrantsBefore *hdrhistogram.Histogram `json:"-"`
}

// String is the line for people.
func (r Result) String() string {
	s := fmt.Sprintf("%-5s %4d x %-3d key %-3d %10.0f replies/s  cpu/reply %.3f us (cores %.2f, generator %.2f)  acquire p50 %.1f p99 %.1f us",
		r.Workload, r.Conns, r.Depth, r.KeyBytes, r.RepliesPerSecond, r.ServerCPUPerOp, r.ServerCores, r.GeneratorCores, r.AcquireP50, r.AcquireP99)
	if r.HandOvers > 0 {
		s += fmt.Sprintf("  handoff p50 %.1f p99 %.1f us", r.HandOverP50, r.HandOverP99)
	}
	if r.Void != "" {
		s += "  VOID: " + r.Void
	}
	return s
}
