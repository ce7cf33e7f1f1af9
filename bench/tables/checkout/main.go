// Command checkout measures the orders per second that a shop gets with Ticketing's permits or keys, with a lock on Redis, and with
// its database alone, and the purchases that the Django shop completes under overload.
// It needs Linux. scripts/checkout builds the programs, and runs it in the repository's root.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

const (
	// maxPermits leaves the pool a connection for the unrelated query.
	maxPermits = poolConnections - 1
	// ampleUnits outlast any turn on the hot row.
	ampleUnits = 1_000_000
	// turnLimit bounds the start, and then each turn beyond its length.
	turnLimit = 2 * time.Minute
)

var errStuck = errors.New("a server or a shop has stopped making progress")

type options struct {
	build, postgresql      string
	rounds                 int
	measure, roundTrip     time.Duration
	budget                 time.Duration
	permits, updatePermits int
	only                   regexp.Regexp
	interpolate            bool
	picture, old           string
	django                 bool
	database               string
	hall                   int
}

func main() {
	var o options
	flag.StringVar(&o.build, "build", "", "`DIR` with the programs, as scripts/checkout makes it (required)")
	flag.StringVar(&o.postgresql, "postgresql", job.PostgreSQL, "the `KIND` of scripts/database that stands for PostgreSQL")
	flag.IntVar(&o.rounds, "rounds", 5, "turns of each side in each workload")
	flag.DurationVar(&o.measure, "measure", time.Second, "length of a turn on the hot row")
	flag.DurationVar(&o.roundTrip, "round-trip", 500*time.Microsecond, "round trip to the database, Ticketing and Redis")
	flag.DurationVar(&o.budget, "budget", 9*time.Minute, "start no round that would end later than this")
	flag.IntVar(&o.permits, "permits", 4, "permits around the row lock")
	flag.IntVar(&o.updatePermits, "update-permits", 8, "permits around the conditional UPDATE")
	flag.TextVar(&o.only, "only", regexp.MustCompile(""), "measure only the rows whose \"WORKLOAD: SIDE\" matches this `REGEX`")
	flag.BoolVar(&o.interpolate, "interpolate", false, "the Go shop does not prepare statements on MariaDB")
	flag.StringVar(&o.picture, "picture", "", "draw the rates of many buyers to `FILE`, as SVG")
	flag.StringVar(&o.old, "old", "", "compare with the ticketingd `BIN` of an earlier release")
	flag.BoolVar(&o.django, "django", false, "measure whole purchases in the Django shop")
	flag.StringVar(&o.database, "database", job.PostgreSQL, "the Django shop's database: postgresql or mariadb")
	flag.IntVar(&o.hall, "seats", 0, "the Django shop's buyers also compete for this many seats")
	flag.Parse()
	if o.build == "" || o.rounds < 1 || o.measure <= 0 || o.roundTrip < 0 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "checkout: invalid arguments; see scripts/checkout --help")
		os.Exit(2)
	}
	if min(o.permits, o.updatePermits) < 1 || max(o.permits, o.updatePermits) > maxPermits {
		fmt.Fprintln(os.Stderr, "checkout: the permits must be from 1 to", maxPermits)
		os.Exit(2)
	}
	if err := checkDjangoOptions(o); err != nil {
		fmt.Fprintln(os.Stderr, "checkout:", err)
		os.Exit(2)
	}
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "checkout:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	var workloads []workload
	var sales []sale
	if o.django {
		sales = planSales(o)
	} else {
		workloads = plan(o)
	}
	if len(workloads)+len(sales) == 0 {
		return errors.New("--only matches no row; see scripts/checkout --help")
	}
	interruptible, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithCancelCause(interruptible)
	defer cancel(nil)
	c := &comparison{
		options: o, workloads: workloads, began: time.Now(),
		programs: o.build, postgresqlKind: o.postgresql,
		databases: map[string]*sql.DB{}, locations: map[string]*url.URL{}, shops: map[string]*program{},
		watchdog: time.AfterFunc(turnLimit, func() { cancel(errStuck) }),
	}
	defer c.stop()
	if o.django {
		return errors.Join(c.measureSales(ctx, sales), context.Cause(ctx))
	}
	err := c.start(ctx, o.interpolate)
	if err == nil {
		err = c.compare(ctx)
	}
	return errors.Join(err, context.Cause(ctx))
}

