package main

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
)

// What a proxy that keeps the buyers' connections must reach.
const (
	maxHandshakes = 1.1  // per buyer
	maxCPUShare   = 0.25 // of one that does not keep them, while the crowd waits
)

// siteReading is what nginx's workers, the gates and the whole machine have used until one time.
type siteReading struct {
	at                time.Time
	proxyCPU, gateCPU time.Duration
	machineCPU        time.Duration
	proxyRSS          int64 // bytes
}

// read fails unless the proxy has that many workers.
func (s *site) read(workers int) (siteReading, error) {
	r := siteReading{at: time.Now()}
	listed, err := exec.Command("pgrep", "-P", strconv.Itoa(s.proxy.PID)).Output()
	pids := strings.Fields(string(listed))
	if len(pids) != workers {
		return r, errors.Join(fmt.Errorf("nginx has %d workers, want %d", len(pids), workers), err)
	}
	for _, text := range pids {
		pid, pidErr := strconv.Atoi(text)
		cpu, cpuErr := load.CPUTime(pid)
		rss, rssErr := (&daemon.Process{PID: pid}).RSS()
		r.proxyCPU += cpu
		r.proxyRSS += rss
		err = errors.Join(err, pidErr, cpuErr, rssErr)
	}
	for _, gate := range s.gates {
		cpu, cpuErr := load.CPUTime(gate.PID)
		r.gateCPU += cpu
		err = errors.Join(err, cpuErr)
	}
	busy, busyErr := idle.BusyTime()
	r.machineCPU = busy
	return r, errors.Join(err, busyErr)
}

// tlsFigures are the results of a tlsOpening. Its p99s, in ms, are those of the slowest drill.
type tlsFigures struct {
	proxyCores, gateCores [periods]float64
	machineCores          [periods]float64
	kibPerBuyer           float64
	handshakes            float64 // per buyer
	placeless, failed     int     // buyers without a place, and requests that failed
	arrivalP99, pollP99   float64
	failedDrills          int
}

func (o *tlsOpening) figures() (f tlsFigures) {
	for period := range periods {
		from, to := o.readings[period], o.readings[period+1]
		length := float64(to.at.Sub(from.at))
		f.proxyCores[period] = float64(to.proxyCPU-from.proxyCPU) / length
		f.gateCores[period] = float64(to.gateCPU-from.gateCPU) / length
		f.machineCores[period] = float64(to.machineCPU-from.machineCPU) / length
	}
	f.kibPerBuyer = float64(o.readings[periods].proxyRSS>>10) / float64(o.buyers)
	for i := range o.drills {
		drill := &o.drills[i]
		f.handshakes += float64(drill.Connections) / float64(o.buyers)
		f.placeless += drill.Due - drill.Joined
		f.failed += drill.Retries + drill.Latency.Admitted.Unserved
		f.arrivalP99 = max(f.arrivalP99, drill.Latency.FirstVisits.P99)
		f.pollP99 = max(f.pollP99, drill.Latency.Polls.P99)
		if !drill.Passed {
			f.failedDrills++
		}
	}
	return f
}

func (t tlsScale) head(left, right string) string {
	return fmt.Sprintf("| %s browsers, %s admissions a minute | %s | %s |\n", grouped(t.buyers), grouped(t.perMinute()), left, right)
}

// tlsRows checks only the opening with kept connections.
func tlsRows(keptOpening, closedOpening *tlsOpening) []openingRow {
	kept, closed := keptOpening.figures(), closedOpening.figures()
	row := func(figure string, digits int, left, right float64) openingRow {
		return openingRow{figure: figure, left: number(left, digits), right: number(right, digits)}
	}
	count := func(figure string, left, right int) openingRow { return row(figure, 0, float64(left), float64(right)) }

	handshakes := row("handshakes per buyer", 2, kept.handshakes, closed.handshakes)
	handshakes.failed = kept.handshakes > maxHandshakes
	whileWaiting := row("nginx's cores while the crowd waits", 3, kept.proxyCores[waitPeriod], closed.proxyCores[waitPeriod])
	whileWaiting.failed = kept.proxyCores[waitPeriod] > maxCPUShare*closed.proxyCores[waitPeriod]
	drills := count("drills that did not pass", kept.failedDrills, closed.failedDrills)
	drills.failed = kept.failedDrills > 0
	arrivals := float64(keptOpening.buyers) / keptOpening.ends[arrivalPeriod].Seconds()
	return []openingRow{
		count(fmt.Sprintf("`worker_connections`, with `worker_processes %d`", keptOpening.processes()), keptOpening.connections, closedOpening.connections),
		handshakes,
		row(fmt.Sprintf("nginx's cores while %.0f buyers arrive per second", arrivals), 3, kept.proxyCores[arrivalPeriod], closed.proxyCores[arrivalPeriod]),
		row("nginx's cores around the opening", 3, kept.proxyCores[openingPeriod], closed.proxyCores[openingPeriod]),
		whileWaiting,
		row("the gates' cores while the crowd waits", 3, kept.gateCores[waitPeriod], closed.gateCores[waitPeriod]),
		row("all busy cores around the opening", 2, kept.machineCores[openingPeriod], closed.machineCores[openingPeriod]),
		row("all busy cores while the crowd waits", 2, kept.machineCores[waitPeriod], closed.machineCores[waitPeriod]),
		row("nginx's RSS per buyer at the end, KiB", 1, kept.kibPerBuyer, closed.kibPerBuyer),
		row("p99 of arrivals, ms", 0, kept.arrivalP99, closed.arrivalP99),
		row("p99 of polls, ms", 0, kept.pollP99, closed.pollP99),
		count("failed requests", kept.failed, closed.failed),
		count("buyers without a place", kept.placeless, closed.placeless),
		drills,
	}
}
