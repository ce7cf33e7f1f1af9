package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/faults/session"
)

// errVoid says that a round did not come to what it is for. It does not count.
var errVoid = errors.New("void")

// rounds makes a fault again and again, until the count, an error, or a violation. round gets the leader.
func (d *drill) rounds(round func(leader *fleet.Node) error) error {
	d.begin()
	for made, void := 0, 0; made < d.count; {
		d.rest(100*time.Millisecond, 600*time.Millisecond)
		leader, err := d.leader()
		if err != nil {
			return err
		}
		from := d.rec.Now()
		switch err := round(leader); {
		case errors.Is(err, errVoid):
			d.result.notes = append(d.result.notes, fmt.Sprintf("trial %d is %v", made+1, err))
			if void++; void > d.count+voidAnyway {
				return fmt.Errorf("%d trials of %d: %w", void, void+made, errVoid)
			}
		case err != nil:
			return fmt.Errorf("round %d: %w", made+1, err)
		default:
			made++
			d.spans = append(d.spans, history.Window{From: from, To: d.rec.Now()})
			d.afterFault()
		}
		if err := d.over(); err != nil {
			return err
		}
	}
	return nil
}

// voidAnyway is how many rounds may be void besides one for each that is not.
const voidAnyway = 3

// calm makes no fault: half a second of load a round.
func calm(d *drill) error {
	d.steady = true
	return d.rounds(func(*fleet.Node) error { return nil })
}

// The outage of the hot key, whose hand-over may have died with the leader, is longer: as long as its lease. It is
// measured at every tenth kill, behind which the service is left alone for long enough.
const (
	hotEvery  = 10
	hotWithin = 6 * time.Second
)

// stillBefore is how long the followers stand still before a kill: far less than makes them look for another leader.
const stillBefore = 10 * time.Millisecond

func signalAll(nodes []*fleet.Node, s syscall.Signal) error {
	for _, n := range nodes {
		if err := n.Signal(s); err != nil {
			return err
		}
	}
	return nil
}

// killLeader kills the leader, waits for the next one, starts the dead node again, and waits until all are ready.
func killLeader(d *drill) error {
	return d.rounds(d.probingAdmission(func(leader *fleet.Node) error {
		volley, err := d.aim(leader)
		if err != nil {
			return err
		}
		// At every other kill the followers stand still for a moment before it: of what the leader is asked then they
		// have hardly anything, and it may answer none of that.
		var still []*fleet.Node
		if d.result.done%2 == 1 {
			still = d.others(leader)
		}
		if err := signalAll(still, syscall.SIGSTOP); err != nil {
			return err
		}
		if still == nil {
			volley.Fire(1 + d.rnd.IntN(volley.Size()*3/4))
		} else {
			volley.Fire(0)
			time.Sleep(stillBefore)
		}
		from := d.rec.Now()
		leader.Kill()
		if err := signalAll(still, syscall.SIGCONT); err != nil {
			return err
		}
		outage, _, err := d.served(from)
		if err != nil {
			return err
		}
		if err := d.account(volley); err != nil {
			return err
		}
		d.result.outages = append(d.result.outages, outage)
		number := leader.Number()
		if err := d.restart(leader); err != nil {
			return err
		}
		if n := d.result.done + 1; n%hotEvery == 0 || n == d.count {
			d.kills = append(d.kills, kill{from, number})
			time.Sleep(hotWithin - min(hotWithin, d.rec.Now()-from))
		}
		return nil
	}))
}

// aim makes a volley ready at the leader: a fault among requests that are under way is the one that loses answers.
func (d *drill) aim(leader *fleet.Node) (*session.Volley, error) {
	v, err := d.crew.Aim(leader.Slot)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errVoid, err)
	}
	return v, nil
}

// account puts to the test what a volley was answered.
func (d *drill) account(v *session.Volley) error {
	n, err := v.Settle(serveWithin)
	d.result.amid += n
	if err != nil {
		return fmt.Errorf("%w: %w", errStall, err)
	}
	return nil
}

// restart starts a node and waits until all are ready.
func (d *drill) restart(nodes ...*fleet.Node) error {
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	took, err := d.ready()
	if err != nil {
		return err
	}
	d.result.rejoins = append(d.result.rejoins, took)
	return nil
}

// killFollower kills one follower at a time. The leader stays, and its clients must see nothing of it.
func killFollower(d *drill) error {
	d.steady = true
	return d.rounds(func(leader *fleet.Node) error {
		follower := d.others(leader)[0]
		follower.Kill()
		d.pause(0, 500*time.Millisecond)
		return d.restart(follower)
	})
}

// pauseLeader stops the leader's process for 0.5 to 10 election timeouts and lets it go on: what it then answers must
// not be stale.
func pauseLeader(d *drill) error {
	return d.rounds(func(leader *fleet.Node) error {
		length := time.Duration((0.5 + 9.5*d.rnd.Float64()) * float64(d.election))
		volley, err := d.aim(leader)
		if err != nil {
			return err
		}
		volley.Fire(1 + d.rnd.IntN(volley.Size()*3/4))
		from := d.rec.Now()
		if err := leader.Signal(syscall.SIGSTOP); err != nil {
			return err
		}
		at, place, ok := d.crew.FirstGrant(length)
		time.Sleep(length - min(length, d.rec.Now()-from))
		if err := leader.Signal(syscall.SIGCONT); err != nil {
			return err
		}
		outage, by, err := d.served(from)
		d.rec.Unstable(from, d.rec.Now()+time.Second) // until the woken node knows that it is deposed
		if err != nil {
			return err
		}
		if ok {
			outage, by = at-from, d.fleet.Nodes[place]
		}
		// The same leader after a short pause was not to be replaced; after a long one it should have been.
		if by != leader || length > 2*d.election {
			d.result.outages = append(d.result.outages, outage)
		}
		if err := d.account(volley); err != nil {
			return err
		}
		_, err = d.ready()
		return err
	})
}

