package rehearse

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// checkEvery is the pause between two checks of the drill, or of a gate.
	checkEvery = 100 * time.Millisecond
	// checkSeldom replaces it at a gate where the handshakes of the checks would outnumber the buyers'.
	checkSeldom = time.Second
	// slowCheck is how much longer than the fastest one a check may take. The rest counts as a stall.
	slowCheck = 200 * time.Millisecond
	// firstCheck stands in for the fastest check until one has been faster.
	firstCheck = time.Second
	// guiltyShare is the share of the time with late requests for which a suspect must have stalled.
	// It is small, because buyers who back off stay late long after a stall.
	guiltyShare = 0.1
)

// The values of RoomOutcome.TooSlow.
const (
	slowDrill  = "drill"
	slowGate   = "gate"
	slowServer = "server"
	slowShop   = "shop"
)

// span is a period of a run.
type span struct{ from, to time.Duration }

// extend adds a span to disjoint ones, which are in order and began before its end.
func extend(spans []span, added span) []span {
	for len(spans) > 0 && spans[len(spans)-1].to >= added.from {
		last := spans[len(spans)-1]
		added = span{min(added.from, last.from), max(added.to, last.to)}
		spans = spans[:len(spans)-1]
	}
	return append(spans, added)
}

// covered returns the share of whole that is also in parts. Each consists of disjoint spans.
func covered(whole, parts []span) float64 {
	var length, common time.Duration
	for _, w := range whole {
		length += w.to - w.from
		for _, p := range parts {
			common += max(0, min(w.to, p.to)-max(w.from, p.from))
		}
	}
	return float64(common) / float64(max(length, 1))
}

// stalls are the periods in which the drill itself, and each gate, did not keep up. They only
// explain a run that was not served, and never fail one.
type stalls struct {
	drill []span
	files []span // the drill could not open one
	gates [][]span
}

// watchStalls checks the drill, and the gates if room has any, until stop returns what it has found.
func watchStalls(ctx context.Context, room crowd.Room) (stop func() stalls) {
	ctx, cancel := context.WithCancel(ctx)
	start := time.Now()
	var found stalls
	var watchers sync.WaitGroup
	watchers.Go(func() { found.drill = stallsOf(ctx, start, checkEvery, yield) })    // stop ends it
	watchers.Go(func() { found.files = stallsOf(ctx, start, checkEvery, openFile) }) // stop ends it
	if browsers, ok := room.(*crowd.Browsers); ok {
		every := checkEvery
		if browsers.KeepsConnections() {
			every = checkSeldom
		}
		found.gates = make([][]span, len(browsers.Pages))
		for i, page := range browsers.Pages {
			ping := func() error { return browsers.Ping(ctx, page) }
			watchers.Go(func() { found.gates[i] = stallsOf(ctx, start, every, ping) }) // stop ends it
		}
	}
	return func() stalls {
		cancel()
		watchers.Wait()
		return found
	}
}

// yield waits behind all goroutines that are ready to run, which one that a timer has woken does not.
func yield() error {
	runtime.Gosched()
	return nil
}

// openFile fails if the drill has no descriptor left, and so cannot connect either.
func openFile() error {
	file, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	return file.Close()
}

// stallsOf repeats a check until ctx ends, and returns the periods in which it was slow or failed.
func stallsOf(ctx context.Context, start time.Time, every time.Duration, check func() error) (found []span) {
	fastest := firstCheck // leaves out the round trip to a distant gate
	for ctx.Err() == nil {
		began := time.Since(start)
		pause.For(every, ctx.Done())
		err := check()
		ended := time.Since(start)
		took := ended - began - every
		switch excess := took - fastest - slowCheck; {
		case err != nil && ctx.Err() == nil:
			found = extend(found, span{began, ended})
		case excess > 0:
			found = extend(found, span{ended - excess, ended})
		}
		if err == nil {
			fastest = min(fastest, max(took, 0))
		}
	}
	return found
}

// blame says who was too slow for a crowd that was not served, and why the drill thinks so.
func (d *roomDrill) blame(r *crowd.Result, latencies *Latencies) (who, why string) {
	drill := covered(d.stopwatch.trouble, d.stalls.drill)
	files := covered(d.stopwatch.trouble, d.stalls.files)
	gates := []float64{0}
	for _, stalled := range d.stalls.gates {
		gates = append(gates, covered(d.stopwatch.trouble, stalled))
	}
	gate := slices.Max(gates)
	throughGates := len(d.stalls.gates) > 0
	waitedForConnection := max(r.Lag, r.ArrivalLag) > d.MaxP99/2
	switch {
	case drill >= guiltyShare && drill >= gate/2: // its own stalls delay its checks of the gates too
		return slowDrill, fmt.Sprintf("The drill itself lacked CPU for %.0f%% of the time in which requests were late. "+
			"Give it a machine of its own, or a longer --over.", 100*drill)
	case files >= guiltyShare && files >= gate/2:
		return slowDrill, fmt.Sprintf("The drill itself lacked file descriptors for %.0f%% of the time in which requests were late. "+
			"Raise its limit with 'ulimit -n'.", 100*files)
	case gate >= guiltyShare:
		return slowGate, fmt.Sprintf("A gate was too slow, or the proxy in front of it: for %.0f%% of the time in which requests were late, "+
			"it also delayed or failed those that need no server.", 100*gate)
	case waitedForConnection && r.Slowest < d.MaxP99/4 && r.LastProblem == "":
		return slowDrill, fmt.Sprintf("The drill's connections were all busy, although no response took over %s. "+
			"Use more --connections, or a longer --over.", seconds(r.Slowest.Seconds()*1e3))
	case throughGates && latencies.queueServed():
		return slowShop, "The shop was too slow or failed: the gates served the waiting buyers in time."
	case throughGates:
		return slowServer, "The server was too slow, full or down: the gates kept serving the requests that do not need it."
	}
	return slowServer, "The server was too slow or down."
}
