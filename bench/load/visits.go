package load

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// Visits is the load in which places, Conns × Depth of them, acquire a key, hold it for a time, release it, and begin again: at
// once (closed loop), or when the next arrival is due (open loop).
type Visits struct {
	Conns    int
	Depth    int           // places on a connection
	KeyBytes int           // MinKeyBytes..128
	Keys     int           // that all places share; 0: each place has one of its own
	Skew     float64       // of shared keys, the exponent of Zipf's law, above 1; 0: all keys alike
	Hold     time.Duration // on average; 0: not at all
	Wait     uint8         // seconds; 0: never queue
	Lease    uint8         // seconds, 1..250
	Try      float64       // share of acquires that do not queue
	Die      float64       // share of holders that never release
	Rate     float64       // arrivals a second, evenly spaced; 0: closed loop
	Warm     time.Duration
	Measure  time.Duration
}

// OwnKeys is the plainest load: places with keys of their own, in a closed loop. Another answer than grants and releases makes it
// void.
func OwnKeys(conns, depth, keyBytes int, warm, measure time.Duration) Visits {
	return Visits{Conns: conns, Depth: depth, KeyBytes: keyBytes, Wait: waitSeconds, Lease: leaseSeconds, Warm: warm, Measure: measure}
}

func (l *Visits) check() error {
	switch {
	case l.Conns < 1 || l.Depth < 1:
		return fmt.Errorf("%w: %d connections × %d", ErrRange, l.Conns, l.Depth)
	case l.KeyBytes < MinKeyBytes || l.KeyBytes > MaxKeyBytes:
		return fmt.Errorf("%w: key length must be %d to %d bytes, not %d", ErrRange, MinKeyBytes, MaxKeyBytes, l.KeyBytes)
	case l.Skew != 0 && l.Skew <= 1:
		return fmt.Errorf("%w: skew must be 0 or above 1, not %v", ErrRange, l.Skew)
	case l.Lease < 1 || l.Lease > leaseSeconds:
		return fmt.Errorf("%w: lease must be 1 to %d s, not %d", ErrRange, leaseSeconds, l.Lease)
	case l.Try < 0 || l.Try > 1 || l.Die < 0 || l.Die > 1:
		return fmt.Errorf("%w: the try and die fractions must be 0 to 1", ErrRange)
	}
	return nil
}

// visits is the state of a run.
type visits struct {
	*run
	Visits
	rnd     *rand.Rand
	zipf    *rand.Zipf
	planned []time.Duration // when the visit of each place was to begin that has no answer yet; none: there is no such visit
	holding []bool
	rests   []bool // a place that has died, and rests until its lease is over

	// Open loop.
	idle    []int           // places
	next    time.Duration   // the next arrival
	backlog []time.Duration // arrivals that found no place
}

// Run runs the load. Keys are new with every run, and released at its end.
func (l Visits) Run(t Target) (Result, error) {
	if err := l.check(); err != nil {
		return Result{}, err
	}
	places := l.Conns * l.Depth
	count, name := l.Keys, "mixed"
	if count == 0 {
		count, name = places, "pair"
	}
	var monitor *history.Monitor
	var log Log
	if l.Keys > 0 {
		monitor = history.NewMonitor(0, history.DefaultLimits())
		log = monitor
	}
	r, err := newRun(t, Result{Workload: name, Conns: l.Conns, Depth: l.Depth, KeyBytes: l.KeyBytes}, l.Conns, places, newKeys(count, l.KeyBytes), log)
	if err != nil {
		return Result{}, err
	}
	defer r.Close()
	r.forsakes = l.Die > 0
	v := &visits{run: r, Visits: l, planned: make([]time.Duration, places), holding: make([]bool, places), rests: make([]bool, places),
		rnd: rand.New(rand.NewPCG(rand.Uint64(), 0))}
	if l.Skew > 0 {
		v.zipf = rand.NewZipf(v.rnd, l.Skew, 1, uint64(count-1))
	}
	for place := range places {
		if v.planned[place] = r.now(); l.Rate > 0 {
			v.planned[place] = none
			v.idle = append(v.idle, place)
		} else {
			v.At(0, place)
		}
	}
	if l.Rate > 0 {
		v.next = r.now()
		v.At(v.next, places)
	}
	result, err := r.measure(v, t.CPU, l.Warm, l.Measure, func() { r.result.Unsent = uint64(len(v.backlog)) })
	if err != nil {
		return result, err
	}
	for _, since := range append(v.planned, v.backlog...) {
		if since != none {
			Note(result.AcquireTimes, r.now()-since)
		}
	}
	result.fill()
	if result.Unsent > 0 {
		result.Void = fmt.Sprintf("%d of %d arrivals could not be sent; raise the connections or depth, or lower the rate", result.Unsent, result.Arrivals)
	}
	if l.Keys == 0 && l.Die == 0 {
		result.judge()
	}
	if result.Lost > 0 && result.Void == "" {
		result.Void = fmt.Sprintf("%d requests were lost with their connections", result.Lost)
	}
	if monitor != nil {
		result.told(monitor)
	}
	return result, nil
}