// isolateLeader pauses all followers for 0.5 to 5 election timeouts: the leader must lose its lead, and may well be the
// next leader.
func isolateLeader(d *drill) error {
	return d.rounds(func(leader *fleet.Node) error {
		length := time.Duration((0.5 + 4.5*d.rnd.Float64()) * float64(d.election))
		volley, err := d.aim(leader)
		if err != nil {
			return err
		}
		from := d.rec.Now()
		if err := signalAll(d.others(leader), syscall.SIGSTOP); err != nil {
			return err
		}
		volley.Fire(0) // nothing of it may be answered now
		time.Sleep(length)
		healed := d.rec.Now()
		if err := signalAll(d.others(leader), syscall.SIGCONT); err != nil {
			return err
		}
		outage, _, err := d.served(from)
		if err != nil {
			return err
		}
		d.result.heals = append(d.result.heals, max(0, from+outage-healed))
		if err := d.account(volley); err != nil {
			return err
		}
		if _, err = d.ready(); err != nil {
			return err
		}
		d.pause(3*time.Second, 4*time.Second) // leases that ran at the change end before the next one
		return nil
	})
}

// replaceAll replaces one node after the other, as a rolling restart that waits for readiness does.
func replaceAll(d *drill) error {
	next := 0
	return d.rounds(func(leader *fleet.Node) error {
		n := d.fleet.Nodes[next]
		next = (next + 1) % len(d.fleet.Nodes)
		return d.renew(n, leader)
	})
}

// renew asks a node to end, starts it again, and waits until all are ready.
func (d *drill) renew(n, leader *fleet.Node) error {
	from := d.rec.Now()
	d.result.fail(n.Stop())
	if n == leader {
		outage, _, err := d.served(from)
		if err != nil {
			return err
		}
		d.result.outages = append(d.result.outages, outage)
	}
	return d.restart(n)
}

// killMajority kills a majority at once. What is left must grant nothing, and must come back only where the memory is
// on disk; where it was lost, all must refuse, until a new cluster is formed.
func killMajority(d *drill) error {
	for i := range d.count {
		d.begin()
		d.pause(300*time.Millisecond, 800*time.Millisecond)
		leader, err := d.leader()
		if err != nil {
			return err
		}
		if err := d.majority(leader); err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
		d.end()
		d.result.done++
		if err := d.over(); err != nil {
			return err
		}
		if d.durable {
			continue
		}
		if d.cli == "" { // FORM=auto begins at 1 again
			d.above = 0
		}
		ctx, cancel := context.WithTimeout(context.Background(), readyWithin)
		err = d.fleet.Reform(ctx, d.above+1)
		cancel()
		if err != nil {
			return fmt.Errorf("round %d: %w: %w", i+1, errStall, err)
		}
	}
	return nil
}

func (d *drill) majority(leader *fleet.Node) error {
	nodes := d.others(leader)
	if d.rnd.IntN(2) == 0 { // the leader among the dead
		nodes = append([]*fleet.Node{leader}, nodes...)
	}
	dead := nodes[:len(d.fleet.Nodes)/2+1]
	from := d.rec.Now()
	for _, n := range dead {
		n.Signal(syscall.SIGKILL)
	}
	for _, n := range dead {
		n.Kill()
	}
	if err := d.nobodyGrants("by a minority"); err != nil {
		d.rec.Unstable(from, d.rec.Now())
		return err
	}
	for _, n := range dead {
		if err := n.Start(); err != nil {
			return err
		}
	}
	if d.durable {
		started := d.rec.Now()
		outage, _, err := d.served(from)
		if err != nil {
			return err
		}
		d.result.heals = append(d.result.heals, from+outage-started)
		_, err = d.ready()
		return err
	}
	err := d.nobodyGrants("after the memory of a majority was lost")
	d.rec.Unstable(from, d.rec.Now())
	if err != nil {
		return err
	}
	for _, n := range d.fleet.Nodes {
		if n.Ready() == nil {
			return fmt.Errorf("slot %d says that it is ready after the memory of a majority was lost", n.Slot)
		}
	}
	return nil
}

// nobodyGrants watches for two seconds, after half a second in which what was under way may end.
func (d *drill) nobodyGrants(when string) error {
	const underWay = 500 * time.Millisecond
	begun := d.rec.Now()
	time.Sleep(underWay)
	from := d.rec.Now()
	at, place, ok := d.crew.FirstGrant(2 * time.Second)
	to := d.rec.Now()
	if ok {
		d.result.violations++
		return fmt.Errorf("slot %d granted a key at %v %s", place, at, when)
	}
	h := d.rec.History()
	late := putOff(h.Stalls, begun, underWay) // until then an answer may be read that came in time
	d.unlawful(when, h, func(op *history.Op) bool { return op.Return < to && (op.Call > from || op.Return > max(from, late)) })
	return nil
}
