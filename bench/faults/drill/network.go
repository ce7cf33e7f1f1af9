package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/internal/netlab"
)

// link is what the drill's network does to every packet.
func (s *settings) link() netlab.Link {
	if s.lossy {
		return netlab.Link{Delay: 25 * time.Millisecond, Jitter: 20 * time.Millisecond, Loss: 0.05}
	}
	return netlab.Link{}
}

// place puts the fleet into the drill's network, if it has one.
func (d *drill) place(o *fleet.Options) {
	if d.site != nil {
		o.Host, o.Prefix, o.Name = d.site.Host, d.site.Prefix, d.site.Name
		return
	}
	if d.network == "" {
		return
	}
	d.lab = netlab.Attach(d.network, d.nodes)
	o.Host, o.Prefix = d.lab.Host, d.lab.Prefix
	if d.lossy { // a lost packet is sent again after some 200 ms, and once more after twice that
		d.settle, d.patience = 2*time.Second, 3*time.Second
	}
}

// healWithin is the goal for the first grant after a heal.
func (d *drill) healWithin() time.Duration {
	if d.lossy {
		return 5 * time.Second
	}
	return 2 * time.Second
}

// electWithin is how many election timeouts a majority may need for the first grant without the rest.
const electWithin = 10

// shapes of partitions in their order.
var shapes = []string{"minority", "majority", "one-way", "bridge", "ring"}

// partition cuts links between the nodes, for some election timeouts, and heals them. Clients reach every node all the
// time, so that they would see a minority grant.
func partition(d *drill) error {
	switch d.shape {
	case shapeMTU:
		return d.rounds(d.loseLargePackets)
	case shapeThrottled:
		return d.rounds(d.catchUpThrottled)
	case shapeVanish:
		return d.rounds(d.vanishDuringSnapshot)
	}
	return d.rounds(func(leader *fleet.Node) error {
		shape := cmp.Or(d.shape, shapes[d.result.done%len(shapes)])
		pairs, alone, err := d.cuts(shape, leader.Slot)
		if err != nil {
			return err
		}
		from := d.rec.Now()
		if err := d.lab.Cut(pairs); err != nil {
			return err
		}
		cut := d.rec.Now()
		length := time.Duration((4 + 12*d.rnd.Float64()) * float64(d.election))
		first, _, served := d.crew.FirstGrant(length)
		time.Sleep(length - min(length, d.rec.Now()-from))
		healed := d.rec.Now()
		if err := d.lab.Heal(); err != nil {
			return err
		}
		at, _, ok := d.crew.FirstGrant(serveWithin)
		d.rec.Unstable(from, d.rec.Now()+time.Second+d.settle)
		if !ok {
			d.rec.Unstable(from, history.Never)
			return fmt.Errorf("%w: %s: no grant within %v of the heal", errStall, shape, serveWithin)
		}
		if !served {
			first = at
		}
		if shape == "minority" {
			d.result.outages = append(d.result.outages, first-from)
		}
		if !served && len(alone) < d.nodes && length > electWithin*d.election {
			d.unlessStoodStill(from, fmt.Sprintf("%s: no grant in %v, and slots besides %v had a majority", shape, length, alone))
		}
		d.result.heals = append(d.result.heals, at-healed)
		if at-healed > d.healWithin() {
			d.unlessStoodStill(healed, fmt.Sprintf("%s: first grant %v after the heal, want %v", shape, at-healed, d.healWithin()))
		}
		d.minority(alone, cut, healed)
		_, err = d.ready()
		return err
	})
}

// minority finds what nodes decided that cannot have had a majority: what was asked for after the cut, and what was asked
// for before it, by those who wait or hold, and answered when nothing that was agreed on before can still be on its way.
func (d *drill) minority(alone []int, cut, healed time.Duration) {
	h := d.rec.History()
	late := putOff(h.Stalls, cut, d.election+d.limits().HandOver)
	nodes := map[int32]bool{}
	for _, slot := range alone {
		nodes[d.fleet.Nodes[slot].Number()] = true
	}
	d.unlawful("by a minority", h, func(op *history.Op) bool {
		return nodes[op.Node] && op.Return < healed && (op.Call > cut || op.Return > late)
	})
}

// unlawful finds grants and releases that cannot have had a majority, and calls each a violation.
func (d *drill) unlawful(when string, h *history.History, is func(op *history.Op) bool) {
	for i := range h.Ops {
		if op := &h.Ops[i]; (op.Outcome == history.Granted || op.Outcome == history.Released) && is(op) {
			d.result.violations++
			d.result.failures = append(d.result.failures, op.Outcome.String()+" "+when+": "+op.String())
		}
	}
}

// withoutMajority are the slots that can talk both ways with too few: what is sent one way only is never acknowledged.
func withoutMajority(n int, pairs [][2]int) (alone []int) {
	for i := range n {
		others := n - 1
		for j := range n {
			if slices.Contains(pairs, [2]int{i, j}) || slices.Contains(pairs, [2]int{j, i}) {
				others--
			}
		}
		if 1+others <= n/2 {
			alone = append(alone, i)
		}
	}
	return alone
}

// cuts are the directed pairs of a shape, and the slots that have no majority then.
func (d *drill) cuts(shape string, leader int) (pairs [][2]int, alone []int, err error) {
	n := d.nodes
	order := []int{leader}
	for _, o := range d.others(d.fleet.Nodes[leader]) {
		order = append(order, o.Slot)
	}
	split := func(a, b []int) {
		for _, i := range a {
			for _, j := range b {
				pairs = append(pairs, [2]int{i, j}, [2]int{j, i})
			}
		}
	}
	switch shape {
	case "minority": // the leader among few
		split(order[:n/2], order[n/2:])
	case "majority": // the leader among many
		split(order[n-n/2:], order[:n-n/2])
	case "one-way":
		one := order[d.rnd.IntN(2)] // the leader, or a follower
		deaf := d.rnd.IntN(2) == 0
		for _, i := range order {
			switch {
			case i == one:
			case deaf:
				pairs = append(pairs, [2]int{i, one})
			default:
				pairs = append(pairs, [2]int{one, i})
			}
		}
	case "bridge": // one node sees both halves, which do not see each other
		half := (n - 1) / 2
		split(order[:half], order[half+1:])
	case "ring":
		if n == 3 { // every two are neighbours: cut one direction, and nobody has a majority
			for i := range n {
				pairs = append(pairs, [2]int{(i + 1) % n, i})
			}
			break
		}
		for i := range n {
			for j := range n {
				if gap := (i - j + n) % n; gap > 1 && gap < n-1 {
					pairs = append(pairs, [2]int{i, j})
				}
			}
		}
	default:
		return nil, nil, fmt.Errorf("drill: shape %q: want %s, %s, %s or one of %v", shape, shapeMTU, shapeThrottled, shapeVanish, shapes)
	}
	return pairs, withoutMajority(n, pairs), nil
}
