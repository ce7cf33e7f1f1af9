package main

import (
	"fmt"
	"slices"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

const (
	fewBuyers       = 16
	manyBuyers      = 256
	poolConnections = 16
	cartSeats       = 4
	// arrivalSeconds spreads out the first requests of many buyers. At once, they would queue for the CPU, in no order.
	arrivalSeconds = 0.5
	// loneShare is the length of a lone buyer's turn, relative to a crowd's. Its rate varies less.
	loneShare = 0.5
)

// Languages of the shops.
const (
	goShop     = "Go"
	pythonShop = "Python"
)

var (
	databases     = []string{job.PostgreSQL, job.MariaDB}
	databaseNames = map[string]string{job.PostgreSQL: "PostgreSQL", job.MariaDB: "MariaDB"}
)

// side is one way to sell, and a row of the table.
type side struct {
	name       string
	method     job.Method
	deployment deployment
	results    map[string]*result // by kind of database
}

// workload is a group of rows of the table. The rates are divided by that of its first side, which
// is the database alone or an earlier release.
type workload struct {
	name     string
	language string
	job      job.Job // without its database and method
	sides    []side
}

// plan returns the workloads and sides that the options select.
func plan(o options) []workload {
	var selected []workload
	for _, w := range allWorkloads(o) {
		isOmitted := func(s side) bool { return !o.only.MatchString(w.name + ": " + s.name) }
		first := w.sides[0]
		others := slices.DeleteFunc(w.sides[1:], isOmitted)
		if len(others) == 0 && isOmitted(first) {
			continue
		}
		w.sides = slices.Concat([]side{first}, others)
		selected = append(selected, w)
	}
	if o.old != "" {
		selected = againstRelease(selected, o.old)
	}
	for _, w := range selected {
		for i := range w.sides {
			w.sides[i].results = map[string]*result{job.PostgreSQL: {}, job.MariaDB: {}}
		}
	}
	return selected
}

// againstRelease makes a workload of each side that has nodes. Its first side runs the old program.
func againstRelease(workloads []workload, old string) (pairs []workload) {
	for _, w := range workloads {
		for _, now := range w.sides {
			if now.deployment.nodes == 0 {
				continue
			}
			before := now
			before.name += ", earlier release"
			before.deployment.program = old
			pairs = append(pairs, workload{w.name, w.language, w.job, []side{before, now}})
		}
	}
	return pairs
}

func allWorkloads(o options) []workload {
	seconds := o.measure.Seconds()
	many := job.Job{Buyers: manyBuyers, Seconds: arrivalSeconds + seconds, Arrival: arrivalSeconds, Probe: true}
	few := job.Job{Buyers: fewBuyers, Seconds: seconds}
	cart := job.Job{Buyers: 1, Seconds: loneShare * seconds, Seats: cartSeats}

	fenced := side{name: "key and fence, 3 nodes", method: pooled(job.Fenced, job.Locking), deployment: durableNodes}
	redis := side{name: "Redis lock, no fence", method: pooled(job.Redis, job.Plain)}
	unpooled := side{name: "a connection per buyer", method: job.Method{Lock: job.None, Sale: job.Locking}}
	local := side{name: "local semaphore", method: pooled(job.Local, job.Locking)}
	local.method.Permits = o.permits
	rowLock := side{name: "row lock", method: pooled(job.None, job.Locking)}

	forRowLock := append(poolAndPermits(o.permits, job.Locking, memoryNode, durableNode, durableNodes), local, unpooled, redis, fenced)
	forUpdate := poolAndPermits(o.updatePermits, job.Conditional, memoryNode, durableNode, durableNodes)
	forFew := func() []side { return poolAndPermits(o.permits, job.Locking, memoryNode, durableNodes) }
	return []workload{
		{fmt.Sprint(manyBuyers, " buyers, row lock"), goShop, many, forRowLock},
		{fmt.Sprint(manyBuyers, " buyers, conditional UPDATE"), goShop, many, forUpdate},
		{fmt.Sprint(fewBuyers, " buyers, row lock"), goShop, few, forFew()},
		{fmt.Sprint(fewBuyers, " buyers, row lock, Python"), pythonShop, few, forFew()},
		{"cart", goShop, cart, []side{rowLock, redis, fenced}},
	}
}

// poolAndPermits returns the pool alone, and permits on each deployment.
func poolAndPermits(permits int, sale job.Sale, deployments ...deployment) []side {
	sides := []side{{name: fmt.Sprint("pool of ", poolConnections), method: pooled(job.None, sale)}}
	method := pooled(job.Permit, sale)
	method.Permits = permits
	for _, d := range deployments {
		sides = append(sides, side{name: fmt.Sprintf("%d permits, %s", permits, d.name), method: method, deployment: d})
	}
	return sides
}

func pooled(lock job.Lock, sale job.Sale) job.Method {
	return job.Method{Lock: lock, Sale: sale, Pool: poolConnections}
}
