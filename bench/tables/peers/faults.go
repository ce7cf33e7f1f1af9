package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/internal/netlab"
	"github.com/ticketing-go/ticketing/bench/internal/rerun"
	"github.com/ticketing-go/ticketing/bench/internal/slow"
	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const (
	placeOfFaults = "slow-cloud: written by scripts/peers"
	siteMembers   = 3
)

// faultTable compares the longest gaps in grants under slow.Faults. Each measurement has a new cluster.
type faultTable struct {
	server, old, programs string
	network               string // empty until this program runs inside one
	idleWait              time.Duration
}

// column is one service of the table.
type column struct {
	title   string
	service func() sited
}

func (f *faultTable) columns() []column {
	columns := []column{
		{"Ticketing", func() sited { return &sitedOurs{bin: f.server} }},
		{"etcd " + (&etcd{programs: f.programs}).version(), func() sited { return &sitedEtcd{etcd{programs: f.programs}} }},
	}
	if f.old != "" {
		columns = append(columns, column{"earlier release", func() sited { return &sitedOurs{bin: f.old} }})
	}
	return columns
}

// run prints the table, or writes it to its place in file.
func (f *faultTable) run(ctx context.Context, runs int, file string) error {
	// A child dies with the thread that started it, and netlab ends the threads that it borrows.
	runtime.LockOSThread()
	if f.network == "" {
		return runInNetwork()
	}
	if err := readyToWrite(ctx, file, placeOfFaults); err != nil {
		return err
	}
	began := time.Now()
	table, err := f.compare(ctx, runs)
	if err != nil {
		return err
	}
	table = paper.Caption(typedCommand(), began, runs) + table
	if file == "" {
		fmt.Print(table)
		return nil
	}
	return paper.Replace(file, placeOfFaults, table)
}

func runInNetwork() error {
	ok, err := rerun.InNetwork(siteMembers, netlab.Link{}, os.Stdout)
	if err == nil && !ok {
		return errors.New("the comparison has failed")
	}
	return err
}

func (f *faultTable) compare(ctx context.Context, runs int) (string, error) {
	columns := f.columns()
	var table strings.Builder
	table.WriteString("| longest gap in grants, s |")
	for _, c := range columns {
		fmt.Fprintf(&table, " %s |", c.title)
	}
	table.WriteString("\n|" + strings.Repeat(" --- |", 1+len(columns)) + "\n")
	for _, fault := range slow.Faults {
		cells := make([][]outcome, len(columns))
		for range runs {
			for i, c := range columns {
				o, err := f.measure(ctx, fault, c.service())
				if err != nil {
					return "", fmt.Errorf("%s: %s: %w", c.title, fault.Title, err)
				}
				fmt.Fprintf(os.Stderr, "%s: %s: %s\n", fault.Title, c.title, cellOf([]outcome{o}))
				cells[i] = append(cells[i], o)
			}
		}
		fmt.Fprintf(&table, "| %s |", fault.Title)
		for _, outcomes := range cells {
			fmt.Fprintf(&table, " %s |", cellOf(outcomes))
		}
		table.WriteString("\n")
	}
	return table.String(), nil
}

// measure starts a service on a new site, and injects the fault.
func (f *faultTable) measure(ctx context.Context, fault *slow.Fault, service sited) (o outcome, err error) {
	if _, err := idle.Await(ctx, f.idleWait); err != nil {
		return o, err
	}
	dir, err := os.MkdirTemp("", "peers-faults-")
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	site, err := slow.NewSite(f.network, siteMembers, slowDisksBeside(f.server).simdisk, dir)
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, site.Close()) }()
	defer service.stop()
	ctx, cancel := context.WithTimeout(ctx, measurementWithin)
	defer cancel()
	if err := service.startAt(ctx, site, dir); err != nil {
		return o, err
	}
	o, err = observe(ctx, service.lock, func() error { return fault.Inject(site, service) })
	o.exited = service.exited()
	return o, errors.Join(err, site.Heal())
}

// cellOf summarizes the runs of one service under one fault. A run without a gap to report is named, never left out silently.
func cellOf(outcomes []outcome) string {
	var gaps []float64
	exits := 0
	for _, o := range outcomes {
		if o.resumed {
			gaps = append(gaps, o.gap.Seconds())
		}
		if o.exited {
			exits++
		}
	}
	var parts []string
	if len(gaps) == 1 {
		parts = append(parts, fmt.Sprintf("%.1f", gaps[0]))
	} else if len(gaps) > 1 {
		parts = append(parts, paper.Spread(gaps, 1))
	}
	if stuck := len(outcomes) - len(gaps); stuck > 0 {
		parts = append(parts, fmt.Sprintf("**no grants** in %d of %d runs", stuck, len(outcomes)))
	}
	if exits > 0 {
		parts = append(parts, fmt.Sprintf("**members exit** in %d of %d runs", exits, len(outcomes)))
	}
	return strings.Join(parts, "<br>")
}
