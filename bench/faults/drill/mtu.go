package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// shapeMTU is the partition in which links lose only large packets.
const shapeMTU = "mtu"

const (
	// replacedWithin is the goal, in election timeouts, for replacing a leader whose entries are lost.
	replacedWithin = 20
	// noticedWithin is how many election timeouts a member may take to name the fault.
	noticedWithin = 100
	// rushKeys is the number of acquires in a rush. Their keys fill many packets.
	rushKeys = 128
)

// loseLargePackets is one round. The rounds break the links of the leader, those of a follower, and
// all links, in turn. The fault lasts until each affected member has named it.
func (d *drill) loseLargePackets(leader *fleet.Node) error {
	victims := [][]*fleet.Node{{leader}, d.others(leader)[:1], d.fleet.Members}[d.result.done%3]
	from := d.rec.Now()
	if err := d.lab.Narrow(linksOf(victims, d.nodes)); err != nil {
		return err
	}
	err := d.sufferLostPackets(leader, victims)
	healed := d.rec.Now()
	if err != nil {
		d.rec.Unstable(from, history.Never)
		return err
	}
	if err := d.lab.Heal(); err != nil {
		return err
	}
	outage, _, err := d.served(healed)
	d.rec.Unstable(from, d.rec.Now()+time.Second+d.settle)
	if err != nil {
		return err
	}
	d.result.heals = append(d.result.heals, outage)
	_, err = d.ready()
	return err
}

// linksOf returns both directions of all links of some nodes.
func linksOf(victims []*fleet.Node, nodes int) (pairs [][2]int) {
	for _, victim := range victims {
		for other := range nodes {
			pairs = append(pairs, [2]int{victim.Slot, other}, [2]int{other, victim.Slot})
		}
	}
	return pairs
}

// sufferLostPackets checks what the cluster does while the victims' links lose large packets.
func (d *drill) sufferLostPackets(leader *fleet.Node, victims []*fleet.Node) error {
	logged := map[*fleet.Node]int{}
	for _, n := range victims {
		logged[n] = mtuWarnings(n)
	}
	silent := func(n *fleet.Node) bool { return mtuWarnings(n) == logged[n] }
	if len(victims) > 1 {
		return d.rushUntil("every member logs the fault", func() bool { return !slices.ContainsFunc(victims, silent) })
	}
	victim := victims[0]
	if victim == leader {
		if err := d.awaitSuccessor(leader); err != nil {
			return err
		}
	}
	explained := func() bool {
		err := victim.Ready()
		return err != nil && strings.Contains(err.Error(), "MTU") && !silent(victim)
	}
	if err := d.rushUntil("the member is not ready, and says why", explained); err != nil {
		return err
	}
	_, err := d.leader()
	return err
}

func mtuWarnings(n *fleet.Node) int { return strings.Count(n.Log(math.MaxInt), "MTU") }

// awaitSuccessor waits until another member leads and grants.
func (d *drill) awaitSuccessor(leader *fleet.Node) error {
	from := d.rec.Now()
	replaced := func() bool {
		now := d.fleet.Leader()
		return now != nil && now != leader
	}
	if err := d.rushUntil("the leader is replaced", replaced); err != nil {
		return err
	}
	outage, _, err := d.served(from)
	if err != nil {
		return err
	}
	d.result.outages = append(d.result.outages, outage)
	if goal := replacedWithin * d.election; outage > goal {
		d.unlessStoodStill(from, fmt.Sprintf("%s: first grant after %v, want %v", shapeMTU, outage, goal))
	}
	return nil
}

// rushUntil makes large entries at whoever leads, until done reports true.
func (d *drill) rushUntil(what string, done func() bool) error {
	limit := noticedWithin * d.election
	for end := time.Now().Add(limit); time.Now().Before(end); {
		if done() {
			return nil
		}
		if leader := d.fleet.Leader(); leader != nil {
			d.crew.Rush(leader.Place, rushKeys, d.election)
		}
		time.Sleep(d.election)
	}
	return fmt.Errorf("%w: %s: after %v, still not: %s", errStall, shapeMTU, limit, what)
}
