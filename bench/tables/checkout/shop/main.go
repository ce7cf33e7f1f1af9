// Command shop is the benchmark's shop in Go: one process, with a goroutine per buyer.
//
//	shop [-interpolate] POSTGRESQL MARIADB REDIS
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/redigo"
	"github.com/gomodule/redigo/redis"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	idleConnections = 300  // per pool; more than there are buyers, so that nobody pays for a reconnect
	redisTries      = 1000 // by default redsync gives up on a starved buyer after about 5 s
	probeInterval   = 20 * time.Millisecond
	permitLease     = 5 * time.Second // as in the recipes
)

var (
	errSoldOut = errors.New("sold out")
	dialects   = map[string]*fence.Dialect{job.PostgreSQL: fence.PostgreSQL, job.MariaDB: fence.MySQL}
)

type poolID struct {
	kind    string
	limited bool
}

type shop struct {
	pools   map[poolID]*sql.DB
	redis   *redsync.Redsync
	broker  *client.Broker      // for one turn with job.Fenced
	permits *reservation.Client // for one turn with job.Permit
}

func main() {
	interpolate := flag.Bool("interpolate", false, "do not prepare statements on MariaDB")
	flag.Parse()
	if flag.NArg() != 3 {
		log.Fatal("usage: shop [-interpolate] POSTGRESQL MARIADB REDIS")
	}
	dial := func() (redis.Conn, error) { return redis.Dial("tcp", flag.Arg(2)) }
	redisPool := &redis.Pool{MaxIdle: idleConnections, MaxActive: idleConnections, Wait: true, Dial: dial}
	s := &shop{
		pools: map[poolID]*sql.DB{},
		redis: redsync.New(redigo.NewPool(redisPool)),
	}
	err := errors.Join(
		s.openPools(job.PostgreSQL, flag.Arg(0), *interpolate),
		s.openPools(job.MariaDB, flag.Arg(1), *interpolate))
	if err == nil {
		err = s.serve(context.Background())
	}
	if !errors.Is(err, io.EOF) {
		log.Fatal(err)
	}
}

// openPools opens two, so that a turn with a limit does not close the connections of the others.
func (s *shop) openPools(kind, address string, interpolate bool) error {
	for _, limited := range []bool{false, true} {
		db, err := job.Open(kind, address, interpolate)
		if err != nil {
			return err
		}
		s.pools[poolID{kind, limited}] = db
	}
	return nil
}

// serve runs jobs until standard input ends.
func (s *shop) serve(ctx context.Context) error {
	for input := json.NewDecoder(os.Stdin); ; {
		var j job.Job
		if err := input.Decode(&j); err != nil {
			return err
		}
		report, err := s.play(ctx, j)
		if err != nil {
			return fmt.Errorf("%+v: %s", j, err.Error()) // not wrapped: a driver's EOF is not the end of the input
		}
		if err := json.NewEncoder(os.Stdout).Encode(report); err != nil {
			return err
		}
	}
}

type turn struct {
	*shop
	job.Job
	db    *sql.DB
	local chan struct{} // the semaphore in memory, with a slot per permit
	start time.Time
}

func (s *shop) play(ctx context.Context, j job.Job) (job.Report, error) {
	if j.Connect {
		return job.Report{}, s.connect(ctx, j)
	}
	if j.Lock == job.Permit {
		defer s.permits.Close()
	}
	if j.Lock == job.Fenced {
		defer func() { _ = s.broker.Close() }()
	}
	return s.newTurn(j).run(ctx)
}

func (s *shop) connect(ctx context.Context, j job.Job) (err error) {
	if j.Lock == job.Fenced {
		s.broker, err = client.Open(j.Ticketing)
		if err != nil {
			return err
		}
		return s.broker.WaitReady(ctx)
	}
	s.permits, err = reservation.New(j.Ticketing, reservation.Options{})
	if err != nil {
		return err
	}
	failures := make([]error, j.Buyers)
	var requests sync.WaitGroup
	for i := range failures {
		requests.Go(func() { _, failures[i] = s.permits.Semaphore(ctx, job.Semaphore) }) // ends with its request
	}
	requests.Wait()
	return errors.Join(failures...)
}

func (s *shop) newTurn(j job.Job) *turn {
	db := s.pools[poolID{j.Database, j.Pool > 0}]
	db.SetMaxOpenConns(j.Pool)
	db.SetMaxIdleConns(idleConnections)
	return &turn{shop: s, Job: j, db: db, local: make(chan struct{}, j.Permits), start: time.Now()}
}

func (t *turn) run(ctx context.Context) (report job.Report, err error) {
	orders := make([][]job.Order, t.Buyers)
	failures := make([]error, t.Buyers)
	var buyers sync.WaitGroup
	for i := range t.Buyers {
		t.sleepUntil(t.Arrival * float64(i) / float64(t.Buyers))
		buyers.Go(func() { orders[i], failures[i] = t.buy(ctx) }) // ends with the turn
	}
	if t.Probe && t.Pool > 0 {
		report.Probes, err = t.probe(ctx)
	}
	buyers.Wait()
	report.Orders = slices.Concat(orders...)
	return report, errors.Join(err, errors.Join(failures...))
}

// probe times a query that needs only a connection. Each starts on schedule, whether or not the earlier ones have returned.
func (t *turn) probe(ctx context.Context) ([]float64, error) {
	latencies := make([]float64, int((t.Seconds-t.Arrival)/probeInterval.Seconds()))
	failures := make([]error, len(latencies))
	var queries sync.WaitGroup
	for i := range latencies {
		t.sleepUntil(t.Arrival + float64(i)*probeInterval.Seconds())
		began := t.now()
		queries.Go(func() { // ends with its query
			_, failures[i] = t.db.ExecContext(ctx, "SELECT 1")
			latencies[i] = t.now() - began
		})
	}
	queries.Wait()
	return latencies, errors.Join(failures...)
}

