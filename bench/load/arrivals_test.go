package load

import (
	"bufio"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestArrivalsAreASeededPoissonProcess(t *testing.T) {
	a := Arrivals{Rate: 1000, Seed: 1, Warm: time.Second, Measure: 10 * time.Second}
	plan := a.plan()
	if !slices.Equal(plan, a.plan()) {
		t.Error("one seed gives two plans")
	}
	a.Seed++
	if slices.Equal(plan, a.plan()) {
		t.Error("two seeds give one plan")
	}
	measured, longGaps := 0.0, 0.0
	for i, next := range plan {
		if next.measured {
			measured++
		}
		if next.measured && next.due-plan[i-1].due > time.Millisecond {
			longGaps++
		}
	}
	// Of exponential gaps, 1/e exceed the mean. Both tolerances are four standard deviations.
	if math.Abs(measured-10_000) > 400 || math.Abs(longGaps/measured-1/math.E) > 0.02 {
		t.Errorf("%v arrivals in 10 s, of which %v follow a gap above the mean", measured, longGaps)
	}
}

// lineDialect has a line for each request and reply.
type lineDialect struct{}

func (lineDialect) AppendAcquire(dst []byte, key string) []byte {
	return fmt.Appendf(dst, "acquire %s\n", key)
}

func (lineDialect) AppendRelease(dst []byte, key string, token uint64) []byte {
	return fmt.Appendf(dst, "release %s %d\n", key, token)
}

func (lineDialect) Decode(buf []byte) (LockReply, error) {
	line, _, complete := strings.Cut(string(buf), "\n")
	if !complete {
		return LockReply{}, nil
	}
	outcomes := map[string]Outcome{"acquire": LockGranted, "release": LockReleased}
	return LockReply{Bytes: len(line) + 1, Outcome: outcomes[line], Token: 7}, nil
}

// serveLines answers each request with a notice, and then with what answer returns for it.
func serveLines(t *testing.T, answer func(request string) string) Target {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		all.Wait()
	})
	all.Go(func() { // ends with the listener
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			all.Go(func() { // ends when the generator closes the connection
				defer func() { _ = conn.Close() }()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					_, _ = fmt.Fprintf(conn, "notice\n%s\n", answer(lines.Text()))
				}
			})
		}
	})
	return Target{Addr: listener.Addr().String(), Greet: noGreeting}
}

func verb(request string) string { return strings.Fields(request)[0] }

func TestEveryArrivalIsLockedAndReleasedOnce(t *testing.T) {
	var mu sync.Mutex
	requests := map[string]int{}
	target := serveLines(t, func(request string) string {
		mu.Lock()
		defer mu.Unlock()
		requests[request]++
		return verb(request)
	})
	a := Arrivals{Dialect: lineDialect{}, Rate: 10_000, Conns: 3, Warm: 10 * time.Millisecond, Measure: 30 * time.Millisecond}
	r, err := a.Run(target)
	if err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	plan := a.plan()
	var measured uint64
	for _, next := range plan {
		if requests["acquire "+next.key] != 1 || requests["release "+next.key+" 7"] != 1 {
			t.Fatalf("%s was not acquired and released exactly once", next.key)
		}
		if next.measured {
			measured++
		}
	}
	if want := 2 * (len(plan) + a.Conns); len(requests) != want {
		t.Errorf("%d requests, want %d", len(requests), want)
	}
	if r.Arrivals != measured || r.Grants != measured || r.AcquireTimes.TotalCount() != int64(measured) {
		t.Errorf("%d arrivals, %d grants and %d waits, want %d", r.Arrivals, r.Grants, r.AcquireTimes.TotalCount(), measured)
	}
}

// The server withholds the first grant until the last lock is requested, which a closed loop never does.
func TestArrivalsDoNotWaitForEarlierGrants(t *testing.T) {
	a := Arrivals{Dialect: lineDialect{}, Rate: 1000, Conns: 2, Measure: 20 * time.Millisecond}
	plan := a.plan()
	lastArrived := make(chan struct{})
	target := serveLines(t, func(request string) string {
		switch request {
		case "acquire " + plan[0].key:
			select {
			case <-lastArrived:
			case <-t.Context().Done():
			}
		case "acquire " + plan[len(plan)-1].key:
			close(lastArrived)
		}
		return verb(request)
	})
	if r, err := a.Run(target); err != nil || r.Grants != uint64(len(plan)) {
		t.Errorf("%d of %d grants, %v", r.Grants, len(plan), err)
	}
}

// All locks are due within a microsecond, and take turns on one connection. So each waits for all
// earlier ones, however fast the machine is, and that is not the generator's fault.
func TestAWaitCountsFromWhenItWasDue(t *testing.T) {
	a := Arrivals{Dialect: lineDialect{}, Rate: 500_000_000, Conns: 1, Measure: time.Microsecond}
	r, err := a.Run(serveLines(t, verb))
	if err != nil {
		t.Fatal(err)
	}
	if r.Behind() || r.AcquireP50 < 10*r.DelayP50 {
		t.Errorf("behind: %v, with a median wait of %v µs and a delay of %v µs", r.Behind(), r.AcquireP50, r.DelayP50)
	}
}

// All locks are due within a microsecond, and no generator sends that fast.
func TestTheGeneratorReportsItsDelay(t *testing.T) {
	a := Arrivals{Dialect: lineDialect{}, Rate: 20_000_000, Conns: 64, Measure: time.Microsecond}
	r, err := a.Run(serveLines(t, verb))
	if err != nil {
		t.Fatal(err)
	}
	if r.DelayP50 < 1 || r.DelayP99 > r.AcquireP99 {
		t.Errorf("delays of %v and %v µs, for a p99 wait of %v µs", r.DelayP50, r.DelayP99, r.AcquireP99)
	}
}

func TestArrivalsFailOnAWrongReply(t *testing.T) {
	a := Arrivals{Dialect: lineDialect{}, Rate: 1000, Conns: 1, Measure: time.Second}
	if _, err := a.Run(serveLines(t, func(string) string { return "release" })); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want %v", err, ErrRefused)
	}
}

func TestArrivalsNeedSomethingToMeasure(t *testing.T) {
	for _, a := range []Arrivals{{Conns: 1, Measure: time.Second}, {Rate: 1, Measure: time.Second}, {Rate: 1, Conns: 1, Measure: 1}} {
		if _, err := a.Run(Target{}); !errors.Is(err, ErrRange) {
			t.Errorf("%+v: got %v, want %v", a, err, ErrRange)
		}
	}
}

func TestDialectsTakeNoRefusalForAGrant(t *testing.T) {
	_, api := OverHTTP(Target{})
	for refusal, dialect := range map[string]Dialect{
		"B00000001key\n": FrameDialect{},
		"N00000001key\n": FrameDialect{},
		"HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n": api,
		"HTTP/1.1 409 Conflict\r\nContent-Length: 0\r\n\r\n": api,
	} {
		if got, err := dialect.Decode([]byte(refusal)); err == nil {
			t.Errorf("%q: got %+v, want an error", refusal, got)
		}
	}
}