type comparison struct {
	options
	stage
	workloads []workload
	began     time.Time
	watchdog  *time.Timer
}

func (c *comparison) compare(ctx context.Context) error {
	if err := c.calibrate(c.roundTrip); err != nil {
		return err
	}
	for _, w := range c.workloads {
		for _, kind := range databases {
			w.job.Database = kind
			if err := c.warmUp(ctx, w); err != nil {
				return err
			}
		}
	}
	title, err := c.repeat(func(round int) error { return c.round(ctx, round%2 == 1) })
	if err != nil {
		return err
	}
	return c.report(title)
}

// repeat plays as many rounds as the options allow, and returns the title of their table.
func (c *comparison) repeat(play func(round int) error) (title string, err error) {
	var longest time.Duration
	round := 0
	for ; round < c.rounds && (round == 0 || time.Since(c.began)+longest < c.budget); round++ {
		began := time.Now()
		fmt.Fprintf(os.Stderr, "round %d of %d\n", round+1, c.rounds)
		if err := play(round); err != nil {
			return "", err
		}
		longest = max(longest, time.Since(began))
	}
	measured, err := c.ping()
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("Rounds: %d. Round trip: %.2f ms", round, 1000*measured.Seconds()), nil
}

// report prints what limits each side to standard error, and the table to publish to standard output.
func (c *comparison) report(title string) error {
	fmt.Fprintln(os.Stderr, table(title, diagnosticColumns, c.workloads))
	return c.publish(table(title, publishedColumns, c.workloads), chart(c.workloads))
}

func (c *comparison) publish(markdown, svg string) error {
	fmt.Print(markdown)
	fmt.Printf("\nNo side oversold, and the control without a lock did. The run took %.0f s.\n", time.Since(c.began).Seconds())
	if c.picture == "" {
		return nil
	}
	return os.WriteFile(c.picture, []byte(svg), 0o644)
}

// warmUp opens the connections and prepares the statements. On the hot row, each side sells out.
func (c *comparison) warmUp(ctx context.Context, w workload) error {
	w.job.Probe = false
	w.job.Arrival = 0
	if w.job.Seats == 0 {
		w.job.Seconds = turnLimit.Seconds()
	}
	for _, s := range w.sides {
		if _, err := c.turn(ctx, w, s, w.job.Buyers+fewBuyers); err != nil {
			return err
		}
	}
	return c.control(ctx, w)
}

// control requires that the audit catches the workload's shop if it takes no lock.
func (c *comparison) control(ctx context.Context, w workload) error {
	w.job = job.Job{Database: w.job.Database, Buyers: fewBuyers, Seconds: turnLimit.Seconds()}
	_, err := c.turn(ctx, w, side{name: "no lock", method: job.Method{Lock: job.None, Sale: job.Plain}}, 2*fewBuyers)
	switch {
	case err == nil:
		return fmt.Errorf("%s: a shop without a lock passed the audit", w.name)
	case errors.Is(err, errOversold):
		return nil
	}
	return err
}

func (c *comparison) round(ctx context.Context, reversed bool) error {
	for _, w := range c.workloads {
		order := slices.All(w.sides)
		if reversed {
			order = slices.Backward(w.sides)
		}
		for _, kind := range databases {
			w.job.Database = kind
			for _, s := range order {
				o, err := c.turn(ctx, w, s, ampleUnits)
				if err != nil {
					return err
				}
				s.results[kind].add(o, w.job.Arrival, w.job.Seconds)
			}
		}
	}
	return nil
}

func (c *comparison) turn(ctx context.Context, w workload, s side, units int) (o outcome, err error) {
	c.watchdog.Reset(c.measure + turnLimit)
	w.job.Method = s.method
	if s.deployment.nodes > 0 {
		o, err = c.playWithNodes(ctx, s.deployment, c.shops[w.language], w.job, units)
	} else {
		o, err = c.play(ctx, c.shops[w.language], w.job, units)
	}
	if err != nil {
		return o, fmt.Errorf("%s: %s, on %s: %w", w.name, s.name, databaseNames[w.job.Database], err)
	}
	return o, nil
}
