package rehearse

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load"
)

// Sample is how things stood at one moment, and what happened since the one before.
type Sample struct {
	At      float64 `json:"at"`      // seconds since the beginning
	Waiting int     `json:"waiting"` // have come, and were granted nothing yet
	Queued  int     `json:"queued"`  // of them, in a queue of the service or on the way there
	Done    int     `json:"done"`
	Grants  float64 `json:"grants_per_second"`
	Busy    float64 `json:"busy_per_second"`
	P50     float64 `json:"wait_p50_ms"` // of those who were granted since
	P99     float64 `json:"wait_p99_ms"`
	total   counts  // until now

	InServer int `json:"in_server"` // wait in a queue of the server
	Unsent   int `json:"unsent"`    // are due, and have yet to be sent, or sent again
}

func (b *buyers) sample(now time.Duration) Sample {
	due, _ := slices.BinarySearch(b.arrives, now)
	late := max(0, due-b.here) // the generator has not got to them
	s := Sample{At: now.Seconds(), Waiting: b.here + late - b.done, Queued: b.UnderWay(), Done: b.done, total: b.counts,
		P50: load.Microseconds(b.recent, 50) / 1e3, P99: load.Microseconds(b.recent, 99) / 1e3}
	s.InServer = b.Queued()
	s.Unsent = b.waiting + late - s.InServer - b.Unconfirmed()
	var before Sample
	if n := len(b.samples); n > 0 {
		before = b.samples[n-1]
	}
	if span := s.At - before.At; span > 0 {
		s.Grants = float64(b.counts.Grants-before.total.Grants) / span
		s.Busy = float64(b.counts.Busy-before.total.Busy) / span
	}
	if b.stuck++; b.done > before.Done || b.counts.Grants > before.total.Grants || b.here-b.done == b.work {
		b.stuck = 0
	}
	b.recent.Reset()
	b.samples = append(b.samples, s)
	return s
}

// Outcome is what a drill has shown.
type Outcome struct {
	Passed     bool     `json:"passed"`
	Verdict    string   `json:"verdict"`
	Broken     []string `json:"broken"` // promises, each with what shows it
	Seconds    float64  `json:"seconds"`
	Buyers     int      `json:"buyers"`
	Sections   int      `json:"sections"`
	Conns      int      `json:"connections"`
	Arrive     Profile  `json:"arrivals"`
	Seed       uint64   `json:"seed"`
	Served     int      `json:"served"`
	Stock      int      `json:"stock"`
	Sold       int      `json:"sold"`
	TurnedAway int      `json:"turned_away"` // held the key, and found nothing left
	Died       int      `json:"died_holding"`
	counts
	WaitP50  float64   `json:"wait_p50_ms"` // from arrival to the grant
	WaitP90  float64   `json:"wait_p90_ms"`
	WaitP99  float64   `json:"wait_p99_ms"`
	WaitMax  float64   `json:"wait_max_ms"`
	Rate     float64   `json:"grants_per_second"`
	Silence  float64   `json:"longest_without_a_grant_ms"`
	PeakRSS  int64     `json:"server_peak_rss_bytes,omitempty"` // of a service that was started here
	Nodes    int       `json:"nodes,omitempty"`
	Machine  string    `json:"machine"`
	Taken    time.Time `json:"taken"`
	Events   []Event   `json:"events"`
	Samples  []Sample  `json:"samples"`
	Err      error     `json:"-"`
	waits    *hdrhistogram.Histogram
	overtake int // pairs of waiters whose order was looked at

	Resumable   bool `json:"resumable"`                     // the server supports the W frame, so buyers keep their positions
	PeakWaiters *int `json:"server_peak_waiters,omitempty"` // from the server's metrics; nil if they were not read
	Resumed     int  `json:"resumed"`                       // acquires re-sent on a new connection
	Overtook    int  `json:"overtook_reconnecting"`         // grants made ahead of an earlier buyer that was still reconnecting

	AllQueued    *float64 `json:"all_queued_ms,omitempty"`            // until the server had taken every buyer; nil if it never had
	LastDue      float64  `json:"last_buyer_due_ms"`                  // when the last buyer was to arrive
	Behind       float64  `json:"generator_behind_ms"`                // the generator's longest lag, without its waits for the server
	GeneratorRSS int64    `json:"generator_peak_rss_bytes,omitempty"` // where the system tells it
	Warning      string   `json:"warning,omitempty"`                  // about the figures; it fails no run
	OpenSections int      `json:"sections_with_seats_left"`
	Violations   int      `json:"violations"` // Broken lists only the first of each rule
}

// noticeableLag is the lag of the generator that earns a warning.
const noticeableLag = 250 * time.Millisecond

