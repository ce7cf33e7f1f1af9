package main

import (
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
	"github.com/ticketing-go/ticketing/bench/frames"
)

var leaderKillTime = &definition{load: "3 nodes", figure: "leader killed → first grant, ms", absolute: true}

// leaderKill measures the outage of a client that tries the surviving members alternately.
func (c *command) leaderKill(r *report, _ int) error {
	return withFleet(c.server, func(f *fleet.Fleet, leader *fleet.Node) error {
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
			return err
		}
		killed := time.Now()
		leader.Kill()
		err := retry(func() error { return acquire(f.Nodes[(leader.Slot+1+tries%(members-1))%members]) })
		r.add(leaderKillTime, float64(time.Since(killed).Milliseconds()), 0)
		return err
	})
}
