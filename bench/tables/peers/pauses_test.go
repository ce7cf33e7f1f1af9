package main

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// A comparison of memory means nothing unless both services store all that its row names.
func TestBothServicesStoreTheWholeState(t *testing.T) {
	programs := programsWith(t, "redis-server")
	services := pausedServices(builtServer(t), programs)[0]
	ticketing, cache := services[0].(*pausedOurs), services[1].(*pausedRedis)
	for _, c := range []struct {
		scenario
		locked, records int
	}{
		{scenario{keys: 1500}, 1500, 1500},
		{scenario{carts: 300, seats: 4}, 1200, 1500},
	} {
		for _, p := range []paused{ticketing, cache} {
			t.Cleanup(p.stop)
			if err := errors.Join(p.open(t.Context(), t.TempDir(), c.scenario), p.fill(t.Context(), c.scenario)); err != nil {
				t.Fatalf("%s: %v", p.name(), err)
			}
		}
		if locked, err := ticketing.leader.Keys(); locked != c.locked {
			t.Errorf("%+v: Ticketing has %d keys, %v", c, locked, err)
		}
		if records, err := cache.client.DBSize(t.Context()).Result(); records != int64(c.records) {
			t.Errorf("%+v: Redis has %d keys, %v", c, records, err)
		}
		if records := maps.Collect(c.scenario.records()); len(records) != c.records {
			t.Errorf("%+v: %d different records", c, len(records))
		}
		ticketing.stop()
		cache.stop()
	}
}

// A service whose log grows faster has more to sync, and takes more snapshots.
func TestBallastAddsEquallyToBothLogs(t *testing.T) {
	services := pausedServices(builtServer(t), programsWith(t, "redis-server"))
	cluster, cache := services[1][0].(*pausedOurs), services[0][1].(*pausedRedis)
	for _, p := range []paused{cluster, cache} {
		t.Cleanup(p.stop)
		if err := p.open(t.Context(), t.TempDir(), scenario{durable: true}); err != nil {
			t.Fatalf("%s: %v", p.name(), err)
		}
	}
	conn, err := frames.Open(cluster.leader.Addr, "", []byte(cluster.fleet.Token), upWithin)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	const rounds = 10
	for range rounds {
		if err := errors.Join(conn.CycleSets(ballastSets(), upWithin), cache.writeBallast(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
	metrics, scrapeErr := cluster.leader.Metrics()
	appended, infoErr := cache.persistence(t.Context(), "aof_current_size")
	if err := errors.Join(scrapeErr, infoErr); err != nil {
		t.Fatal(err)
	}
	const want = rounds * ballastWrites * ballastWriteBytes
	for name, bytes := range map[string]float64{"Ticketing": metrics["ticketing_raft_log_bytes"], "Redis": float64(appended)} {
		if bytes < want || bytes > 1.1*want {
			t.Errorf("%s's log has %.0f bytes, want about %d", name, bytes, want)
		}
	}
}

func TestPausesAndMemoryAreMeasuredOnRealServers(t *testing.T) {
	programs := programsWith(t, "redis-server")
	table := &pauseTable{scenarios: scenarios(1000), services: pausedServices(builtServer(t), programs)}
	if err := table.choose("redis", "durable"); err != nil {
		t.Fatal(err)
	}
	table.scenarios = table.scenarios[:1]
	if err := table.measureAll(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if len(table.rows) != 3 || len(table.values) != 6 {
		t.Errorf("want the filling, the snapshot and the memory of two services:\n%s", table.markdown())
	}
	for cell, values := range table.values {
		if values[0] <= 0 {
			t.Errorf("%s, %s: %v", cell.figure, cell.service.name(), values)
		}
	}
}

func TestPauseTableHasMedianRatiosAndPairsWon(t *testing.T) {
	table := &pauseTable{services: pausedServices("", t.TempDir())}
	single := table.services[0]
	for _, pair := range [][2]float64{{10, 40}, {90, 30}, {20, 40}} {
		table.add(pauseRow{"keys", "a snapshot, ms"}, single[0], pair[0])
		table.add(pauseRow{"keys", "a snapshot, ms"}, single[1], pair[1])
	}
	want := "| keys | a snapshot, ms | 20 (10–90) | 40 (30–40)<br>0.50, lower in 2 of 3 | – | – |\n"
	if got := table.markdown(); !strings.Contains(got, want) {
		t.Errorf("no %q in\n%s", want, got)
	}
}

func TestAMistypedSelectionOfPausesIsRejected(t *testing.T) {
	for _, words := range [][2]string{{"radish", ""}, {"", "cards"}} {
		table := &pauseTable{scenarios: scenarios(1000), services: pausedServices("", "")}
		if err := table.choose(words[0], words[1]); !errors.Is(err, errNoMatch) {
			t.Errorf("%q: got %v, want %v", words, err, errNoMatch)
		}
	}
}

func TestTheManualHasAPlaceForPauses(t *testing.T) {
	if err := paper.CheckMarks("../../../BENCHMARKS.md", placeOfPauses); err != nil {
		t.Error(err)
	}
}
