package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// point is one side's turns with a crowd, at one multiple of the capacity.
type point struct {
	multiple       float64
	offered, rates []float64 // buyers who started, and orders, per second of the measured time, by round

	// Of the buyers who were due in the measured time.
	answerSeconds   []float64
	refused, failed int

	// Of whole turns.
	served, overtaken, cartsLost int
}

func (p *point) add(o outcome, from, until float64) {
	isMeasured := func(at float64) bool { return at >= from && at < until }
	var started, committed float64
	for _, visit := range o.Visits {
		if isMeasured(visit.Started) {
			started++
		}
		if !isMeasured(visit.Due) {
			continue
		}
		p.answerSeconds = append(p.answerSeconds, visit.Answered-visit.Due)
		switch visit.Answer {
		case job.Refused:
			p.refused++
		case job.Failed:
			p.failed++
		}
	}
	for _, order := range o.Orders {
		if isMeasured(order.Committed) {
			committed++
		}
	}
	p.offered = append(p.offered, started/(until-from))
	p.rates = append(p.rates, committed/(until-from))
	p.served += len(o.Orders)
	p.overtaken += overtaken(o.Orders)
	p.cartsLost += o.CartsLost
}

func (p point) rate() float64 { return paper.Median(p.rates) }

func (p point) overtakenPercent() float64 { return percent(p.overtaken, p.served) }

// answerMilliseconds applies a statistic to the times until an answer. It returns 0 if no buyer was due.
func (p point) answerMilliseconds(statistic func([]float64) float64) float64 {
	if len(p.answerSeconds) == 0 {
		return 0
	}
	return 1000 * statistic(p.answerSeconds)
}

// keptCell compares each round's rate with the peak of the same round.
func (p point) keptCell(peaks []float64) string {
	var kept []float64
	for round, peak := range peaks {
		kept = append(kept, 100*p.rates[round]/peak)
	}
	return fmt.Sprintf("%.0f (%.0f–%.0f)", paper.Median(kept), slices.Min(kept), slices.Max(kept))
}

func percent(part, whole int) float64 { return 100 * float64(part) / float64(max(whole, 1)) }

// diagnose tells how all buyers of a turn were answered, and where the CPU time went.
func diagnose(o outcome) string {
	answers := map[job.Answer]int{}
	for _, visit := range o.Visits {
		answers[visit.Answer]++
	}
	return fmt.Sprintf("%d served, %d refused, %d timed out, %d failed; CPU seconds: nodes %.1f, shop %.1f, database and Redis %.1f, relay %.1f",
		answers[job.Served], answers[job.Refused], answers[job.TimedOut], answers[job.Failed],
		o.cpu[nodesPart].Seconds(), o.cpu[shopPart].Seconds(), o.cpu[storesPart].Seconds(), o.cpu[relayPart].Seconds())
}

// curveTable returns Markdown.
func curveTable(title string, curves []curve) string {
	heads := []string{
		"variant", "× capacity", "arrivals/s", "orders/s", "% of own peak",
		"refused / failed, %", "answer, ms: median / p99", "overtaken, %", "carts lost",
	}
	var text strings.Builder
	text.WriteString(title + ".\n\n")
	writeHeads(&text, heads...)
	for _, c := range curves {
		name := fmt.Sprintf("%s (peak: %.0f)", c.name, paper.Median(c.peaks))
		for _, p := range c.points {
			cartsLost := noValue
			if c.method.Lock == job.Recipe {
				cartsLost = strconv.Itoa(p.cartsLost)
			}
			writeRow(&text,
				name,
				fmt.Sprint(p.multiple),
				fmt.Sprintf("%.0f", paper.Median(p.offered)),
				fmt.Sprintf("%.0f", p.rate()),
				p.keptCell(c.peaks),
				fmt.Sprintf("%.0f / %.0f", percent(p.refused, len(p.answerSeconds)), percent(p.failed, len(p.answerSeconds))),
				fmt.Sprintf("%.0f / %.0f", p.answerMilliseconds(paper.Median), p.answerMilliseconds(p99)),
				fmt.Sprintf("%.1f", p.overtakenPercent()),
				cartsLost,
			)
			name = ""
		}
	}
	return text.String()
}
