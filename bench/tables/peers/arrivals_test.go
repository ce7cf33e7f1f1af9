package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// Each kind of row runs on real servers, with fewer connections. The last row is left out, because its simulated disks need root.
func TestEverySideGrantsTheSameArrivals(t *testing.T) {
	programs := programsWith(t, "redis-server")
	rows := arrivalRows(builtServer(t), programs)
	all := &arrivalTable{rows: rows[3 : len(rows)-1], length: 100 * time.Millisecond}
	var want uint64
	for _, row := range all.rows {
		row.rate, row.conns = 1000, 8
		if err := all.measureRow(t.Context(), row, 1); err != nil {
			t.Fatal(err)
		}
		for side, runs := range row.runs {
			r := runs[0]
			if want == 0 {
				want = r.Arrivals
			}
			if r.Grants != want || r.Replies != 2*want || r.cpuPerLock() <= 0 {
				t.Errorf("%s: %d grants and %d replies for %d arrivals, with %v µs of CPU time each",
					row.sides[side].name(), r.Grants, r.Replies, want, r.cpuPerLock())
			}
		}
	}
}

func TestRedisDialect(t *testing.T) {
	for _, c := range []struct {
		replicated bool
		reply      string
		want       load.Outcome
	}{
		{false, "+OK\r\n", load.LockGranted},
		{false, ":1\r\n", load.LockReleased},
		{true, "+OK\r\n:2\r\n", load.LockGranted},
		{true, ":1\r\n", load.LockReleased},
	} {
		dialect := redisDialect{replicated: c.replicated}
		for end := range c.reply {
			if got, err := dialect.Decode([]byte(c.reply[:end])); got.Bytes != 0 || err != nil {
				t.Errorf("the incomplete reply %q: got %+v, %v", c.reply[:end], got, err)
			}
		}
		got, err := dialect.Decode([]byte(c.reply))
		if got.Bytes != len(c.reply) || got.Outcome != c.want || err != nil {
			t.Errorf("%q: got %+v, %v; want outcome %d", c.reply, got, err, c.want)
		}
	}
	for _, refusal := range []string{"$-1\r\n", ":0\r\n", "+OK\r\n:0\r\n"} {
		if _, err := (redisDialect{replicated: true}).Decode([]byte(refusal)); !errors.Is(err, errTaken) {
			t.Errorf("%q: got %v, want %v", refusal, err, errTaken)
		}
	}
}

func TestArrivalTableHasRatiosAndMarksALateGenerator(t *testing.T) {
	result := func(p50, p99, delayP99, cores float64) arrivalRun {
		r := load.Result{Conns: 4000, Grants: 20_000, Seconds: 2, AcquireP50: p50, AcquireP99: p99, ServerCores: cores}
		return arrivalRun{load.ArrivalResult{Result: r, DelayP50: 10, DelayP99: delayP99}, 8000 << 10}
	}
	rows := arrivalRows("", t.TempDir())[2:4]
	for _, row := range rows {
		row.runs = [][]arrivalRun{
			{result(60, 100, 30, 0.5), result(60, 100, 30, 0.5), result(90, 900, 500, 0.5)},
			{result(50, 110, 30, 0.4), result(40, 110, 30, 0.4), result(60, 100, 30, 0.4)},
		}
	}
	got := (&arrivalTable{rows: rows, disturbed: 2}).markdown()
	for _, want := range []string{
		"| 10,000 × 64 | Ticketing | 60 (60–90) | 100 (100–900) | 50 (50–50) | – | 10 / 30<br>**behind** in 1 of 3 |\n",
		"|  | Redis | 50 (40–60)<br>1.50 (1.20–1.50) | 110 (100–110)<br>level (0.91–9.00) | 40 (40–40)<br>1.25 (1.25–1.25) | 2.0 | 10 / 30 |\n",
		"on a busy machine: 2.",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestTheManualHasAPlaceForArrivals(t *testing.T) {
	if err := paper.CheckMarks("../../../BENCHMARKS.md", placeOfArrivals); err != nil {
		t.Error(err)
	}
}
