package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/faults/session"
)

const (
	placesLease = time.Minute
	// A single node that has forgotten its holders grants nothing for as long as the longest lease: so that one is short.
	placesLeaseAlone = 3 * time.Second
	// ghostWithin is how long a key that many wait for may be held by nobody while others are granted.
	ghostWithin = 2 * time.Second
)

// waitersWithPlaces are a thousand on one key, who come back with their places, and some who extend their leases.
func waitersWithPlaces(alone bool) session.Load {
	load := session.Load{Joins: 1000, JoinLease: placesLease, Extend: 64}
	if alone {
		load.JoinLease = placesLeaseAlone
	}
	return load
}

// startedByOperator are the settings with which a single node without a data directory goes on in its fencing domain: what it has
// forgotten, its operator knows.
func startedByOperator(n *fleet.Node) []string {
	return []string{"GRACE=" + strconv.Itoa(int(placesLeaseAlone/time.Second)), "FIRST_TOKEN=" + strconv.Itoa(n.Starts()*1_000_000_000)}
}

// places kills the leader under a thousand waiters on one key, which each holder leases for a minute. They come back with their
// places: so the key is handed over as soon as there is a leader again, in the old order.
func places(d *drill) error {
	d.begin()
	for i := range d.count {
		d.pause(time.Second, 2*time.Second)
		leader, err := d.leader()
		if err != nil {
			return err
		}
		number, from := leader.Number(), d.rec.Now()
		leader.Kill()
		outage, _, err := d.served(from)
		if err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
		d.result.outages = append(d.result.outages, outage)
		d.kills = append(d.kills, kill{from, number})
		if err := d.restart(leader); err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
		d.pause(time.Second, 2*time.Second) // the waiters are back
		d.spans = append(d.spans, history.Window{From: from, To: d.rec.Now()})
		d.afterFault()
		if err := d.over(); err != nil {
			return err
		}
	}
	return nil
}

// stood is how long the hot key was granted to nobody at a stretch in a part of a history; ghost leaves out the longest time of a
// stretch in which nobody was granted anything, which is that without a leader. grants are those of the whole history, in the
// order in which they were told.
func stood(grants []*history.Op, key string, in history.Window) (longest, ghost time.Duration) {
	i, _ := slices.BinarySearchFunc(grants, in.From, func(g *history.Op, at time.Duration) int { return int(g.Return - at) })
	for i = min(i, len(grants)-1); i > 0 && grants[i].Key != key; i-- { // to where the stretch began that the part begins in
	}
	since, last, quiet := grants[i].Return, grants[i].Return, time.Duration(0)
	for _, g := range grants[i:] {
		quiet, last = max(quiet, g.Return-last), g.Return
		longest, ghost = max(longest, last-since), max(ghost, last-since-quiet)
		if g.Key != key {
			continue
		}
		if since, quiet = last, 0; last > in.To {
			break
		}
	}
	return longest, ghost
}

// judgePlaces adds what a chapter has shown of a key that many wait for with places.
func (r *result) judgePlaces(d *drill, h *history.History) {
	grants := grantsOf(h)
	busy := 0
	for i := range h.Ops {
		if op := &h.Ops[i]; op.Outcome == history.Busy && op.Key == d.hotKey() {
			busy++
		}
	}
	r.turnedAway += busy
	if busy > 0 {
		r.failures = append(r.failures, fmt.Sprintf("%d joins were answered B", busy))
	}
	if len(grants) == 0 { // thin says so
		return
	}
	for _, span := range d.spans {
		longest, ghost := stood(grants, d.hotKey(), span)
		r.still, r.ghosts = append(r.still, longest), append(r.ghosts, ghost)
		if ghost > ghostWithin {
			r.unlessBusy(fmt.Sprintf("nobody was granted the hot key for %v, besides the time without a leader", ghost))
		}
	}
}
