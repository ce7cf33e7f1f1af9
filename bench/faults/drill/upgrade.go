package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// upgrade forms a cluster of the version before and replaces one node after the other by this version under load, followers
// first and the leader last, again and again. In every other round the leader dies before it is upgraded, and another member goes back.
// At the end of a round, one member goes back to the version before, and under a sale every member does.
func upgrade(d *drill) error {
	for i := range d.count {
		if i > 0 {
			for _, n := range d.fleet.Nodes {
				n.Kill()
				if err := n.Forget(); err != nil {
					return err
				}
				n.Bin = d.before
			}
			ctx, cancel := context.WithTimeout(context.Background(), readyWithin)
			err := d.fleet.Reform(ctx, d.above+1)
			cancel()
			if err != nil {
				return fmt.Errorf("upgrade %d: %w: %w", i+1, errStall, err)
			}
		}
		d.begin()
		if err := d.upgradeAll(i == 0, i%2 == 1); err != nil {
			return fmt.Errorf("upgrade %d: %w", i+1, err)
		}
		d.end()
		d.result.done++
		if err := d.over(); err != nil {
			return err
		}
	}
	return nil
}

// upgradeAll upgrades the members one by one, and then has one go back to the version before. With behind, the first needs
// a snapshot; with amid, accidents happen before the last.
func (d *drill) upgradeAll(behind, amid bool) error {
	for i := range d.nodes - 1 {
		step := d.upgradeNext
		if behind && i == 0 {
			step = d.upgradeBehind
		}
		if err := step(); err != nil {
			return err
		}
	}
	if amid {
		if err := d.accidents(); err != nil {
			return err
		}
	}
	for slices.ContainsFunc(d.fleet.Members, older) {
		if err := d.upgradeNext(); err != nil {
			return err
		}
	}
	if !d.reservations {
		return d.goBack()
	}
	if err := d.sale.awaitAdmission(); err != nil {
		return err
	}
	d.pause(3*time.Second, 4*time.Second) // for sleepers to return
	return d.rollBack()
}

// rollBack returns every member to the version before, which must admit buyers after each step.
func (d *drill) rollBack() error {
	for _, n := range d.others(nil) {
		if err := d.change(n, d.before); err != nil {
			return fmt.Errorf("rollback: %w", err)
		}
		if err := d.sale.awaitAdmission(); err != nil {
			return fmt.Errorf("rollback: %w", err)
		}
	}
	return nil
}

// accidents happen before the last member is upgraded: it leads, and is killed. So this version leads when it comes back as it
// was, and when another member goes back to the version before.
func (d *drill) accidents() error {
	leader, err := d.leader()
	if err != nil {
		return err
	}
	from := d.rec.Now()
	leader.Kill()
	outage, _, err := d.served(from)
	if err != nil {
		return err
	}
	d.result.outages = append(d.result.outages, outage)
	if err := d.restart(leader); err != nil {
		return err
	}
	return d.goBack()
}

// goBack has a follower that runs this version go back to the one before.
func (d *drill) goBack() error {
	leader, err := d.leader()
	if err != nil {
		return err
	}
	others := d.others(leader)
	n := others[slices.IndexFunc(others, func(n *fleet.Node) bool { return !older(n) })]
	if err := d.change(n, d.before); err != nil {
		return fmt.Errorf("back to the version before: %w", err)
	}
	return nil
}

// older says whether a node runs the version before.
func older(n *fleet.Node) bool { return n.Bin != "" }

// upgradeNext upgrades a member that runs the version before, the leader only if no other is left.
func (d *drill) upgradeNext() error {
	leader, err := d.leader()
	if err != nil {
		return err
	}
	next := leader
	for _, n := range d.others(leader) {
		if older(n) {
			next = n
		}
	}
	return d.change(next, "")
}

// change has a node go on with another daemon.
func (d *drill) change(n *fleet.Node, bin string) error {
	d.pause(100*time.Millisecond, 600*time.Millisecond)
	leader, err := d.leader()
	if err != nil {
		return err
	}
	n.Bin = bin
	return d.renew(n, leader)
}