func (t *turn) now() float64 { return time.Since(t.start).Seconds() }

func (t *turn) sleepUntil(seconds float64) { time.Sleep(duration(seconds - t.now())) }

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func (t *turn) buy(ctx context.Context) ([]job.Order, error) {
	var orders []job.Order
	for len(orders) == 0 || t.now() < t.Seconds {
		order, err := t.order(ctx, t.rows(len(orders)))
		if errors.Is(err, errSoldOut) {
			break
		}
		if err != nil {
			return nil, err
		}
		orders = append(orders, order)
	}
	return orders, nil
}

// rows returns the stock rows of a buyer's nth order.
func (t *turn) rows(n int) []any {
	if t.Seats == 0 {
		return []any{0}
	}
	var rows []any
	for seat := range t.Seats {
		rows = append(rows, 1+n*t.Seats+seat)
	}
	return rows
}

func (t *turn) order(ctx context.Context, rows []any) (job.Order, error) {
	var keys []string
	for _, row := range rows {
		keys = append(keys, fmt.Sprint(t.Show, "-", row))
	}
	order := job.Order{Asked: t.now()}
	commit := func() error { return t.transact(ctx, &order, rows) }
	var err error
	switch t.Lock {
	case job.Fenced:
		err = t.underFence(ctx, keys, &order, rows)
	case job.Permit:
		permit := reservation.Request{Semaphore: job.Semaphore, Lease: permitLease}
		err = t.permits.Hold(ctx, permit, func(context.Context, *reservation.Reservation) error { return commit() })
	case job.Local:
		t.local <- struct{}{}
		err = commit()
		<-t.local
	case job.Redis:
		err = t.underRedis(ctx, keys, commit)
	case job.None:
		err = t.transact(ctx, &order, rows)
	}
	order.Released = t.now()
	return order, err
}

func (t *turn) underFence(ctx context.Context, keys []string, order *job.Order, rows []any) error {
	ticket, err := t.broker.AcquireAll(ctx, keys, client.Work(2*time.Second))
	if err != nil {
		return err
	}
	order.Begun = t.now()
	err = dialects[t.Database].Transact(ctx, t.db, nil, ticket, func(tx *sql.Tx) error { return t.sell(ctx, tx, rows) })
	order.Committed = t.now()
	return errors.Join(err, ticket.Release(ctx))
}

func (t *turn) underRedis(ctx context.Context, keys []string, work func() error) error {
	if len(keys) == 0 {
		return work()
	}
	mutex := t.redis.NewMutex(keys[0], redsync.WithTries(redisTries))
	if err := mutex.LockContext(ctx); err != nil {
		return err
	}
	err := t.underRedis(ctx, keys[1:], work)
	_, unlockErr := mutex.Unlock()
	return errors.Join(err, unlockErr)
}

func (t *turn) transact(ctx context.Context, order *job.Order, rows []any) error {
	connection, err := t.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = connection.Close() }()
	order.Begun = t.now()
	tx, err := connection.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := t.sell(ctx, tx, rows); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	err = tx.Commit()
	order.Committed = t.now()
	return err
}

func (t *turn) sell(ctx context.Context, tx *sql.Tx, rows []any) error {
	if t.Sale == job.Conditional {
		return t.sellConditionally(ctx, tx, rows[0])
	}
	where := " WHERE id IN (?" + strings.Repeat(", ?", len(rows)-1) + ")"
	query := "SELECT units FROM stock" + where
	if t.Sale == job.Locking {
		query += " FOR UPDATE"
	}
	left, err := least(tx.QueryContext(ctx, t.native(query), rows...))
	if err != nil {
		return err
	}
	if left == 0 {
		return errSoldOut
	}
	if _, err := tx.ExecContext(ctx, t.native("UPDATE stock SET units = ?"+where), append([]any{left - 1}, rows...)...); err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, t.native("INSERT INTO orders (item) VALUES (?)"), rows[0])
	return err
}

func (t *turn) sellConditionally(ctx context.Context, tx *sql.Tx, row any) error {
	if _, err := tx.ExecContext(ctx, t.native("INSERT INTO orders (item) VALUES (?)"), row); err != nil {
		return err
	}
	result, err := tx.ExecContext(ctx, t.native("UPDATE stock SET units = units - 1 WHERE id = ? AND units > 0"), row)
	if err != nil {
		return err
	}
	changed, err := result.RowsAffected()
	if err == nil && changed == 0 {
		return errSoldOut
	}
	return err
}

// least returns the least value of a query, or 0 if it has no rows.
func least(rows *sql.Rows, err error) (int, error) {
	if err != nil {
		return 0, err
	}
	defer func() { _ = rows.Close() }()
	var values []int
	for rows.Next() {
		var value int
		if err := rows.Scan(&value); err != nil {
			return 0, err
		}
		values = append(values, value)
	}
	if len(values) == 0 {
		return 0, rows.Err()
	}
	return slices.Min(values), rows.Err()
}

// native numbers the placeholders for PostgreSQL.
func (t *turn) native(query string) string {
	for i := 1; t.Database == job.PostgreSQL && strings.Contains(query, "?"); i++ {
		query = strings.Replace(query, "?", "$"+strconv.Itoa(i), 1)
	}
	return query
}
