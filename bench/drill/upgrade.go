package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
)

// turnedAwayWithin is how long a node of the version before may take to say why it is not taken in.
const turnedAwayWithin = 15 * time.Second

// readsUpTo is what a node says that cannot read what the others write.
const readsUpTo = "reads up to"

// The newest log formats that a cluster writes under the drill's loads.
const (
	formatWithoutReservations = 2
	formatWithReservations    = 4
)

// errUpgrade says that a cluster of two versions is not what OPERATIONS.md promises.
var errUpgrade = errors.New("upgrade")

// upgrade forms a cluster of the version before and replaces one node after the other by this version under load, followers
// first and the leader last, again and again. In every other round the leader dies before it is upgraded, and another member goes back, which is promised
// until the last one was upgraded. After that a node of the version before must stay outside and say why, if this version writes
// what it cannot read. If not, a sale must also survive the rollback of every member.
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
	was, err := d.format(0)
	if err != nil {
		return err
	}
	if d.reservations && was >= formatWithReservations {
		d.sale.upgraded.Store(true)
	}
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
	is, err := d.format(1)
	if err != nil {
		return err
	}
	if note := fmt.Sprintf("members read records of version %d, and after an upgrade %d", max(was, 1), is); !slices.Contains(d.result.notes, note) {
		d.result.notes = append(d.result.notes, note)
	}
	if d.reservations {
		if err := d.sale.awaitAdmission(); err != nil {
			return err
		}
		d.sale.upgraded.Store(true)
		d.pause(3*time.Second, 4*time.Second) // for sleepers to return
		is = min(is, formatWithReservations)
	} else {
		is = min(is, formatWithoutReservations)
	}
	switch {
	case is > was:
		return d.staysOutside()
	case d.reservations:
		return d.rollBack()
	}
	return d.goBack()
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

// format is the newest version of a record that the members read, once all are known to read the same, and at least a number;
// 0: they do not say.
func (d *drill) format(least uint8) (reads uint8, err error) {
	for end := time.Now().Add(readyWithin); ; time.Sleep(20 * time.Millisecond) {
		t, err := d.fleet.Table()
		if err == nil && len(t.Members) == d.nodes {
			reads = t.Members[0].Reads
			if reads >= least && !slices.ContainsFunc(t.Members, func(s fleet.Seat) bool { return s.Reads != reads }) {
				return reads, nil
			}
		}
		if time.Now().After(end) {
			return 0, errors.Join(fmt.Errorf("%w: the members do not agree after %v on what they read: %+v", errStall, readyWithin, t), err)
		}
	}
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

// staysOutside has a follower come back with the version before. It cannot read the log any more, so it must not become ready,
// and the others must go on.
func (d *drill) staysOutside() error {
	leader, err := d.leader()
	if err != nil {
		return err
	}
	n := d.others(leader)[0]
	if err := n.Stop(); err != nil {
		return err
	}
	n.Bin = d.before
	if err := n.Start(); err != nil {
		return err
	}
	// With a data directory it is a member until it comes to the first record that it cannot read.
	for end := time.Now().Add(turnedAwayWithin); ; time.Sleep(20 * time.Millisecond) {
		why := errors.Join(n.Ended(), n.Ready())
		exited := n.Ended() != nil && strings.Contains(n.Log(2000), readsUpTo)
		refused := why != nil && strings.Contains(why.Error(), readsUpTo)
		if exited || refused {
			break
		}
		if time.Now().After(end) {
			d.result.violations++
			return errors.Join(fmt.Errorf("%w: slot %d came back with the version before; it is ready, or does not say why not", errUpgrade, n.Slot), why)
		}
	}
	n.Kill()
	n.Bin = ""
	return d.restart(n)
}
