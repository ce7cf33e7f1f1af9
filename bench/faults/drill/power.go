package main

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/internal/disk"
)

const powerCutName = "power-cut"

// A write of the witness's disk takes between these times, so that a cut finds one in progress. Other disks are fast.
const (
	minWitnessLatency = 2 * time.Millisecond
	maxWitnessLatency = 20 * time.Millisecond
)

// moment brings the cluster to the point at which the power is cut. After the restart, verify checks what was acknowledged before.
type moment func(d *drill, c *cut) (verify func() error, err error)

// moments are the values of -during.
var moments = map[string]moment{
	"write":    duringWrite,
	"snapshot": duringSnapshot,
	"rotation": duringRotation,
}

// cut has the roles in one power cut. The stale members are killed beforehand, so the others are a bare quorum. Afterwards only the
// stale ones and the witness start, which is again a bare quorum. Whatever the witness has acknowledged without storing it is then lost.
type cut struct {
	leader  *fleet.Node
	witness *fleet.Node
	stale   []*fleet.Node
}

func (s *settings) checkPowerCut() error {
	switch {
	case s.simdisk == "":
		return errors.New("drill: power-cut wants -simdisk; scripts/drill builds it")
	case moments[s.during] == nil && !s.recovers():
		return fmt.Errorf("drill: -during %q: want write, snapshot, rotation or recovery", s.during)
	case !slices.Contains([]int{1, 3, 5}, s.nodes):
		return fmt.Errorf("drill: %d nodes: want 1, 3 or 5", s.nodes)
	}
	return nil
}

// powerCut takes the power from all nodes at once, which loses their page caches and tears their writes. The witness is the
// leader and a follower in turn. With -before, the witness first recovers with that release.
func powerCut(d *drill) error {
	defer d.noteTornWrites()
	if d.recovers() {
		return recoverCluster(d)
	}
	return d.rounds(func(leader *fleet.Node) error {
		followers := d.others(leader)
		c := &cut{leader: leader, witness: leader, stale: followers[:len(followers)/2]}
		if d.result.done%2 == 1 && len(followers) > 0 {
			c.witness = followers[len(followers)-1]
		}
		from := d.rec.Now()
		verify, err := moments[d.during](d, c)
		if err != nil {
			return err
		}
		if err := d.cutPower(c.witness); err != nil {
			return err
		}
		return d.recoverFromCut(c, from, verify)
	})
}

// weaken kills the stale members, and slows the witness's disk down.
func (d *drill) weaken(c *cut, latency time.Duration) error {
	for _, n := range c.stale {
		n.Kill()
	}
	return d.disks[c.witness.Place].SetSpeed(disk.Speed{Latency: latency})
}

func duringWrite(d *drill, c *cut) (verify func() error, err error) {
	volley, err := d.aim(c.leader)
	if err != nil {
		return nil, err
	}
	latency := minWitnessLatency + time.Duration(d.rnd.Int64N(int64(maxWitnessLatency-minWitnessLatency)))
	if err := d.weaken(c, latency); err != nil {
		return nil, err
	}
	volley.Fire(1 + d.rnd.IntN(volley.Size()/2))
	return func() error { return d.account(volley) }, nil
}

// cutPower returns when all nodes have ended and their disks are mounted again.
func (d *drill) cutPower(first *fleet.Node) error {
	err := d.disks[first.Place].Cut()
	err = errors.Join(err, d.disks.Each((*disk.Disk).Cut))
	for _, n := range d.fleet.Nodes {
		if n.Running() {
			err = errors.Join(err, n.Signal(syscall.SIGKILL))
		}
	}
	// No process returns from its write now, so the writes can complete.
	err = errors.Join(err, d.disks.Each((*disk.Disk).Drain))
	d.fleet.Kill()
	d.result.failures = append(d.result.failures, d.fleet.Ended()...)
	if err != nil {
		return err
	}
	return d.disks.Each(func(one *disk.Disk) error { return one.Restore(d.rnd.Uint64()) })
}

func (d *drill) recoverFromCut(c *cut, from time.Duration, verify func() error) error {
	c.witness.Bin = d.before
	for _, n := range append(slices.Clone(c.stale), c.witness) {
		if err := n.Start(); err != nil {
			return err
		}
	}
	started := d.rec.Now()
	outage, _, err := d.served(from)
	if err != nil {
		return err
	}
	d.result.heals = append(d.result.heals, from+outage-started)
	if err := verify(); err != nil {
		return err
	}
	stopped := slices.DeleteFunc(slices.Clone(d.fleet.Nodes), (*fleet.Node).Running)
	d.result.failures = append(d.result.failures, d.fleet.Ended()...)
	if err := d.restart(stopped...); err != nil {
		return err
	}
	if d.before == "" {
		return nil
	}
	return d.change(c.witness, "")
}

// mountDisks puts each node's data directory on a simulated disk.
func (d *drill) mountDisks() error {
	for _, n := range d.fleet.Nodes {
		if err := d.disks.Add(d.simdisk, n.DataDir()); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) noteTornWrites() {
	var all disk.Counts
	err := d.disks.Each(func(one *disk.Disk) error {
		counts, err := one.Counts()
		all.Lost += counts.Lost
		all.Torn += counts.Torn
		return err
	})
	d.result.fail(err)
	d.result.notes = append(d.result.notes, fmt.Sprintf("disk writes in progress at the cuts: %d lost, %d torn", all.Lost, all.Torn))
}
