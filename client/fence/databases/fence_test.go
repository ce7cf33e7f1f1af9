package databases

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/fence"
)

var background = context.Background()

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestFence tries everything on every database that is installed.
func TestFence(t *testing.T) {
	bin := buildServer(t)
	buyers := buildBuyers(t)
	for _, d := range all {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			server := startServer(t, bin)
			source := d.open(t)
			db := open(t, d.driver, source)
			t.Run("check", func(t *testing.T) { testCheck(t, db, d.dialect) })
			t.Run("check with the driver set otherwise", func(t *testing.T) { testCheck(t, open(t, d.driver, source+d.otherwise), d.dialect) })
			t.Run("what the holder before has written", func(t *testing.T) { testReadAfterCheck(t, db, d.dialect) })
			for _, level := range []sql.IsolationLevel{sql.LevelDefault, sql.LevelReadCommitted, sql.LevelSerializable} {
				t.Run("at random, "+level.String(), func(t *testing.T) { testAtRandom(t, db, d.dialect, level) })
			}
			testHolders(t, d, source, server)
			t.Run("keys shared with the release", func(t *testing.T) { testSharedWithRelease(t, d, source, buyers) })
			t.Run("later holders wait", func(t *testing.T) { testCheckWaits(t, db, d.dialect) })
			t.Run("one seat", func(t *testing.T) { testOneSeat(t, db, d.dialect, server, true) })
			t.Run("one seat without a fence", func(t *testing.T) { testOneSeat(t, db, d.dialect, server, false) })
		})
	}
}

func buildServer(t *testing.T) string {
	bin := filepath.Join(t.TempDir(), "ticketingd")
	output(t, "go", "build", "-C", "../../..", "-o", bin, "./cmd/ticketingd")
	return bin
}

func startServer(t *testing.T, bin string) *client.Broker {
	t.Helper()
	server, err := daemon.StartProduct(daemon.Options{Bin: bin})
	must(t, err)
	t.Cleanup(func() { server.Stop() })
	broker, err := client.Open(server.Addr)
	must(t, err)
	t.Cleanup(func() { broker.Close() })
	return broker
}

