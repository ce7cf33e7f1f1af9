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

// maxHandshakes is the most per buyer that a proxy may need if it keeps the buyers' connections.
const maxHandshakes = 1.1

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

// check returns an error for each check that the opening has failed.
func (f tlsFigures) check() (err error) {
	if f.handshakes > maxHandshakes {
		err = fmt.Errorf("the opening needed %.2f handshakes per buyer", f.handshakes)
	}
	if f.failedDrills > 0 {
		err = errors.Join(err, fmt.Errorf("%d of the opening's drills did not pass", f.failedDrills))
	}
	return err
}

func (o *tlsOpening) table() string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s browsers, %s admissions a minute | result |\n| --- | --- |\n", grouped(o.buyers), grouped(o.perMinute()))
	row := func(figure string, digits int, value float64) {
		fmt.Fprintf(&b, "| %s | %s |\n", figure, number(value, digits))
	}
	f := o.figures()
	arrivals := float64(o.buyers) / o.ends[arrivalPeriod].Seconds()
	row(fmt.Sprintf("`worker_connections`, with `worker_processes %d`", o.processes()), 0, float64(o.advisedConnections()))
	row("handshakes per buyer", 2, f.handshakes)
	row(fmt.Sprintf("nginx's cores while %.0f buyers arrive per second", arrivals), 2, f.proxyCores[arrivalPeriod])
	row("nginx's cores around the opening", 2, f.proxyCores[openingPeriod])
	row("nginx's cores while the crowd waits", 2, f.proxyCores[waitPeriod])
	row("the gates' cores while the crowd waits", 2, f.gateCores[waitPeriod])
	row("all busy cores around the opening", 2, f.machineCores[openingPeriod])
	row("all busy cores while the crowd waits", 2, f.machineCores[waitPeriod])
	row("nginx's RSS per buyer at the end, KiB", 1, f.kibPerBuyer)
	row("p99 of arrivals, ms", 0, f.arrivalP99)
	row("p99 of polls, ms", 0, f.pollP99)
	row("failed requests", 0, float64(f.failed))
	row("buyers without a place", 0, float64(f.placeless))
	row("drills that did not pass", 0, float64(f.failedDrills))
	return b.String()
}