// Due begins a visit, ends a hold, or takes the arrivals that are due.
func (v *visits) Due(place int) {
	switch {
	case place == len(v.planned):
		v.arrivals()
	case v.holding[place]:
		if !v.Release(place) {
			v.At(v.Now()+redialFirst, place)
		}
	case v.draining:
	default:
		if v.rests[place] {
			v.rests[place] = false
			v.free(place)
			return
		}
		v.begin(place, v.planned[place]) // again, if no connection was up
	}
}

// arrivals gives each arrival that is due a place.
func (v *visits) arrivals() {
	if v.draining {
		return
	}
	for ; v.next <= v.Now(); v.next += time.Duration(float64(time.Second) / v.Rate) {
		if v.measured {
			v.result.Arrivals++
		}
		if n := len(v.idle); n > 0 {
			place := v.idle[n-1]
			v.idle = v.idle[:n-1]
			v.begin(place, v.next)
		} else {
			v.backlog = append(v.backlog, v.next)
		}
	}
	v.At(v.next, len(v.planned))
}

// begin sends the acquire of a visit that was planned for an instant.
func (v *visits) begin(place int, planned time.Duration) {
	v.planned[place] = planned
	key := place
	if v.zipf != nil {
		key = int(v.zipf.Uint64())
	} else if v.Keys > 0 {
		key = v.rnd.IntN(v.Keys)
	}
	wait := v.Wait
	if v.Try > 0 && v.rnd.Float64() < v.Try {
		wait = 0
	}
	if !v.Acquire(place, key, wait, v.Lease) {
		v.At(v.Now()+redialFirst, place)
	}
}

// free ends a visit: the place begins again, or takes the arrival that has waited longest.
func (v *visits) free(place int) {
	switch {
	case v.draining:
	case v.Rate == 0:
		v.begin(place, v.Now())
	case len(v.backlog) > 0:
		planned := v.backlog[0]
		v.backlog = v.backlog[1:]
		v.begin(place, planned)
	default:
		v.idle = append(v.idle, place)
	}
}

// Answered goes on with the visit.
func (v *visits) Answered(place int, a Answer) {
	v.count(a)
	now, planned := v.Now(), v.planned[place]
	v.planned[place] = none
	switch {
	case a == Granted:
		v.acquired(now - planned)
		if v.Die > 0 && v.rnd.Float64() < v.Die {
			v.result.Died++
			v.rests[place] = true
			v.At(now+time.Duration(v.Lease)*time.Second, place)
			return
		}
		v.holding[place] = true
		if v.Hold > 0 && !v.draining {
			v.At(now+time.Duration(v.rnd.ExpFloat64()*float64(v.Hold)), place)
		} else {
			v.Due(place)
		}
	case v.holding[place]:
		v.holding[place] = false
		if v.measured && a != Lost {
			Note(v.result.ReleaseTimes, now-v.Sent(place))
		}
		v.free(place)
	case a == Busy && v.Keys > 0: // a client that is told so comes back a little later
		v.rests[place] = true
		v.At(now+time.Duration(v.rnd.Int64N(int64(busyPause))), place)
	default:
		v.free(place)
	}
}

const busyPause = 20 * time.Millisecond // at most, after a B

// newKeys are n keys of so many bytes that no other run has.
func newKeys(n, bytes int) []string {
	prefix, keys := uniquePrefix(), make([]string, n)
	for i := range keys {
		keys[i] = string(numberedKey(prefix, i, bytes))
	}
	return keys
}

// uniquePrefix tells the keys of one run from those of any other.
func uniquePrefix() string { return fmt.Sprintf("%010x", rand.Uint64()&(1<<40-1)) }

// numberedKey is key number i of n bytes.
func numberedKey(prefix string, i, n int) []byte {
	key := fmt.Appendf(nil, "%s%07x", prefix, i)
	for len(key) < n {
		key = append(key, '.')
	}
	return key
}