func (b *buyers) outcome(s *running, m *history.Monitor) *Outcome {
	now := b.Now().Seconds()
	b.LogPendingReleases()
	report := m.End()
	o := &Outcome{Seconds: now, Buyers: b.o.Buyers, Sections: b.o.Sections, Conns: b.o.Conns, Arrive: b.o.Arrive, Seed: b.o.Seed,
		Served: b.served, Died: b.died, counts: b.counts, waits: b.waits, Samples: b.samples, overtake: report.Pairs,
		WaitP50: load.Microseconds(b.waits, 50) / 1e3, WaitP90: load.Microseconds(b.waits, 90) / 1e3,
		WaitP99: load.Microseconds(b.waits, 99) / 1e3, WaitMax: load.Microseconds(b.waits, 100) / 1e3,
		Rate: float64(b.counts.Grants) / now, Silence: b.silent().Seconds() * 1e3, Nodes: s.Nodes, Machine: machine(), Taken: time.Now().UTC().Truncate(time.Second)}
	o.Resumed, o.Overtook = b.Resumed(), report.Overtook
	o.Resumable = b.resumable
	o.LastDue = milliseconds(b.arrives[len(b.arrives)-1])
	if b.entered == b.o.Buyers {
		o.AllQueued = new(milliseconds(b.lastEntry))
	}
	o.Behind = milliseconds(b.Lag())
	if b.Lag() >= noticeableLag {
		o.Warning = fmt.Sprintf("The load generator fell up to %s behind. The wait times include that delay, which is not the server's.", seconds(o.Behind))
	}
	o.GeneratorRSS, _ = (&daemon.Process{PID: os.Getpid()}).PeakRSS()
	for i := range b.stock {
		k := &b.stock[i]
		o.Stock, o.Sold, o.TurnedAway = o.Stock+k.seats, o.Sold+k.sold, o.TurnedAway+k.turnedAway
		if k.left > 0 {
			o.OpenSections++
		}
		if !k.exact() {
			o.Broken = append(o.Broken, fmt.Sprintf("section %d had %d seats, sold %d, and has %d left", i+1, k.seats, k.sold, k.left))
		}
	}
	o.Violations = len(o.Broken) + report.Count()
	for _, v := range report.Violations {
		o.Broken = append(o.Broken, v.String())
	}
	s.mu.Lock()
	o.Events, o.PeakRSS = slices.Clone(s.events), s.rss
	s.mu.Unlock()
	if s.KillLeader > 0 && !slices.ContainsFunc(o.Events, func(e Event) bool { return e.Text == leaderKilled }) {
		o.Events = append(o.Events, Event{At: now, Text: "No leader was killed before the end"})
	}
	return o
}

// err gives the verdict. ended is what ended the drill before the last buyer was served; nil: nothing did.
func (o *Outcome) err(ended error) {
	switch {
	case len(o.Broken) > 0:
		o.Err = fmt.Errorf("%w: %s", ErrFailed, o.Broken[0])
		o.Verdict = fmt.Sprintf("FAILED: guarantee violations: %s. The first: %s", grouped(o.Violations), o.Broken[0])
	case errors.Is(ended, context.Canceled):
		o.Err, o.Verdict = ended, fmt.Sprintf("Interrupted after %s served, with no guarantee violated.", buyersWere(o.Served, o.Buyers))
	case ended != nil:
		o.Err, o.Verdict = ended, fmt.Sprintf("ABORTED after %s served: %v", buyersWere(o.Served, o.Buyers), ended)
	default:
		o.Passed = true
		o.Verdict = o.passed()
	}
}

// passed is the verdict on a sale in which every buyer was served, or has crashed.
func (o *Outcome) passed() string {
	served := counted(o.Served, "buyer was", "buyers were")
	sold := fmt.Sprintf("%s seats of %s were", grouped(o.Sold), grouped(o.Stock))
	if o.Sold == 1 {
		sold = fmt.Sprintf("1 seat of %s was", grouped(o.Stock))
	}
	text := fmt.Sprintf("Passed: %s served in %s, %s sold, and no key ever had two holders.", served, seconds(o.Seconds*1e3), sold)
	if o.Died > 0 {
		text += fmt.Sprintf(" The other %s made to crash while holding a lock.", counted(o.Died, "buyer was", "buyers were"))
	}
	return text
}

