package main

import (
	"fmt"
	"slices"

	"github.com/ticketing-go/ticketing/bench/checkout/job"
)

const (
	fewBuyers       = 16
	manyBuyers      = 256
	poolConnections = 16
	cartSeats       = 4
	// arrivalSeconds spreads out the first requests of many buyers. At once, they would queue for the CPU, in no order.
	arrivalSeconds = 0.5
	// loneShare is the length of a lone buyer's turn, relative to a crowd's. Its rate varies less.
	loneShare = 0.3
)

var (
	databases     = []string{job.PostgreSQL, job.MariaDB}
	databaseNames = map[string]string{job.PostgreSQL: "PostgreSQL", job.MariaDB: "MariaDB"}
)

// side is one way to sell, and a row of the table.
type side struct {
	name    string
	method  job.Method
	earlier bool               // with the clients of options.before
	results map[string]*result // by kind of database
}

// workload is a group of rows of the table. The rate of its first side is divided by the others'.
type workload struct {
	name      string
	language  string
	job       job.Job // without its database and method
	sides     []side
	published []side // by name; the others are printed only to standard error
}

// plan returns the workloads and sides that the options select.
func plan(o options) []workload {
	seconds := o.measure.Seconds()
	many := job.Job{Buyers: manyBuyers, Seconds: arrivalSeconds + seconds, Arrival: arrivalSeconds, Probe: true}
	few := job.Job{Buyers: fewBuyers, Seconds: seconds}
	lone := job.Job{Buyers: 1, Seconds: loneShare * seconds}
	cart := job.Job{Buyers: 1, Seconds: loneShare * seconds, Seats: cartSeats}

	rowPermits := permitSides(o.permits, "row lock", job.Locking)
	updatePermits := permitSides(o.updatePermits, "conditional UPDATE", job.Conditional)
	rowLock := []side{{name: "row lock", method: job.Method{Lock: job.None, Sale: job.Locking}}}
	locks := slices.Concat(exclusiveSides(o.before), rowLock)
	pooledLock := []side{pooledSide("row lock", job.Locking)}
	local := []side{{name: "local semaphore, row lock", method: job.Method{Lock: job.Local, Permits: o.permits[0], Sale: job.Locking, Pool: poolConnections}}}
	update := []side{{name: "conditional UPDATE", method: job.Method{Lock: job.None, Sale: job.Conditional}}}
	pooledUpdate := []side{pooledSide("conditional UPDATE", job.Conditional)}
	forFew := slices.Concat(rowPermits, locks, updatePermits, update)
	forMany := slices.Concat(rowPermits, locks, pooledLock, local, updatePermits, update, pooledUpdate)
	forOne := []side{rowPermits[0], updatePermits[0]}

	var selected []workload
	for _, w := range []workload{
		{language: "Go", job: many, sides: forMany, published: slices.Concat(rowPermits, locks, pooledLock, updatePermits, pooledUpdate)},
		{language: "Go", job: few, sides: forFew, published: slices.Concat(rowPermits, rowLock)},
		{language: "Python", job: few, sides: forFew, published: slices.Concat(rowPermits, rowLock)},
		{language: "Go", job: lone, sides: forOne},
		{language: "Python", job: lone, sides: forOne},
		{language: "Go", job: cart, sides: locks, published: locks},
		{language: "Python", job: cart, sides: locks},
	} {
		w.name = crowdName(w.job) + ", " + w.language
		w.sides = slices.DeleteFunc(slices.Clone(w.sides), func(s side) bool { return !o.only.MatchString(w.name + ": " + s.name) })
		for i := range w.sides {
			w.sides[i].results = map[string]*result{job.PostgreSQL: {}, job.MariaDB: {}}
		}
		if len(w.sides) > 0 {
			selected = append(selected, w)
		}
	}
	return selected
}

// abridged returns the workloads with only their published sides.
func abridged(workloads []workload) []workload {
	short := slices.Clone(workloads)
	for i, w := range workloads {
		short[i].sides = slices.DeleteFunc(slices.Clone(w.sides), w.omits)
	}
	return short
}

func (w workload) omits(s side) bool {
	return !slices.ContainsFunc(w.published, func(p side) bool { return p.name == s.name })
}

func crowdName(j job.Job) string {
	switch {
	case j.Seats > 0:
		return "cart"
	case j.Buyers == 1:
		return "1 buyer"
	}
	return fmt.Sprint(j.Buyers, " buyers")
}

// permitSides leaves each pool a connection for the unrelated query.
func permitSides(counts []int, name string, sale job.Sale) (sides []side) {
	for _, permits := range counts {
		method := job.Method{Lock: job.Permit, Permits: permits, Sale: sale, Pool: max(poolConnections, permits+1)}
		sides = append(sides, side{name: fmt.Sprintf("%d permits, %s", permits, name), method: method})
	}
	return sides
}

func exclusiveSides(before string) []side {
	fenced := job.Method{Lock: job.Fenced, Sale: job.Locking, Pool: poolConnections}
	sides := []side{{name: "exclusive key, fence", method: fenced}}
	if before != "" {
		sides = append(sides, side{name: "the same at " + before, method: fenced, earlier: true})
	}
	return append(sides, side{name: "Redis lock, no fence", method: job.Method{Lock: job.Redis, Sale: job.Plain, Pool: poolConnections}})
}

func pooledSide(name string, sale job.Sale) side {
	return side{name: fmt.Sprintf("%s, pool of %d", name, poolConnections), method: job.Method{Lock: job.None, Sale: sale, Pool: poolConnections}}
}
