package main

import (
	"context"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

func paired(rates ...float64) (rounds []round) {
	for i := 0; i < len(rates); i += 2 {
		rounds = append(rounds, round{{rates[i], 12}, {rates[i+1], 700}})
	}
	return rounds
}

func TestTheTableShowsPairedMedians(t *testing.T) {
	results := table{
		{inMemory, "go", "1"}:         paired(1000, 4000, 2000, 2500, 9000, 10000), // the ratio of the medians would be 0.50
		{inMemory, "ruby", "64"}:      paired(90, 100, 110, 100),
		{viaFollower, "go", "pick-1"}: paired(300, 100),
		{onDisk, "go", "1"}:           paired(500, 250),
		{onDisk, "go", "hot"}:         paired(600, 200),
	}
	want := `| Ticketing ÷ Redis<br>our rate / theirs, per second | hold, 1 caller | hold, 64 callers | hot key | cart | permit |
| --- | --- | --- | --- | --- | --- |
| **In memory** | | | | | |
| Ruby ÷ redis-rb | – | level (0.90–1.10)<br>100 / 100 | – | – | – |
| Go ÷ bsm/redislock | 0.80 (0.25–0.90)<br>2 k / 4 k | – | – | – | – |
| **With a data directory** | | | | | |
| Go ÷ bsm/redislock | 2.00 (2.00–2.00)<br>500 / 250 | – | 3.00 (3.00–3.00)<br>600 / 200<br>p99 12 / 700 ms | – | – |

A lone HTTP caller in Go makes 2000 holds per second in memory, and 500 with the default ` + "`PERSIST`" + `. A hold takes 0.50 ms and 2.00 ms.
`
	if got := results.locks(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := results.seats(); !strings.HasSuffix(got, "--- |\n| **Through a follower** | | | | | |\n| Go | – | – | – | 3.00 (3.00–3.00)<br>300 / 100 | – |\n") {
		t.Errorf("the table of seats is\n%s", got)
	}
}

// scripted is a driver that answers every order with one line, and notes its address.
type scripted struct {
	line  string
	asked *[]string
}

func (s scripted) take(_ context.Context, o turn.Order) (turn.Tally, error) {
	*s.asked = append(*s.asked, o.Address)
	return turn.ParseTally(s.line)
}

func (scripted) stop() {}

func TestSidesAlternateAndTheFirstRoundDoesNotCount(t *testing.T) {
	var asked []string
	sides := [2]side{{scripted{"1 0 0 1", &asked}, "ours"}, {scripted{"2 0 0 1 0 1 2", &asked}, "theirs"}}
	rounds, err := plan{rounds: 2, length: time.Second}.measureCell(t.Context(), sides, column{operation: turn.Hot, callers: 1})
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(asked, " "); got != "ours theirs theirs ours ours theirs" {
		t.Errorf("the turns were %s", got)
	}
	each := round{{0.5, 0}, {1, 1000}}
	if !reflect.DeepEqual(rounds, []round{each, each}) {
		t.Errorf("the rounds are %v", rounds)
	}
}

func TestAHotKeyIsChecked(t *testing.T) {
	for _, c := range []struct {
		name, line string
		want       result
		err        error
	}{
		{"a late grant counts only as a wait", "3 5 7 7.25 5 5 5.25 5 5.5 5.75", result{2, 2000}, nil},
		{"two holders", "2 0 0.5 0.75 0 0.25 0.625", result{}, errOverlap},
		{"a missing tenure", "2 0 0 1", result{}, errIncomplete},
		{"no operation", "0", result{}, errIncomplete},
	} {
		s := side{driver: scripted{c.line, new([]string)}}
		got, err := s.take(t.Context(), column{operation: turn.Hot, callers: 1}, time.Second)
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %v, %v; want %v, %v", c.name, got, err, c.want, c.err)
		}
	}
}

func TestOtherOutputIsNoTally(t *testing.T) {
	for _, line := range []string{"", "Warning: undefined key", "1 0.5 0.75", "1 Warning"} {
		if _, err := turn.ParseTally(line); err == nil {
			t.Errorf("%q was accepted", line)
		}
	}
}

func TestACallersErrorFailsTheTurn(t *testing.T) {
	_, err := turn.Run(turn.Order{Callers: 2}, func(caller int) ([]turn.Tenure, error) {
		if caller == 1 {
			return nil, os.ErrClosed
		}
		return nil, nil
	})
	if !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v", err)
	}
}

func TestFlagsChooseRowsAndColumns(t *testing.T) {
	p, err := parsePlan([]string{"--only", "go-protocol", "--on-disk", ""})
	if err != nil {
		t.Fatal(err)
	}
	if ids(p.rows) != "go-protocol" || ids(p.rows[0].among(p.columns[inMemory])) != "1,64,hot" || len(p.columns[onDisk]) > 0 {
		t.Errorf("the plan is %+v", p)
	}
	for _, args := range [][]string{{"--only", "rust"}, {"--in-memory", "2"}, {"--rounds", "0"}, {"go"}} {
		if _, err := parsePlan(args); err == nil {
			t.Errorf("%q was accepted", args)
		}
	}
}

func TestTheBalancerReachesOnlyTheNode(t *testing.T) {
	shipped, err := os.ReadFile("../../../deploy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	config, err := balancerConfig(string(shipped), "127.0.0.1:1", "127.0.0.1:2", "/ca")
	if err != nil || !strings.Contains(config, "\tdefault-server ssl verify required ca-file /ca\n") {
		t.Errorf("got %v and\n%s", err, config)
	}
	if _, err := balancerConfig(string(shipped)+"server member4 10.0.0.4:5290\n", "127.0.0.1:1", "127.0.0.1:2", "/ca"); !errors.Is(err, errBalancer) {
		t.Errorf("with another member, got %v", err)
	}
}

func TestTheBenchmarksHaveAPlaceForTheTable(t *testing.T) {
	for _, place := range []string{locksPlace, seatsPlace} {
		if err := paper.CheckMarks("../../../BENCHMARKS.md", place); err != nil {
			t.Error(err)
		}
	}
}
