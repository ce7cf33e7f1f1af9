package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

const (
	// rowTime is how long an order keeps its tier's row locked, so the database serves at most ten a second.
	rowTime = 100 * time.Millisecond
	// providerTime is how long the provider usually takes to answer the shop.
	providerTime = 200 * time.Millisecond
	// peakBuyers keep the row busy, and are too few to be refused.
	peakBuyers = 24
	// peakShare is the length of the peak's measurement, relative to that of a crowd.
	peakShare = 0.25
	// maxHall keeps the page of seats short enough to be served.
	maxHall = 1000
)

// conditions are what limits the Django shop.
type conditions struct {
	rowTime      time.Duration
	oneCore      bool // whether all of gunicorn shares one core
	providerTime time.Duration
}

// sale is a row of the Django shop's table.
type sale struct {
	name string
	conditions
	multiple  float64 // arrivals per second, as a multiple of the peak
	burst     int     // buyers who arrive together, instead
	hasTarget bool
}

func checkDjangoOptions(o options) error {
	switch {
	case !o.django && (o.hall != 0 || o.database != job.PostgreSQL):
		return errors.New("--database and --seats need --django")
	case o.django && (o.old != "" || o.picture != ""):
		return errors.New("--django takes neither --old nor --picture")
	case !slices.Contains(databases, o.database):
		return errors.New("--database must be postgresql or mariadb")
	case o.hall < 0 || o.hall > maxHall:
		return fmt.Errorf("--seats must be from 0 to %d", maxHall)
	}
	return nil
}

// planSales returns the rows that the options select.
func planSales(o options) []sale {
	usual := conditions{rowTime: rowTime, providerTime: providerTime}
	all := []sale{
		{name: "a burst of 100", conditions: usual, burst: 100},
		{name: "3 × capacity", conditions: usual, multiple: 3, hasTarget: true},
		{name: "10 × capacity", conditions: usual, multiple: 10},
		{name: "3 ×, provider takes 3 s", rowTime: rowTime, providerTime: 3 * time.Second, multiple: 3},
		{name: "3 ×, short of CPU time", oneCore: true, providerTime: providerTime, multiple: 3},
	}
	return slices.DeleteFunc(all, func(s sale) bool { return !o.only.MatchString(s.name) })
}

// arrivals returns the times at which the sale's buyers arrive, in seconds.
func (s sale) arrivals(peak, seconds float64) []float64 {
	if s.burst > 0 {
		return make([]float64, s.burst)
	}
	return poisson(s.multiple*peak, seconds)
}

// poisson returns the times of random arrivals at a rate per second, in seconds since the start. They are the same in every run.
func poisson(rate, seconds float64) (arrivals []float64) {
	random := rand.New(rand.NewPCG(0, 0))
	for due := random.ExpFloat64() / rate; due < seconds; due += random.ExpFloat64() / rate {
		arrivals = append(arrivals, due)
	}
	return arrivals
}

// measureSales prints the Django shop's table.
func (c *comparison) measureSales(ctx context.Context, sales []sale) error {
	if _, err := c.startDatabase(ctx, c.database); err != nil {
		return fmt.Errorf("starting %s: %w", c.database, err)
	}
	peaks := map[conditions]float64{}
	var results []saleResult
	for _, s := range sales {
		// A slow provider delays a purchase, but does not lower the shop's capacity.
		limit := conditions{rowTime: s.rowTime, oneCore: s.oneCore}
		if peaks[limit] == 0 {
			peak, err := c.peakOfPurchases(ctx, limit)
			if err != nil {
				return fmt.Errorf("the peak for %s: %w", s.name, err)
			}
			peaks[limit] = peak
		}
		arrivals := s.arrivals(peaks[limit], c.measure.Seconds())
		t, err := c.trade(ctx, s.conditions, func(shop *storefront) []trip { return shop.receive(ctx, arrivals) })
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s: %s\n", s.name, t.diagnose())
		results = append(results, saleResult{sale: s, takings: t, peak: peaks[limit], seconds: c.measure.Seconds()})
	}
	title := databaseNames[c.database]
	if c.hall > 0 {
		title += fmt.Sprintf(", %d seats", c.hall)
	}
	fmt.Print(saleTable(title, results))
	fmt.Printf("\nNo paid order was lost or doubled. The run took %.0f s.\n", time.Since(c.began).Seconds())
	return nil
}

// peakOfPurchases returns the purchases per second of a few buyers, each of whom is replaced when it has finished.
func (c *comparison) peakOfPurchases(ctx context.Context, limit conditions) (float64, error) {
	seconds := peakShare * c.measure.Seconds()
	t, err := c.trade(ctx, limit, func(shop *storefront) []trip {
		trips := make([][]trip, peakBuyers)
		var buyers sync.WaitGroup
		for i := range trips {
			buyers.Go(func() { // ends with its first trip after the measured time
				for ctx.Err() == nil && shop.now() < seconds {
					trips[i] = append(trips[i], shop.visit(ctx))
				}
			})
		}
		buyers.Wait()
		return slices.Concat(trips...)
	})
	if err != nil {
		return 0, err
	}
	purchases := t.purchases()
	if len(purchases) == 0 {
		return 0, fmt.Errorf("nobody could buy: %s", t.diagnose())
	}
	// The buyers start together, so their first purchases come in a bunch, which is left out.
	return rate(purchases, seconds/4, seconds), nil
}

// trade starts a new shop, lets buyers visit it, and audits it.
func (c *comparison) trade(ctx context.Context, limits conditions, crowd func(*storefront) []trip) (t takings, err error) {
	c.watchdog.Reset(turnLimit)
	shop := &storefront{conditions: limits, hall: c.hall, db: c.databases[c.database], location: c.locations[c.database]}
	defer shop.close()
	if err := shop.open(ctx, c.programs); err != nil {
		return t, err
	}
	c.watchdog.Reset(c.measure + clicks*clickPatience + turnLimit)
	t.trips = crowd(shop)
	c.watchdog.Reset(turnLimit)
	a, err := shop.settle(ctx)
	if err != nil {
		return t, err
	}
	t.orders = len(a.states)
	t.paid = len(a.charges)
	t.seats = len(a.seats)
	t.lateWebhooks = int(shop.provider.lateWebhooks.Load())
	return t, a.audit(t.trips)
}