func prepare(t *testing.T, db *sql.DB, d *fence.Dialect) {
	t.Helper()
	for _, statement := range []string{
		`DROP TABLE IF EXISTS ticketing_fence`, `DROP TABLE IF EXISTS seats`, `DROP TABLE IF EXISTS sales`,
		d.Schema(), d.Schema(), // a second time changes nothing
		`CREATE TABLE seats (id varchar(20) PRIMARY KEY, buyer int)`,
		`CREATE TABLE sales (seat varchar(20), buyer int)`,
		`INSERT INTO seats (id, buyer) VALUES ('seat-12', NULL)`,
	} {
		if _, err := db.Exec(statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// check checks a token in a transaction that ends as asked.
func check(t *testing.T, db *sql.DB, d *fence.Dialect, key string, token uint64, commit bool) error {
	t.Helper()
	tx, err := db.Begin()
	must(t, err)
	defer tx.Rollback()
	if err := d.Check(background, tx, key, token); err != nil {
		return err
	}
	if commit {
		return tx.Commit()
	}
	return nil
}

func testCheck(t *testing.T, db *sql.DB, d *fence.Dialect) {
	prepare(t, db, d)
	for _, step := range []struct {
		key    string
		token  uint64
		commit bool
		want   error
	}{
		{"k", 5, true, nil},
		{"k", 5, true, fence.ErrStale},
		{"k", 5, true, fence.ErrRepeated},
		{"k", 4, true, fence.ErrStale},
		{"k", 9, false, nil}, // rolled back: as if it had never been
		{"k", 6, true, nil},
		{"K", 1, true, nil}, // another key
		{"k ", 1, true, nil},
		{"ключ", 1, true, nil},
		{"É", 1, true, nil},
		{"E\u0301", 1, true, nil},
		{"a\x00b", 1, true, nil}, // servers take it
		{"a\x00c", 1, true, nil},
		{`it's \'`, 1, true, nil},
		{strings.Repeat("界", 42) + "ab", 1, true, nil}, // 128 bytes
		{strings.Repeat("界", 42) + "ac", 1, true, nil},
		{"k", math.MaxInt64, true, nil},
		{"k", 7, true, fence.ErrStale},
	} {
		if err := check(t, db, d, step.key, step.token, step.commit); !errors.Is(err, step.want) {
			t.Errorf("%q with token %d: %v, want %v", step.key, step.token, err, step.want)
		} else if step.token < 5 && errors.Is(err, fence.ErrRepeated) {
			t.Errorf("%q with token %d is called repeated", step.key, step.token)
		}
	}
	for _, token := range []uint64{0, math.MaxInt64 + 1} {
		if err := check(t, db, d, "x", token, true); err == nil {
			t.Errorf("token %d is taken", token)
		}
	}
}

// A later holder waits for the transaction of an earlier one, whichever way that ends.
func testCheckWaits(t *testing.T, db *sql.DB, d *fence.Dialect) {
	prepare(t, db, d)
	for round, key := range []string{"new", "new"} {
		first := uint64(10 * (round + 1))
		tx, err := db.Begin()
		must(t, err)
		must(t, d.Check(background, tx, key, first))
		second := make(chan error, 1)
		go func() { second <- check(t, db, d, key, first+1, true) }()
		select {
		case err := <-second:
			t.Fatalf("the second did not wait: %v", err)
		case <-time.After(100 * time.Millisecond):
		}
		must(t, tx.Commit())
		must(t, <-second)
		if err := check(t, db, d, key, first, true); !errors.Is(err, fence.ErrStale) {
			t.Errorf("the first again: %v, want %v", err, fence.ErrStale)
		}
	}
}

// A seat that was free before Check is seen to be sold after it, if the holder before has committed only then.
func testReadAfterCheck(t *testing.T, db *sql.DB, d *fence.Dialect) {
	prepare(t, db, d)
	first, err := db.Begin()
	must(t, err)
	defer first.Rollback()
	must(t, d.Check(background, first, "seat-12", 1))
	_, err = first.Exec(`UPDATE seats SET buyer = 1 WHERE id = 'seat-12'`)
	must(t, err)
	if taken, err := sold(db); err != nil || taken {
		t.Fatalf("sold before the commit: %v, %v", taken, err)
	}
	second := make(chan error, 1)
	go func() {
		tx, err := db.Begin()
		if err != nil {
			second <- err
			return
		}
		defer tx.Rollback()
		if err = d.Check(background, tx, "seat-12", 2); err == nil {
			var taken bool
			if taken, err = sold(tx); err == nil && !taken {
				err = errors.New("the seat still looks free")
			}
		}
		second <- err
	}()
	must(t, first.Commit())
	must(t, <-second)
}

// sold says whether the seat has a buyer.
func sold(in interface {
	QueryRow(query string, args ...any) *sql.Row
}) (bool, error) {
	var buyer sql.NullInt64
	err := in.QueryRow(`SELECT buyer FROM seats WHERE id = 'seat-12'`).Scan(&buyer)
	return buyer.Valid, err
}

// Whoever comes when, commits or not: the tokens of a key that are committed rise.
func testAtRandom(t *testing.T, db *sql.DB, d *fence.Dialect, level sql.IsolationLevel) {
	prepare(t, db, d)
	type commit struct{ order, token int64 }
	var (
		commits            [3][]commit // of each key
		mu                 sync.Mutex
		all                sync.WaitGroup
		lastOrder, highest atomic.Int64
	)
	for range 8 {
		all.Go(func() {
			for range 30 {
				key := rand.IntN(len(commits))
				token := max(1, highest.Add(1)-rand.Int64N(6))
				tx, err := db.BeginTx(background, &sql.TxOptions{Isolation: level})
				if err != nil {
					t.Error(err)
					return
				}
				err = d.Check(background, tx, fmt.Sprint(key), uint64(token))
				order := lastOrder.Add(1) // others of this key wait until the end of tx
				if err == nil && rand.IntN(4) > 0 && tx.Commit() == nil {
					mu.Lock()
					commits[key] = append(commits[key], commit{order, token})
					mu.Unlock()
				}
				tx.Rollback()
			}
		})
	}
	all.Wait()
	for key, list := range commits {
		slices.SortFunc(list, func(a, b commit) int { return cmp.Compare(a.order, b.order) })
		if len(list) == 0 || !slices.IsSortedFunc(list, func(a, b commit) int { return cmp.Compare(a.token, b.token) }) {
			t.Errorf("key %d: committed %v", key, list)
		}
	}
}

// shop sells one seat to buyers who take its key first.
type shop struct {
	*testing.T
	db     *sql.DB
	fence  *fence.Dialect // nil: none
	broker *client.Broker
	asleep atomic.Int32 // buyers that are still to pause
	sold   chan struct{}
	once   sync.Once
}

// buy looks whether the seat is free, and sells it. Some pause in between, until their lease is over and the seat is sold: as
// a process that collects garbage, or a machine that moves.
func (s *shop) buy(buyer int) error {
	ticket, err := s.broker.Acquire(background, "seat-12", client.Wait(60*time.Second), client.Lease(61*time.Second), client.Work(0))
	if err != nil {
		return err
	}
	defer ticket.Close()
	if taken, err := sold(s.db); err != nil || taken {
		return err
	}
	if s.asleep.Add(-1) >= 0 {
		must(s.T, s.broker.Release(background, "seat-12", ticket.Token())) // what the end of the lease does, without the wait
		<-s.sold
	}
	tx, err := s.db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if s.fence != nil {
		if err := s.fence.Check(background, tx, ticket.Key(), ticket.Token()); err != nil {
			return err
		}
		if taken, err := sold(tx); err != nil || taken {
			return err
		}
	}
	for _, statement := range []string{fmt.Sprintf(`UPDATE seats SET buyer = %d WHERE id = 'seat-12'`, buyer), fmt.Sprintf(`INSERT INTO sales (seat, buyer) VALUES ('seat-12', %d)`, buyer)} {
		if _, err := tx.Exec(statement); err != nil {
			return err
		}
	}
	err = tx.Commit()
	s.once.Do(func() { close(s.sold) })
	return err
}

// A hundred want one seat, and some of them pause at the worst moment. With the fence it is sold once, and without it to each
// of those as well.
func testOneSeat(t *testing.T, db *sql.DB, d *fence.Dialect, broker *client.Broker, fenced bool) {
	const buyers, sleepers = 100, 3
	prepare(t, db, d)
	s := &shop{T: t, db: db, broker: broker, sold: make(chan struct{})}
	s.asleep.Store(sleepers)
	want := 1 + sleepers
	if fenced {
		s.fence, want = d, 1
	}
	var stale atomic.Int32
	var all sync.WaitGroup
	for buyer := range buyers {
		all.Go(func() {
			if err := s.buy(buyer); errors.Is(err, fence.ErrStale) {
				stale.Add(1)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	var sales int
	must(t, db.QueryRow(`SELECT count(*) FROM sales`).Scan(&sales))
	if sales != want || int(stale.Load()) != 1+sleepers-want {
		t.Errorf("sold %d times, %d refused as stale; want %d and %d", sales, stale.Load(), want, 1+sleepers-want)
	}
}
