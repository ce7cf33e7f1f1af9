package daemon

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Names of metrics that drills rely on.
const (
	MetricKeys       = "ticketing_keys"
	MetricWaiters    = "ticketing_waiters"
	metricGoroutines = "go_goroutines"
	metricHeap       = "go_memstats_heap_alloc_bytes"
	metricGCs        = "go_gc_duration_seconds_count"
)

// Errors of reading.
var (
	ErrNoMetric = errors.New("daemon: metric not found")
	ErrNoGC     = errors.New("daemon: the collector did not run in time")
	ErrNotIdle  = errors.New("daemon: not back to the start in time")
)

// scraper opens a connection for each request, so that none stays in the server's counts.
var scraper = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}, Timeout: 10 * time.Second}

// Metrics are the values of one scrape by name; those of one name with different labels are added up.
type Metrics map[string]float64

// Metrics reads the admin page.
func (p *Process) Metrics() (Metrics, error) { return Scrape(p.Admin, "") }

// Scrape reads the metrics at the address of an admin listener. It sends token unless that is empty.
func Scrape(admin, token string) (Metrics, error) {
	r, err := http.NewRequest(http.MethodGet, "http://"+admin+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return ScrapeWith(scraper, r)
}

// ScrapeWith reads the metrics with the caller's own client and request.
func ScrapeWith(client *http.Client, r *http.Request) (Metrics, error) {
	resp, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("daemon: /metrics says %s", resp.Status)
	}
	return parseMetrics(resp.Body)
}

func parseMetrics(text io.Reader) (Metrics, error) {
	m := make(Metrics)
	lines := bufio.NewScanner(text)
	for lines.Scan() {
		line := lines.Text()
		if line == "" || line[0] == '#' {
			continue
		}
		// A label's value may hold blanks and braces; the sample's value follows the last blank and never does.
		at := strings.LastIndexByte(line, ' ')
		if at < 0 {
			return nil, fmt.Errorf("daemon: metrics line %q", line)
		}
		value, err := strconv.ParseFloat(line[at+1:], 64)
		if err != nil {
			return nil, fmt.Errorf("daemon: metrics line %q: %w", line, err)
		}
		name, _, _ := strings.Cut(line[:at], "{")
		m[name] += value
	}
	return m, lines.Err()
}

// Get is the value of a metric, or ErrNoMetric.
func (m Metrics) Get(name string) (float64, error) {
	v, ok := m[name]
	if !ok {
		return 0, fmt.Errorf("%w: %s", ErrNoMetric, name)
	}
	return v, nil
}

// Usage is what a server holds at one moment.
type Usage struct {
	Goroutines int
	FDs        int
	Keys       int
	HeapBytes  int64
	RSSBytes   int64
}

// String is the line for people.
func (u Usage) String() string {
	return fmt.Sprintf("goroutines %d, fds %d, keys %d, heap %d KiB, rss %d KiB", u.Goroutines, u.FDs, u.Keys, u.HeapBytes>>10, u.RSSBytes>>10)
}

// AwaitIdle waits until goroutines, descriptors and keys are not above what they were, for limit at most, and then returns
// ErrNotIdle. The usage is the last one that was read, without the heap.
func (p *Process) AwaitIdle(before Usage, limit time.Duration) (Usage, error) {
	for deadline := time.Now().Add(limit); ; time.Sleep(50 * time.Millisecond) {
		u, err := p.UsageNow()
		if err != nil {
			return u, err
		}
		if u.Goroutines <= before.Goroutines && u.FDs <= before.FDs && u.Keys <= before.Keys {
			return u, nil
		}
		if time.Now().After(deadline) {
			return u, fmt.Errorf("%w: %v; it was %v", ErrNotIdle, u, before)
		}
	}
}

// usageReadings is the number of scrapes from which UsageNow takes its counts.
const usageReadings = 24

// UsageNow reads what the server holds, all but the heap. Descriptors are the lowest of several readings, because the connection
// of an earlier scrape may still be open. Goroutines are the lower quartile: a scrape also counts its own goroutines, and about one
// in a hundred does so before all of them have started.
func (p *Process) UsageNow() (u Usage, err error) {
	u.FDs = math.MaxInt
	var counts []int
	for range usageReadings {
		m, err := p.Metrics()
		if err != nil {
			return u, err
		}
		goroutines, err := m.Get(metricGoroutines)
		if err != nil {
			return u, err
		}
		keys, err := m.Get(MetricKeys)
		if err != nil {
			return u, err
		}
		fds, err := p.FDs()
		if err != nil {
			return u, err
		}
		counts = append(counts, int(goroutines))
		u.FDs = min(u.FDs, fds)
		u.Keys = int(keys)
	}
	slices.Sort(counts)
	u.Goroutines = counts[usageReadings/4]
	u.RSSBytes, err = p.RSS()
	return u, err
}

// FDs is the number of open file descriptors.
func (p *Process) FDs() (int, error) {
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.PID))
	return len(entries), err
}

// RSS is the resident memory in bytes.
func (p *Process) RSS() (int64, error) { return p.memory("smaps_rollup", "Rss") }

// PeakRSS is the highest resident memory since the start, in bytes.
func (p *Process) PeakRSS() (int64, error) { return p.memory("status", "VmHWM") }

func (p *Process) memory(file, field string) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.PID, file))
	if err != nil {
		return 0, err
	}
	for line := range bytes.Lines(text) {
		if rest, ok := bytes.CutPrefix(line, []byte(field+":")); ok {
			kib, err := strconv.ParseInt(string(bytes.TrimSuffix(bytes.TrimSpace(rest), []byte(" kB"))), 10, 64)
			return kib << 10, err
		}
	}
	return 0, fmt.Errorf("daemon: no %s in %s of %d", field, file, p.PID)
}

// HeapFloor is the heap in use right after a collection: the lowest value seen while some collections pass. An idle Go
// program collects only every two minutes; here it is made to by scraping, for every scrape leaves some garbage.
func (p *Process) HeapFloor(limit time.Duration) (int64, error) {
	floor := math.Inf(1)
	first := -1.0
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		m, err := p.Metrics()
		if err != nil {
			return 0, err
		}
		gcs, err := m.Get(metricGCs)
		if err != nil {
			return 0, err
		}
		heap, err := m.Get(metricHeap)
		if err != nil {
			return 0, err
		}
		if first < 0 {
			first = gcs
		}
		if gcs > first {
			floor = min(floor, heap)
		}
		if gcs >= first+3 {
			return int64(floor), nil
		}
	}
	return 0, ErrNoGC
}
