package main

import (
	"regexp"
	"testing"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

func TestTheRuleRoundsUpAndStaysBelowThePool(t *testing.T) {
	for rowRate, want := range map[float64]int{1: 1, 400: 4, 4000: poolConnections - 1} {
		if got := permitsByRule(rowRate, 0.008); got != want {
			t.Errorf("%v orders/s of 8 ms: got %d permits, want %d", rowRate, got, want)
		}
	}
}

func TestTheModelsTableUndoesTheSlowdown(t *testing.T) {
	o := options{model: true, only: *regexp.MustCompile("rule")}
	workloads := plan(o)
	add := func(side int, kind string, permits int, orders []job.Order) {
		speedUp(orders, o.slowdown())
		workloads[0].sides[side].results[kind].add(outcome{Report: job.Report{Orders: orders}, permits: permits}, 0, 1)
	}
	for kind, permits := range map[string]int{job.PostgreSQL: 5, job.MariaDB: 14} {
		add(0, kind, 0, orders(0.5, 1, 2))
		add(1, kind, permits, orders(0.5, 2, 4))
	}
	const want = `title.

| workload | variant | permits | orders/s | ÷ first | p99, ms | connections | overtaken, % |
| --- | --- | --- | --- | --- | --- | --- | --- |
| 32 buyers, conditional UPDATE | pool of 16 | – | 20 | – | 100 | 1 | 0.0 |
|  | permits by the rule, 3 durable nodes | 5 / 14 | 10 | 0.50 (0.50–0.50) | 200 | 1 | 0.0 |
`
	if got := table("title", modelColumns, workloads); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