// Text is the outcome for people.
func (o *Outcome) Text() string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "  %-18s %s\n", name, fmt.Sprintf(format, args...))
	}
	fmt.Fprintf(&b, "\n%s\n", o.Verdict)
	if o.Warning != "" {
		fmt.Fprintln(&b, o.Warning)
	}
	fmt.Fprintln(&b)
	line("all queued", "%s", o.allQueued())
	line("generator lag", "%s at most", seconds(o.Behind))
	line("wait time", "%s", o.waitTime())
	line("grants", "%s per second; longest pause %s", grouped(int(o.Rate)), seconds(o.Silence))
	line("buyers", "%s", o.buyers())
	line("seats", "%s", o.seats())
	line("peak waiters", "%s", o.peak())
	line("waited outside", "%s", o.sentAway())
	if o.TimedOut+o.Lost+o.Late > 0 {
		line("retries", "%s after a timeout, %s after a lost connection, %s after a late write", grouped(o.TimedOut), grouped(o.Lost), grouped(o.Late))
	}
	if o.Died > 0 {
		line("crashed holders", "%s; their locks were left to expire", grouped(o.Died))
	}
	line("order", "%s", o.order())
	line("connections", "%s, shared by all buyers", grouped(o.Conns))
	if o.PeakRSS > 0 {
		line("server memory", "%d MiB peak RSS", o.PeakRSS>>20)
	}
	if o.GeneratorRSS > 0 {
		line("generator memory", "%d MiB peak RSS", o.GeneratorRSS>>20)
	}
	for _, e := range o.Events {
		line(fmt.Sprintf("at %.1f s", e.At), "%s", e.Text)
	}
	line("reproduce", "--seed %d; %s", o.Seed, o.Machine)
	for i, broken := range o.Broken {
		if i == 10 {
			fmt.Fprintf(&b, "  … and %s more\n", grouped(o.Violations-i))
			break
		}
		fmt.Fprintf(&b, "  VIOLATION: %s\n", broken)
	}
	return b.String()
}

func (o *Outcome) allQueued() string {
	if o.AllQueued == nil {
		return "not before the drill ended"
	}
	text := fmt.Sprintf("after %s; the last buyer was due after %s", seconds(*o.AllQueued), seconds(o.LastDue))
	if !o.Resumable {
		text += "; timed when sent, because this server confirms no places"
	}
	return text
}

func (o *Outcome) waitTime() string {
	text := fmt.Sprintf("p50 %s, p99 %s, max %s", seconds(o.WaitP50), seconds(o.WaitP99), seconds(o.WaitMax))
	if o.Served+o.Died < o.Buyers {
		text += "; without the buyers who were still waiting"
	}
	return text
}

// buyers accounts for every buyer.
func (o *Outcome) buyers() string {
	text := fmt.Sprintf("%s of %s served: %s got a seat, and %s found none left", grouped(o.Served), grouped(o.Buyers), grouped(o.Sold), grouped(o.TurnedAway))
	if o.Died > 0 {
		text += fmt.Sprintf("; %s crashed", grouped(o.Died))
	}
	if rest := o.Buyers - o.Served - o.Died; rest > 0 {
		text += fmt.Sprintf("; %s had not finished", grouped(rest))
	}
	return text
}

func (o *Outcome) seats() string {
	text := fmt.Sprintf("%s sold of %s", grouped(o.Sold), grouped(o.Stock))
	if o.Passed && o.Sold < o.Stock && o.TurnedAway > 0 {
		text += fmt.Sprintf("; %s unsold in %s of %s sections, because each buyer tries only one section, and those had too few buyers",
			grouped(o.Stock-o.Sold), grouped(o.OpenSections), grouped(o.Sections))
	}
	return text
}

func (o *Outcome) sentAway() string {
	if o.Busy == 0 {
		return "none"
	}
	return fmt.Sprintf("%s, not in FIFO order; the server replied busy %s", buyerCount(o.Outside), counted(o.Busy, "time", "times"))
}

func (o *Outcome) peak() string {
	if o.PeakWaiters == nil {
		return "unknown; pass --admin to read the server's metrics"
	}
	return grouped(*o.PeakWaiters) + " in the server, from its metrics"
}

func (o *Outcome) order() string {
	if !o.Resumable {
		return fmt.Sprintf("FIFO checked for %s; this server does not support resumable acquires with the W frame", buyerCount(o.overtake))
	}
	checked := fmt.Sprintf("FIFO checked for all %s grants", grouped(o.Grants))
	if o.Grants == 1 {
		checked = "FIFO checked for the only grant"
	}
	if o.Outside > 0 {
		checked += ", from when each buyer was in the server"
	}
	if o.Resumed > 0 {
		checked += fmt.Sprintf("; %s overtook a buyer that was reconnecting", grouped(o.Overtook))
	}
	return checked
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }

// seconds writes milliseconds with the unit and the digits that a reader wants.
func seconds(ms float64) string {
	switch {
	case ms == 0:
		return "0 s"
	case ms < 1:
		return fmt.Sprintf("%.0f µs", ms*1e3)
	case ms < 999.5: // three digits would round more up to 1e+03
		return fmt.Sprintf("%.3g ms", ms)
	case ms < 120e3:
		return fmt.Sprintf("%.1f s", ms/1e3)
	}
	return time.Duration(ms * 1e6).Round(time.Second).String()
}

func machine() string {
	return fmt.Sprintf("%d cores, %s/%s", runtime.GOMAXPROCS(0), runtime.GOOS, runtime.GOARCH)
}
