package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const leaderKillFigure = "leader killed → first grant, ms"

var (
	leaderKillTime    = &definition{load: "3 durable nodes, 40 kills", figure: leaderKillFigure, absolute: true}
	leaderKillPaired  = &definition{load: "3 nodes", figure: leaderKillFigure}
	leaderKillDurable = &definition{load: "3 nodes, `DATA_DIR`", figure: leaderKillFigure}
)

func (c *command) leaderKill(r *report, _ int) error {
	if c.old != "" {
		return errors.Join(c.compareOutages(r, leaderKillPaired, false), c.compareOutages(r, leaderKillDurable, true))
	}
	for range c.scale.kills {
		millis, err := outageMillis(fleet.Options{Bin: c.server, Durable: true})
		if err != nil {
			return err
		}
		r.add(leaderKillTime, millis, 0)
	}
	return nil
}

// compareOutages adds the median outage of each release, because election timeouts are random.
func (c *command) compareOutages(r *report, figure *definition, durable bool) error {
	var outages [2][]float64
	for range c.scale.rounds {
		for side, bin := range []string{c.server, c.old} {
			millis, err := outageMillis(fleet.Options{Bin: bin, Durable: durable})
			if err != nil {
				return err
			}
			outages[side] = append(outages[side], millis)
		}
	}
	r.add(figure, paper.Median(outages[0]), paper.Median(outages[1]))
	return nil
}

// outageMillis kills the leader of a new cluster.
func outageMillis(o fleet.Options) (millis float64, err error) {
	err = withFleetOf(o, func(f *fleet.Fleet, leader *fleet.Node) error {
		millis, err = killLeader(f, leader)
		return err
	})
	return millis, err
}

// killLeader times a client that tries the surviving members alternately.
func killLeader(f *fleet.Fleet, leader *fleet.Node) (millis float64, err error) {
	tries := 0
	acquire := func(at *fleet.Node) error {
		tries++
		conn, err := frames.Open(at.Addr, "", []byte(f.Token), formTimeout)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		_, err = conn.AcquireKey(fmt.Append(nil, "try-", tries), 1, formTimeout)
		return err
	}
	if err := retry(func() error { return acquire(leader) }); err != nil {
		return 0, err
	}
	killed := time.Now()
	leader.Kill()
	err = retry(func() error { return acquire(f.Nodes[(leader.Slot+1+tries%(members-1))%members]) })
	return float64(time.Since(killed).Milliseconds()), err
}
